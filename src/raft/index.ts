/**
 * raft: consensus (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm"; Ongaro's thesis). A
 * pure core that takes messages, ticks and proposals and returns what to persist, to send and to apply. It has no
 * access to network, disk or clock and does not interpret its commands; `node/` drives it, and `store/` keeps its log.
 * Start at `core.ts`; `ready.ts` describes the duties of a driver.
 */
export { decodeRaftFrame, encodeRaftFrames } from './codec.ts'
export { type Configuration, isSoleVoter, type TargetRaftConfiguration } from './configuration.ts'
export { decodeConfiguration } from './configuration-codec.ts'
export { RaftCore } from './core.ts'
export type { Entry, HardState } from './entry.ts'
export { INITIAL_LOG_BASE, type LogBase } from './log-base.ts'
export type { LogStore, LogWrite, SavedLog } from './log-store.ts'
export type { RaftMessage, StepResult } from './messages.ts'
export { RAFT_DEFAULTS, type RaftOptions } from './options.ts'
export { firstIndexAfterTakeover } from './outdated-log.ts'
export { PersistedLogSummary } from './persisted-log-summary.ts'
export { type DurabilityPledge, DurabilityPledgeTable, laterPledge, NO_PLEDGE } from './pledges.ts'
export type { ProposeResult, ReadId, ReadResult, TransferResult } from './proposal.ts'
export { hasQuorum } from './quorum.ts'
export type { Ready, ReadyWrite } from './ready.ts'
export { bootstrapLog, buildLogBase } from './restore.ts'
export type { Snapshot } from './snapshot.ts'
export type { RaftStatus } from './status.ts'
export { buildTakeoverLogBase, type Takeover } from './takeover.ts'
