/** Restores a server from its saved log, and creates the first log of a group. */
import {
  CodedError,
  type LogIndex,
  logIndex,
  type PeerId,
  present,
  type Random,
  term,
} from '../base/index.ts'
import { type Configuration, NO_CONFIGURATION } from './configuration.ts'
import { decodeConfiguration, encodeConfiguration } from './configuration-codec.ts'
import { ConfigurationHistory } from './configuration-history.ts'
import type { HardState } from './entry.ts'
import { RaftLog } from './log.ts'
import type { LogBase } from './log-base.ts'
import type { LogWrite, SavedLog } from './log-store.ts'
import type { RaftOptions } from './options.ts'
import { RaftState } from './state.ts'

const NEVER_WRITTEN: HardState = { term: term(0), vote: undefined, commitIndex: logIndex(0) }

interface RestoreInit {
  readonly self: PeerId
  readonly saved: SavedLog
  readonly options: RaftOptions
  readonly random: Random
  readonly appliedIndex: LogIndex
}

/** @throws CodedError `store.corrupt` when the parts contradict each other. */
export function restoreRaftState(init: RestoreInit): RaftState {
  const { self, saved, options, random, appliedIndex } = init
  const hardState = saved.hardState ?? NEVER_WRITTEN
  checkSaved(saved, hardState, appliedIndex)
  // The saved commit index may be lower than the applied one, because it is only written together with other changes.
  const commitIndex = logIndex(Math.max(hardState.commitIndex, appliedIndex))
  const log = new RaftLog(saved.base, saved.entries, commitIndex, appliedIndex)
  // The newest configuration is in effect, committed or not. An uncommitted configuration may still be replaced.
  const configurations = savedConfigurations(saved)
  configurations.commitTo(commitIndex)
  return new RaftState({ self, options, random, log, configurations, hardState })
}

/** Builds a log base at `appliedIndex`, for discarding the log while keeping the applied state. */
export function buildLogBase(saved: SavedLog, appliedIndex: LogIndex): LogBase {
  const { base, entries } = saved
  if (appliedIndex === base.index) return base
  const { term } = present(entries[appliedIndex - base.index - 1], 'an entry that is applied')
  const configuration = encodeConfiguration(savedConfigurations(saved).at(appliedIndex))
  return { index: appliedIndex, term, configuration }
}

function savedConfigurations({ base, entries }: SavedLog): ConfigurationHistory {
  const first = base.index === 0 ? NO_CONFIGURATION : read(base.index, base.configuration)
  const history = new ConfigurationHistory(base.index, first)
  for (const { index, kind, data } of entries)
    if (kind === 'configuration') history.append(index, read(index, data))
  return history
}

function read(index: LogIndex, configuration: Uint8Array): Configuration {
  try {
    return decodeConfiguration(configuration)
  } catch (cause) {
    throw damaged(`the configuration at index ${index} cannot be read`, cause)
  }
}

/**
 * The log that `populi init` writes into an empty store: a group whose only voter is `self`. Term 1 counts as a term
 * without a leader, and the entry as committed by its only voter.
 */
export function bootstrapLog(self: PeerId): LogWrite {
  const data = encodeConfiguration({ ...NO_CONFIGURATION, voters: [self] })
  return {
    hardState: { term: term(1), vote: undefined, commitIndex: logIndex(1) },
    entries: [{ index: logIndex(1), term: term(1), kind: 'configuration', data }],
  }
}

function checkSaved({ base, entries }: SavedLog, hardState: HardState, appliedIndex: LogIndex): void {
  let { index, term: lastTerm } = base
  for (const entry of entries) {
    if (entry.index !== index + 1) throw damaged(`entry ${entry.index} stands where ${index + 1} should`)
    if (entry.term < lastTerm) throw damaged(`the term falls at index ${entry.index}`)
    index = entry.index
    lastTerm = entry.term
  }
  if (lastTerm > hardState.term) throw damaged('the log is newer than the term')
  if (hardState.commitIndex > index) throw damaged('the log ends before its commit index')
  if (appliedIndex > index) throw damaged('the log ends before what was applied')
  if (appliedIndex < base.index) throw damaged('the log begins after what was applied')
}

function damaged(what: string, cause?: unknown): CodedError {
  return new CodedError('store.corrupt', { path: 'the raft log', what }, { cause })
}
