/**
 * A log is outdated when another server has taken its group over since (ADR 0050, `takeover.ts`).
 *
 * The first index and the first term of the log that a takeover begins are the same number, the time in milliseconds × 256.
 * So both are higher than in every log that anybody still has, and the later of two takeovers wins. Within one log, the
 * index keeps up with the terms, because each leader begins its term with an entry. So a term that is far above the end of a
 * log belongs to a later takeover.
 */
import { type LogIndex, logIndex, type Term, type UnixMs } from '../base/index.ts'

/** An upper bound on the entries and terms that a group can use up per millisecond. */
const INDEXES_PER_MS = 256
/**
 * A term this far above the last log index indicates a takeover. Equals about one second of indexes; reaching it otherwise takes 262,144
 * failed elections, which is more than a day.
 */
const GAP = 2 ** 18

interface LogEnd {
  readonly term: Term
  readonly lastIndex: LogIndex
}

/** The first index of the new log in a takeover, given the end of the old log. */
export function firstIndexAfterTakeover({ term, lastIndex }: LogEnd, now: UnixMs): LogIndex {
  return logIndex(Math.max(now * INDEXES_PER_MS, 2 * GAP + Math.max(term, lastIndex)))
}

/** Whether the term comes from a takeover that the log does not contain. */
export function isLogOutdated({ term, lastIndex }: LogEnd): boolean {
  return term - lastIndex > GAP
}
