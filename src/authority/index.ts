/**
 * authority: the scope's replicated state machine (leases, sessions, invites, roster) and both halves of the timing
 * argument for leases. Pure: `node/` passes in committed entries and time, and stores the changes.
 */

export { type AuthorityAnswer, authorityAnswerSchema, decodeAnswerExpiry, unwrapAnswer } from './answers.ts'
export type { AuthorityEvent } from './apply-context.ts'
export { planVoters } from './autopilot.ts'
export {
  decodeClientRequest,
  encodeClientRequest,
  encodeProposal,
  validateLocalRequest,
} from './command-codec.ts'
export {
  type ClientCommand,
  type ClientRequest,
  decodeRosterEntry,
  type Proposal,
  type RequestId,
  type RosterEntry,
  rosterEntrySchema,
} from './commands.ts'
export { HeldLease, planLeaseDeadlines, RETRY_TTL_FRACTION, type StopBudget } from './held-lease.ts'
export { findBetterLeader, mayHaveBetterLeader, type VoterPaths } from './leader-place.ts'
export { expirySpanMs, LeaseExpiry } from './lease-expiry.ts'
export { buildLegacyPeerId, parseLegacyJoinIndex } from './legacy-peer.ts'
export type { LegacyNode, MailMessage } from './legacy-rows.ts'
export { PeerHealthTracker } from './peer-health.ts'
export type { Lease } from './rows.ts'
export { isRunningOnAnchor, withReportedRun } from './schedule-commands.ts'
export {
  type EndedRun,
  findLastRunDueTime,
  isRunFromBeforeTakeover,
  type LeaderScheduleCommand,
  leaseKeyOfRun,
  type RunAssignment,
  type RunResult,
  runResultSchema,
  type Schedule,
  type ScheduleVersion,
  type SignedScheduleDefinition,
  signedScheduleDefinitionSchema,
  type UnfinishedScheduleRun,
} from './schedule-rows.ts'
export { decodeSnapshot } from './snapshot.ts'
export { type AppliedEntryResult, AuthorityStateMachine } from './state-machine.ts'
export type { RecordChange, SavedAuthorityState, StateStore } from './state-store.ts'
export { isTakeoverWait } from './takeover-wait.ts'
export type {
  AutopilotInput,
  AutopilotOptions,
  MachineKind,
  VoterCandidate,
  VoterPlan,
  VoterPolicy,
} from './voter-plan.ts'
