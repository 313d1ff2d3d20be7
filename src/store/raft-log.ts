/**
 * The Raft log and its hard state: the part that is kept in memory, and the changes of the records (`log-records.ts`).
 *
 * Compaction only moves the base. The entries below it have no meaning from then on, and are removed in the background:
 * thousands of deletions in a batch would delay every write that waits for it.
 */
import { assert, KiB, type LogIndex, logIndex, present } from '../base/index.ts'
import type { Entry, HardState, LogBase, LogStore, LogWrite, SavedLog } from '../raft/index.ts'
import { type BatchWriter, combineStoreChanges, type StoreChange } from './batch-writer.ts'
import type { Operation, StorageEngine } from './engine.ts'
import { entryKey } from './keyspace.ts'
import { EMPTY_FINGERPRINT, type Fingerprint, type IntegrityLedger } from './ledger.ts'
import { checkLogConsistency, type EntryRun, scanRaftLogEntries } from './log-reading.ts'
import {
  decodeHardState,
  decodeLogBase,
  encodeEntryRun,
  encodeHardState,
  encodeLogBase,
  INITIAL_STORED_LOG_BASE,
  type StoredLogBase,
} from './log-records.ts'
import { throwOnDamage } from './record.ts'
import { RecordSet } from './record-set.ts'

interface RaftLogInit {
  readonly engine: StorageEngine
  readonly writer: BatchWriter
  readonly ledger: IntegrityLedger
  /** The applied index of the state machine's records, including deferred changes. */
  readonly appliedIndex: () => LogIndex
  /** True while a rejoin is pending. The node must not vote or acknowledge entries then, so appends are forbidden. */
  readonly isBarred: () => boolean
}

/**
 * The size limit of the entries in one record. A record is read as a whole, and stays on the disk as long as one of its
 * entries is needed. A larger limit would save records only for large writes; a busy voter writes some KiB at a time.
 */
const RUN_BYTES_MAX = 64 * KiB

/** Records that replace the log from one index on. */
interface Suffix {
  /** The number of existing runs that begin before the replaced suffix. */
  readonly kept: number
  readonly runs: readonly EntryRun[]
  readonly operations: readonly Operation[]
}

export class RaftLog implements LogStore {
  private readonly init: RaftLogInit
  private readonly hardStates: RecordSet
  private readonly bases: RecordSet
  private hardState: HardState | undefined
  private base: StoredLogBase = INITIAL_STORED_LOG_BASE
  /** The stored runs (records of consecutive entries) that are not fully compacted. The first may start before the log's base. */
  private readonly runs: EntryRun[] = []
  private last = 0
  /** The lowest index at which a run may still exist on disk. Background deletion of compacted runs starts here. */
  private lowest = 1
  /** The entries read by `open`, cached until the first `load` or change. */
  private opened: Entry[] | undefined = []
  private isAppending = false

  private constructor(init: RaftLogInit, hardStates: RecordSet, bases: RecordSet) {
    this.init = init
    this.hardStates = hardStates
    this.bases = bases
  }

  /** Reads and checks the whole log. @throws CodedError `store.corrupt` */
  static async open(init: RaftLogInit): Promise<RaftLog> {
    const { engine, ledger } = init
    const hardStates = await RecordSet.open(engine, 'hardState', ledger)
    const log = new RaftLog(init, hardStates, await RecordSet.open(engine, 'base', ledger))
    await log.read(ledger.sections.entries)
    return log
  }

  async load(): Promise<SavedLog> {
    await this.init.writer.flush()
    const { base, hardState } = this
    const entries = this.opened ?? (await this.readAgain())
    this.opened = undefined
    const { index, term, configuration } = base
    return { hardState, base: { index, term, configuration }, entries }
  }

  async append(write: LogWrite): Promise<void> {
    assert(!this.init.isBarred(), 'a store that has forgotten something takes no part before it has rejoined')
    await this.exclusively(() => this.change(write))
  }

  async compact(base: LogBase): Promise<void> {
    if (base.index <= this.base.index) return
    assert(base.index <= this.init.appliedIndex(), 'the state machine has what the log drops')
    assert(base.index <= this.last, 'only what the log has is dropped')
    // Count the runs to drop: all before the one that holds the first entry after the new base, or all if there is no such entry.
    const dropped = base.index === this.last ? this.runs.length : this.runsBefore(base.index + 2) - 1
    const next = this.runs[dropped]
    const check = next?.previous ?? present(this.runs.at(-1), 'the last run').check
    const moved = this.moveBase({ ...base, check })
    const accept = () => {
      this.runs.splice(0, dropped)
      return moved.accept()
    }
    const obsoleteTo = logIndex((next?.first ?? base.index + 1) - 1)
    await this.init.writer.defer({
      operations: moved.operations,
      accept,
      written: () => this.discardTo(obsoleteTo),
    })
  }

  /** Builds the store change that discards the whole log and restarts it at `base`, the position of a snapshot. */
  restart(hardState: HardState, base: LogBase): StoreChange {
    assert(base.index >= this.base.index, 'a snapshot does not go back behind a compaction')
    const moved = this.moveBase({ ...base, check: EMPTY_FINGERPRINT.digest })
    // Delete only the runs that reach past the new base in this batch. Earlier runs are deleted in the background.
    const removed = this.runs
      .slice(Math.max(0, this.runsBefore(base.index + 2) - 1))
      .map(({ first }) => removal(first))
    const state = this.changeHardState(hardState)
    const accept = () => {
      this.runs.length = 0
      this.last = base.index
      return { ...moved.accept(), ...state.accept() }
    }
    const operations = [...removed, ...moved.operations, ...state.operations]
    return { operations, accept, written: () => this.discardTo(base.index) }
  }

  /** Builds the store change for an append. */
  change({ hardState, entries }: LogWrite): StoreChange {
    const suffix = this.replaceSuffix(entries)
    const accept = () => {
      this.runs.length = suffix.kept
      for (const run of suffix.runs) this.runs.push(run)
      this.last = entries.at(-1)?.index ?? this.last
      this.opened = undefined
      return { entries: this.fingerprint }
    }
    const appended = { operations: suffix.operations, accept }
    return hardState === undefined ? appended : combineStoreChanges(appended, this.changeHardState(hardState))
  }

  /** Runs one change at a time: an append, or a change that replaces the log. */
  async exclusively(change: () => StoreChange): Promise<void> {
    assert(!this.isAppending, 'one append at a time')
    this.isAppending = true
    try {
      await this.init.writer.write(change())
    } finally {
      this.isAppending = false
    }
  }

  private get fingerprint(): Fingerprint {
    return { count: this.last, digest: this.runs.at(-1)?.check ?? this.base.check }
  }

  /** The number of runs that begin before `index`. The search starts at the end, where most changes happen. */
  private runsBefore(index: number): number {
    let count = this.runs.length
    while (count > 0 && present(this.runs[count - 1], 'a run').first >= index) count -= 1
    return count
  }

  private changeHardState(hardState: HardState): StoreChange {
    const change = this.hardStates.change([{ name: '', value: encodeHardState(hardState) }])
    const accept = () => {
      this.hardState = hardState
      return change.accept()
    }
    return { operations: change.operations, accept }
  }

  private moveBase(base: StoredLogBase): StoreChange {
    const change = this.bases.change([{ name: '', value: encodeLogBase(base) }])
    const accept = () => {
      this.base = base
      this.opened = undefined
      return { ...change.accept(), entries: this.fingerprint }
    }
    return { operations: change.operations, accept }
  }

  /** Discards the entries up to `index`. Called when a base at or after `index` is on the disk. */
  private discardTo(index: LogIndex): void {
    if (this.lowest > index) return
    this.init.engine.discard(entryKey(this.lowest), entryKey(index))
    this.lowest = index + 1
  }

  private replaceSuffix(entries: readonly Entry[]): Suffix {
    const first = entries[0]?.index
    if (first === undefined) return { kept: this.runs.length, runs: [], operations: [] }
    assert(first > this.base.index, 'what was compacted is not replaced')
    assert(first <= this.last + 1, 'an append leaves no hole')
    // If the append starts right after the base, no existing run keeps any entry, even one that began before the base.
    const kept = first === this.base.index + 1 ? 0 : this.runsBefore(first)
    const replaced = new Set(this.runs.slice(kept).map((run) => run.first))
    let previous = this.runs[kept - 1]?.check ?? this.base.check
    const runs: EntryRun[] = []
    const operations: Operation[] = []
    for (const written of inRuns(entries)) {
      const { key, value, check } = encodeEntryRun(written, previous)
      operations.push({ type: 'put', key, value })
      const run = { first: present(written[0], 'an entry').index, previous, check }
      runs.push(run)
      replaced.delete(run.first)
      previous = check
    }
    for (const index of replaced) operations.push(removal(index))
    return { kept, runs, operations }
  }

  private async read(expected: Fingerprint): Promise<void> {
    const { engine, appliedIndex } = this.init
    const base = (await this.bases.load()).get('')
    if (base !== undefined) this.base = decodeLogBase(engine.path, base)
    this.last = this.base.index
    this.lowest = this.base.index + 1
    await scanRaftLogEntries(engine, {
      base: this.base,
      expected,
      visitRun: (run) => this.runs.push(run),
      visit: (entry) => {
        this.last = entry.index
        this.opened?.push(entry)
      },
      visitObsolete: (first) => {
        this.lowest = Math.min(this.lowest, first)
      },
      onDamage: throwOnDamage,
    })
    this.lowest = Math.min(this.lowest, this.runs[0]?.first ?? this.lowest)
    const hardState = (await this.hardStates.load()).get('')
    if (hardState !== undefined) this.hardState = decodeHardState(engine.path, hardState)
    const parts = { base: this.base, hardState: this.hardState, lastIndex: this.last }
    checkLogConsistency(engine.path, { ...parts, appliedIndex: appliedIndex() }, throwOnDamage)
  }

  private async readAgain(): Promise<Entry[]> {
    const entries: Entry[] = []
    await scanRaftLogEntries(this.init.engine, {
      base: this.base,
      expected: this.fingerprint,
      visit: (entry) => entries.push(entry),
      onDamage: throwOnDamage,
    })
    return entries
  }
}

function removal(index: number): Operation {
  return { type: 'del', key: entryKey(index) }
}

/** Splits consecutive entries into runs. An entry that is larger than the limit is alone in its run. */
function* inRuns(entries: readonly Entry[]): Generator<readonly Entry[]> {
  let from = 0
  let bytes = 0
  for (const [place, { index, data }] of entries.entries()) {
    assert(index === present(entries[0], 'an entry').index + place, 'appended entries are contiguous')
    bytes += data.length
    if (bytes > RUN_BYTES_MAX && place > from) {
      yield entries.slice(from, place)
      from = place
      bytes = data.length
    }
  }
  yield entries.slice(from)
}
