/**
 * Reads the Raft log in order and compares it with the ledger. Reports damaged runs (records of consecutive entries), gaps, a tail lost
 * although a later batch survived, and a replaced suffix that reappeared.
 *
 * Runs that end at or before the base are obsolete. Any that are still on disk are skipped.
 */
import { type CodedError, type LogIndex, logIndex } from '../base/index.ts'
import type { Entry, HardState } from '../raft/index.ts'
import type { RecordSource } from './engine.ts'
import { parseEntryKey, SECTION_KEY_PREFIX } from './keyspace.ts'
import type { Fingerprint } from './ledger.ts'
import { decodeEntryRun, type StoredLogBase } from './log-records.ts'
import { type CorruptionHandler, catchStoreDamage, corruptStoreError, decodeCheckedRecord } from './record.ts'

interface LogParts {
  readonly base: StoredLogBase
  readonly hardState: HardState | undefined
  readonly lastIndex: number
  readonly appliedIndex: number
}

/** Checks that the log base, last index, commit index and applied index are consistent with each other. */
export function checkLogConsistency(path: string, parts: LogParts, onDamage: CorruptionHandler): void {
  const { base, hardState, lastIndex, appliedIndex } = parts
  const commits = hardState?.commitIndex ?? 0
  if (base.index > appliedIndex)
    onDamage(
      corruptStoreError(
        path,
        `the log begins after entry ${base.index}, but the state machine is at entry ${appliedIndex}`,
      ),
    )
  if (commits > lastIndex)
    onDamage(
      corruptStoreError(path, `entry ${commits} was committed, but the log ends at entry ${lastIndex}`),
    )
}

/** Consecutive entries stored in one record, from `first` up to the start of the next run. */
export interface EntryRun {
  readonly first: number
  /** The checksum of the previous run. */
  readonly previous: number
  readonly check: number
}

interface LogReading {
  readonly base: StoredLogBase
  /** The expected end of the log according to the ledger: the last index, and the checksum of the last run of entries. */
  readonly expected: Fingerprint | undefined
  /** Called for each stored run of entries, before `visit` is called for its entries. */
  readonly visitRun?: (run: EntryRun) => void
  readonly visit: (entry: Entry) => void
  /** Called with the first index of each run that has been compacted away but is not deleted from disk yet. */
  readonly visitObsolete?: (first: LogIndex) => void
  readonly onDamage: CorruptionHandler
}

interface RawRun {
  readonly first: LogIndex
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** Visits every valid entry after the base in order. Each damaged or missing entry is reported as damage. */
export async function scanRaftLogEntries(source: RecordSource, reading: LogReading): Promise<void> {
  const { path } = source
  const { expected, onDamage } = reading
  const walk = new LogWalk(path, reading)
  /** The previous run. It is processed one step late, because its end is known only from the next run's key. */
  let waiting: RawRun | undefined
  await source.scan(SECTION_KEY_PREFIX.entries, (key, value) => {
    const first = parseEntryKey(key)
    if (first === undefined) return onDamage(corruptStoreError(path, 'the key of a raft entry'))
    if (waiting !== undefined) walk.pass(waiting, first - 1)
    waiting = { first, key, value }
  })
  if (waiting !== undefined) walk.pass(waiting, undefined)
  if (expected !== undefined) walk.end(expected)
}

class LogWalk {
  private readonly path: string
  private readonly reading: LogReading
  private last: number
  /** The checksum of the run that ends at `last`; `undefined` when that run is damaged. */
  private link: number | undefined

  constructor(path: string, reading: LogReading) {
    this.path = path
    this.reading = reading
    this.last = reading.base.index
    this.link = reading.base.check
  }

  /** Validates one stored run and visits its entries. @param end the last index before the next run; `undefined` for the final run. */
  pass(run: RawRun, end: number | undefined): void {
    const { base, expected, onDamage, visitObsolete } = this.reading
    const { first } = run
    // The last run has no successor, so it ends where the log ends.
    const until = end ?? expected?.count ?? first
    if (first <= base.index && until <= base.index) return visitObsolete?.(first)
    if (expected !== undefined && first > expected.count) return onDamage(beyond(this.path, first))
    if (first > this.last + 1) onDamage(missing(this.path, this.last + 1, first - 1))
    const previous = first <= this.last + 1 ? this.link : undefined
    this.link = undefined
    let isSound = false
    catchStoreDamage(onDamage, () => {
      this.show(run, spanOf(first, until), previous, end)
      isSound = true
    })
    // Skip ahead to the next run. The damaged run's length is unknown, and the reported error already covers that whole range.
    if (!isSound) this.last = until
  }

  /** Checks that the log ends with the run that was written last. */
  end({ count, digest }: Fingerprint): void {
    const { path, last, link } = this
    const { onDamage } = this.reading
    if (last < count) onDamage(missing(path, last + 1, count))
    else if (last > count) onDamage(beyond(path, last))
    else if (link !== undefined && link !== digest)
      onDamage(corruptStoreError(path, `raft entry ${last} is not the one that was written last`))
  }

  private show(run: RawRun, what: string, link: number | undefined, end = Number.POSITIVE_INFINITY): void {
    const { path } = this
    const { base, visitRun, visit, visitObsolete } = this.reading
    const { first, key, value } = run
    const record = decodeCheckedRecord(path, what, key, value)
    const { previous, entries } = decodeEntryRun(path, what, record)
    if (first + entries.length <= base.index + 1) {
      // All entries of this run are compacted, so it is obsolete. Reaching this point means that the run after it is missing.
      this.link = link
      return visitObsolete?.(first)
    }
    if (link !== undefined && previous !== link)
      throw corruptStoreError(path, `raft entry ${first} does not follow entry ${first - 1}`)
    this.link = record.check
    visitRun?.({ first, previous, check: record.check })
    for (const [place, entry] of entries.entries()) {
      const index = first + place
      if (index <= base.index || index > end) continue
      visit({ index: logIndex(index), ...entry })
      this.last = index
    }
  }
}

const beyond = (path: string, index: number): CodedError =>
  corruptStoreError(path, `raft entry ${index} is beyond the last one that was written`)

const spanOf = (from: number, to: number): string =>
  from === to ? `raft entry ${from}` : `raft entries ${from} to ${to}`

function missing(path: string, from: number, to: number): CodedError {
  return corruptStoreError(path, `${spanOf(from, to)} ${from === to ? 'is' : 'are'} missing`)
}
