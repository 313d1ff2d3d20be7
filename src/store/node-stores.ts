/**
 * All stores of a node over one engine, and the output logs beside it. Opening reads and checks everything before it
 * hands out the first store: a node either starts with exactly the data that it had acknowledged, or does not start.
 */
import { dirname, join } from 'node:path'
import type { StateStore } from '../authority/index.ts'
import { assert, type CodedError } from '../base/index.ts'
import type { HardState, LogBase, LogStore } from '../raft/index.ts'
import type { JournalStore, OutputLogs } from '../task/index.ts'
import { BatchWriter, combineStoreChanges } from './batch-writer.ts'
import { DiskBudget } from './disk-budget.ts'
import type { StorageEngine } from './engine.ts'
import { checkFormatFile, DATA_FORMAT, writeFormatFile } from './format.ts'
import { Journal } from './journal.ts'
import { openLevelEngine } from './level-engine.ts'
import { type ListableMetaStore, MetaRecords } from './meta.ts'
import { type OutputFiles, OutputFolder } from './output-files.ts'
import { SegmentedLogs } from './output-logs.ts'
import { RaftLog } from './raft-log.ts'
import { corruptStoreError } from './record.ts'
import { RecordSet } from './record-set.ts'
import { RejoinMarker, type RejoinReason } from './rejoin-marker.ts'
import { StateRecords } from './state-records.ts'
import { checkHighWaterMark, putFormat, readStoreHead, type StoreHead, writeStoreHead } from './store-head.ts'

/** All data that one node keeps. */
export interface NodeStores {
  /** The format at the time of opening. Below `DATA_FORMAT`, the records have not been migrated yet. */
  readonly format: number
  /** Resolves when the number and all changes before it are on the disk. @throws CodedError `store.write_failed` */
  setFormat(format: number): Promise<void>
  readonly log: LogStore
  readonly state: StateStore
  readonly submitterJournal: JournalStore
  readonly workerJournal: JournalStore
  /** Task output logs, kept as files outside the database. They have their own size limits, and corruption in them does not prevent startup. */
  readonly outputs: { readonly submitter: OutputLogs; readonly worker: OutputLogs }
  readonly meta: ListableMetaStore
  readonly rejoin: Rejoin
  /**
   * Replaces the whole log by `base` and the whole state by `records`, the state machine's records as of `base.index`,
   * in one synced batch. Must not run while an append is under way.
   * @throws CodedError `store.write_failed`, `limit.exceeded`; then no part of it was accepted.
   */
  installSnapshot(snapshot: SnapshotWrite): Promise<void>
  /** Whether the disk is too full for new output. Only stores on a real disk can tell. */
  readonly isDiskFull?: () => boolean
  /** Makes writes on a full disk fail instead of waiting. Called at shutdown. */
  stopWaiting(): void
  /** Waits for the writes under way, writes the deferred changes, and closes the folder. */
  close(): Promise<void>
}

interface SnapshotWrite {
  readonly hardState: HardState
  readonly base: LogBase
  readonly records: ReadonlyMap<string, Uint8Array>
}

/** Tracks whether the node must rejoin the Raft group because its store lost votes or entries. Log appends are forbidden until it has. */
interface Rejoin {
  /** Why the node must rejoin, or `undefined` if it need not. */
  readonly reason: RejoinReason | undefined
  readonly isPending: boolean
  /**
   * Marks a rejoin as pending because peers have shown that this store was rolled back. Must not run during an append.
   * @throws CodedError `store.write_failed`
   */
  begin(): Promise<void>
  /**
   * Completes the rejoin once the group has removed this node from its configuration. One synced batch writes the hard state (`votesFrom`
   * says when the node may vote again), replaces the log by `base`, and clears the marker.
   * @param base the state machine's records must already be written up to it.
   * @throws CodedError `store.write_failed`
   */
  done(hardState: HardState, base: LogBase): Promise<void>
}

export interface OpenOptions {
  /**
   * Creates the store if it is missing, for `init` and `join`. A normal start passes `false` so that an emptied folder is an error: a
   * voter that lost its vote could vote twice.
   */
  readonly create: boolean
  /** Receives an error for output that could not be read, kept or removed. */
  readonly onProblem?: (error: unknown) => void
  /**
   * Called when the database begins to wait for space on a full disk. Without this callback the write fails instead.
   */
  readonly onFull?: (error: CodedError) => void
}

/** The opened database, with the parts that a rebuild writes to directly. */
interface Opened {
  readonly stores: Omit<NodeStores, 'outputs'>
  readonly writer: BatchWriter
  readonly marker: RejoinMarker
}

/**
 * Opens the LevelDB in the folder `path`, which no other process may have open.
 * @throws CodedError `store.absent`, `store.in_use`, `store.version`, `store.corrupt`, `store.lost_batches`,
 * `store.write_failed`
 */
export async function openStores(path: string, options: OpenOptions): Promise<NodeStores> {
  const formatInFile = checkFormatFile(path)
  const { space, outputs } = await openOutputs(path, options)
  const { stores } = await openStoresOnEngine(await openLevelEngine(path, options.create, space), options)
  try {
    if (stores.format === DATA_FORMAT && formatInFile !== DATA_FORMAT) writeFormatFile(path)
  } catch (thrown) {
    await stores.close()
    throw thrown
  }
  return { ...addOutputLogsToStores(stores, outputs), isDiskFull: () => space.isFull() }
}

/** Opens the output logs beside the database in the folder `path`, and the disk space that they share with it. */
export async function openOutputs(
  path: string,
  { onFull, onProblem }: Pick<OpenOptions, 'onFull' | 'onProblem'>,
): Promise<{ readonly space: DiskBudget; readonly outputs: Ends<SegmentedLogs> }> {
  const space = DiskBudget.of(dirname(path), onFull)
  const folder = (end: string) => new OutputFolder(join(dirname(path), 'output', end))
  const files = { submitter: folder('submitter'), worker: folder('worker') }
  return { space, outputs: await openOutputLogs(files, space, onProblem) }
}

type Ends<Value> = { readonly [End in 'submitter' | 'worker']: Value }

/** Opens the submitter's and the worker's output logs. Reads only file names and sizes, not contents. */
export async function openOutputLogs(
  files: Ends<OutputFiles>,
  space: DiskBudget,
  onProblem: OpenOptions['onProblem'],
): Promise<Ends<SegmentedLogs>> {
  // Open the submitter's logs first, so that a full disk evicts them first. They are only for later reading; the worker's still have to be sent.
  const submitter = await SegmentedLogs.open({ files: files.submitter, space, onProblem })
  const worker = await SegmentedLogs.open({ files: files.worker, space, onProblem })
  return { submitter, worker }
}

export function addOutputLogsToStores(stores: Opened['stores'], outputs: Ends<SegmentedLogs>): NodeStores {
  const close = async () => {
    await Promise.all([outputs.submitter.close(), outputs.worker.close()])
    await stores.close()
  }
  return { ...stores, outputs, close }
}

export async function openStoresOnEngine(engine: StorageEngine, options: OpenOptions): Promise<Opened> {
  try {
    const head = await readStoreHead(engine)
    if (head === undefined) return await assemble(engine, await begin(engine, options))
    checkHighWaterMark(engine.path, head, engine.mark.found)
    const opened = await assemble(engine, head)
    await engine.mark.start(head.ledger.batch)
    return opened
  } catch (thrown) {
    await engine.close()
    throw thrown
  }
}

/** Initialises an empty database. @throws CodedError `store.corrupt` if `create` is false, or the high-water mark shows earlier writes. */
async function begin(engine: StorageEngine, { create }: OpenOptions): Promise<StoreHead> {
  if (!create || (engine.mark.found ?? 0) > 0) throw corruptStoreError(engine.path, 'all records are missing')
  return await writeStoreHead(engine)
}

async function assemble(engine: StorageEngine, { format, ledger }: StoreHead): Promise<Opened> {
  const writer = new BatchWriter(engine, ledger)
  const marker = await RejoinMarker.open(engine, ledger)
  const submitted = await RecordSet.open(engine, 'submitterJournal', ledger)
  const worked = await RecordSet.open(engine, 'workerJournal', ledger)
  const state = await StateRecords.open(engine, writer, ledger)
  const isBarred = () => marker.reason !== undefined
  const log = await RaftLog.open({
    engine,
    writer,
    ledger,
    appliedIndex: () => state.appliedIndex,
    isBarred,
  })
  const stores: Opened['stores'] = {
    format,
    setFormat: (next) => writer.write({ operations: [putFormat(next)], accept: () => ({}) }),
    log,
    state,
    submitterJournal: new Journal(writer, submitted),
    workerJournal: new Journal(writer, worked),
    meta: await MetaRecords.open(writer, await RecordSet.open(engine, 'meta', ledger)),
    rejoin: {
      get reason() {
        return marker.reason
      },
      get isPending() {
        return isBarred()
      },
      begin: () => log.exclusively(() => marker.set('older')),
      done: (hardState, base) =>
        log.exclusively(() => combineStoreChanges(log.restart(hardState, base), marker.set(undefined))),
    },
    installSnapshot: async ({ hardState, base, records }) => {
      assert(!isBarred(), 'a store that has forgotten something takes no part before it has rejoined')
      const replaced = () =>
        combineStoreChanges(log.restart(hardState, base), state.replace(base.index, records))
      await log.exclusively(replaced)
    },
    stopWaiting: () => writer.stopWaiting(),
    close: () => writer.close(),
  }
  return { stores, writer, marker }
}
