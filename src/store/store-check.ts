/**
 * Inspects the store of a stopped node: its contents, and every damage in it. Nothing is repaired or created, and
 * nothing is written except LevelDB's own lock and log of messages.
 */
import { CodedError, type LogIndex, type PeerId, type Term } from '../base/index.ts'
import { type Configuration, decodeConfiguration, type HardState } from '../raft/index.ts'
import { requireDatabaseUnlocked } from './level-engine.ts'
import { hasDatabase, sumFileSizes } from './level-folder.ts'
import { OfflineLevelDbReader } from './level-snapshot.ts'
import { checkLogConsistency, scanRaftLogEntries } from './log-reading.ts'
import { decodeHardState, decodeLogBase, INITIAL_STORED_LOG_BASE } from './log-records.ts'
import { highWaterMarkPath, readHighWaterMarkFile } from './mark-file.ts'
import { type CorruptionHandler, catchStoreDamage, corruptStoreError } from './record.ts'
import { type NamedSection, readSection } from './section-reader.ts'
import { decodeAppliedIndex } from './state-records.ts'
import { checkHighWaterMark, readStoreHead, type StoreHead } from './store-head.ts'

/** The result of checking a store. Fields that could not be read are absent. */
export interface StoreReport {
  readonly path: string
  /** The size of all files of the database. */
  readonly bytes: number
  readonly format?: number
  /** Batches written since the store was created. */
  readonly batches?: number
  /** The number of the last batch that is known to have been acknowledged. */
  readonly acknowledgedBatches?: number
  readonly log: LogReport
  readonly appliedIndex: LogIndex
  /** The number of valid records. */
  readonly records: Readonly<Record<'state' | 'submitterJournal' | 'workerJournal' | 'meta', number>>
  /** The store was rebuilt, and the node has not rejoined the Raft group yet. */
  readonly isRejoining: boolean
  /** A description of each corruption; empty when the store is intact. */
  readonly damage: readonly string[]
}

interface LogReport {
  /** Entries up to this index were compacted. */
  readonly baseIndex: LogIndex
  readonly baseTerm: Term
  /** The number of valid entries after the base. */
  readonly entries: number
  readonly lastIndex: LogIndex
  readonly term?: Term
  readonly vote?: PeerId
  readonly commitIndex?: LogIndex
  readonly votesFrom?: LogIndex
  /** The newest configuration that can be read. */
  readonly configuration?: Configuration
}

/** @throws CodedError `store.absent`, `store.in_use`, and `store.corrupt` for a folder with tables but no database. */
export async function checkStores(path: string): Promise<StoreReport> {
  const exists = await hasDatabase(path)
  const damage: string[] = []
  const onDamage: CorruptionHandler = (found) =>
    damage.push(found.code === 'store.corrupt' ? what(found) : found.message)
  const mark = await readMark(path, onDamage)
  if (!exists && mark === undefined) throw new CodedError('store.absent', { path })
  if (!exists) onDamage(corruptStoreError(path, 'the database is missing'))
  else await requireDatabaseUnlocked(path)
  const snapshot = await OfflineLevelDbReader.read(path, onDamage)
  const head = await tryReadStoreHead(snapshot, mark, onDamage)
  const { log, appliedIndex } = await readLog(snapshot, head, onDamage)
  const count = async (section: NamedSection) =>
    (await readIntactRecords(snapshot, section, head, onDamage)).size
  return {
    path,
    bytes: await sumFileSizes(path),
    ...(head && { format: head.format, batches: head.ledger.batch }),
    ...(mark !== undefined && { acknowledgedBatches: mark }),
    log,
    appliedIndex,
    records: {
      state: await count('state'),
      submitterJournal: await count('submitterJournal'),
      workerJournal: await count('workerJournal'),
      meta: await count('meta'),
    },
    isRejoining: (await count('rejoin')) > 0,
    damage,
  }
}

/** The valid records of a section. */
export async function readIntactRecords(
  snapshot: OfflineLevelDbReader,
  section: NamedSection,
  head: StoreHead | undefined,
  onDamage: CorruptionHandler,
): Promise<Map<string, Uint8Array>> {
  const records = new Map<string, Uint8Array>()
  const expected = head?.ledger.sections[section]
  await readSection(snapshot, section, expected, (name, { payload }) => records.set(name, payload), onDamage)
  return records
}

/** Reads the store's format version and ledger. If they are unreadable, reports that to `onDamage` and returns `undefined`. */
export async function tryReadStoreHead(
  snapshot: OfflineLevelDbReader,
  mark: number | undefined,
  onDamage: CorruptionHandler,
): Promise<StoreHead | undefined> {
  try {
    const head = await readStoreHead(snapshot)
    if (head === undefined) throw corruptStoreError(snapshot.path, 'all records are missing')
    catchStoreDamage(onDamage, () => checkHighWaterMark(snapshot.path, head, mark))
    return head
  } catch (thrown) {
    if (!(thrown instanceof CodedError)) throw thrown
    onDamage(thrown)
    return undefined
  }
}

async function readMark(path: string, onDamage: CorruptionHandler): Promise<number | undefined> {
  const contents = await readHighWaterMarkFile(highWaterMarkPath(path))
  for (const copy of contents?.damage ?? []) onDamage(corruptStoreError(path, `the high-water mark: ${copy}`))
  return contents?.count
}

async function readLog(
  snapshot: OfflineLevelDbReader,
  head: StoreHead | undefined,
  onDamage: CorruptionHandler,
): Promise<{ log: LogReport; appliedIndex: LogIndex }> {
  const { path } = snapshot
  const sole = async <Value>(section: NamedSection, decode: (path: string, payload: Uint8Array) => Value) => {
    const payload = (await readIntactRecords(snapshot, section, head, onDamage)).get('')
    let value: Value | undefined
    if (payload !== undefined)
      catchStoreDamage(onDamage, () => {
        value = decode(path, payload)
      })
    return value
  }
  const base = (await sole('base', decodeLogBase)) ?? INITIAL_STORED_LOG_BASE
  const hardState = await sole('hardState', decodeHardState)
  const appliedIndex = await sole('applied', decodeAppliedIndex)
  let entries = 0
  let lastIndex = base.index
  let configuration = base.configuration.length === 0 ? undefined : base.configuration
  await scanRaftLogEntries(snapshot, {
    base,
    expected: head?.ledger.sections.entries,
    visit: ({ index, kind, data }) => {
      entries += 1
      lastIndex = index
      if (kind === 'configuration') configuration = data
    },
    onDamage,
  })
  checkLogConsistency(path, { base, hardState, lastIndex, appliedIndex: appliedIndex ?? 0 }, onDamage)
  return {
    log: {
      baseIndex: base.index,
      baseTerm: base.term,
      entries,
      lastIndex,
      ...reportOf(hardState),
      ...configurationIn(configuration),
    },
    appliedIndex: appliedIndex ?? INITIAL_STORED_LOG_BASE.index,
  }
}

function configurationIn(bytes: Uint8Array | undefined): Partial<LogReport> {
  try {
    return bytes === undefined ? {} : { configuration: decodeConfiguration(bytes) }
  } catch (thrown) {
    // Omit a configuration that cannot be decoded. Its checksum is valid, so it is not store corruption; the Raft core validates it at startup.
    if (thrown instanceof CodedError) return {}
    throw thrown
  }
}

function reportOf(hardState: HardState | undefined): Partial<LogReport> {
  if (hardState === undefined) return {}
  const { vote, ...rest } = hardState
  return { ...rest, ...(vote !== undefined && { vote }) }
}

function what(damage: CodedError): string {
  return String(damage.details['what'])
}
