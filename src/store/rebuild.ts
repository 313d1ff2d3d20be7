/**
 * Creates a new store from the readable parts of a damaged one: the node's own values and its task journals. The log,
 * the votes and the replicated state are left behind. The node gets log and state again when the group has taken it
 * back (`Rejoin`).
 *
 * The new store is created beside the old one and then renamed into its place. The old one is never deleted but moved
 * away, so that its damage can be examined. A crash during this leaves either the old store, which may lack its mark,
 * or no store and a finished new one beside it, which the next attempt moves into place.
 */

import { access, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { CodedError } from '../base/index.ts'
import { syncPath } from '../os/index.ts'
import type { JournalStore } from '../task/index.ts'
import type { StorageEngine } from './engine.ts'
import { writeFailedError } from './file-errors.ts'
import { checkFormatFile, OLDEST_DATA_FORMAT } from './format.ts'
import { openLevelEngine, requireDatabaseUnlocked } from './level-engine.ts'
import { removeStores } from './level-folder.ts'
import { OfflineLevelDbReader } from './level-snapshot.ts'
import { highWaterMarkPath } from './mark-file.ts'
import { openOutputs, openStoresOnEngine } from './node-stores.ts'
import type { NamedSection } from './section-reader.ts'
import { checkStores, readIntactRecords, type StoreReport, tryReadStoreHead } from './store-check.ts'

export interface RebuildReport {
  /** The path to which the damaged store was moved, or `undefined` if there was no store. */
  readonly movedTo: string | undefined
  /** The result of checking the rebuilt store. */
  readonly store: StoreReport
  /** One message for each part of the old store that could not be salvaged. */
  readonly lost: readonly string[]
}

/** The initial contents of a rebuilt store. */
interface Kept {
  /** The format of the records, if it is not today's. */
  readonly format?: number
  readonly meta: ReadonlyMap<string, Uint8Array>
  readonly submitterJournal: ReadonlyMap<string, Uint8Array>
  readonly workerJournal: ReadonlyMap<string, Uint8Array>
}

/** Journal records that are written at once, so that the batches stay far below the limit of the queue. */
const CHUNK_RECORDS = 256

/**
 * Replaces the store in the folder `path`, which no process may have open, by a new one.
 * @throws CodedError `store.in_use`, `store.version`, `store.write_failed`
 */
export async function rebuildForRejoin(path: string): Promise<RebuildReport> {
  const fresh = `${path}.rebuilt`
  const lost: string[] = []
  let movedTo: string | undefined
  if ((await exists(path)) || !(await exists(fresh))) {
    const kept = await salvage(path, lost)
    await removeStores(fresh)
    const { space } = await openOutputs(path, {})
    await writeSalvagedRecords(await openLevelEngine(fresh, true, space), kept)
    movedTo = await moveAway(path)
  }
  await moveIfThere(highWaterMarkPath(fresh), highWaterMarkPath(path))
  await moveIfThere(fresh, path)
  await syncPath(dirname(path))
  return { movedTo, store: await checkStores(path), lost }
}

async function salvage(path: string, lost: string[]): Promise<Kept> {
  if (await exists(path)) await requireDatabaseUnlocked(path)
  else lost.push('the database is missing')
  const onDamage = (damage: CodedError) => lost.push(damage.message)
  const snapshot = await OfflineLevelDbReader.read(path, onDamage)
  const head = await tryReadStoreHead(snapshot, undefined, (error) => {
    if (error.code === 'store.version') throw error
  })
  if (head === undefined) lost.push('the ledger cannot be read: nobody can say whether more is missing')
  const kept = (section: NamedSection) => readIntactRecords(snapshot, section, head, onDamage)
  return {
    format: head?.format ?? checkFormatFile(path) ?? OLDEST_DATA_FORMAT,
    meta: await kept('meta'),
    submitterJournal: await kept('submitterJournal'),
    workerJournal: await kept('workerJournal'),
  }
}

/** Fills an empty engine with the salvaged records. */
export async function writeSalvagedRecords(
  engine: StorageEngine,
  { format, meta, submitterJournal, workerJournal }: Kept,
): Promise<void> {
  const { stores, writer, marker } = await openStoresOnEngine(engine, { create: true })
  try {
    if (format !== undefined) await stores.setFormat(format)
    await writer.write(marker.set('lost'))
    for (const [key, value] of meta) await stores.meta.put(key, value)
    await fill(stores.submitterJournal, submitterJournal)
    await fill(stores.workerJournal, workerJournal)
  } finally {
    await stores.close()
  }
}

async function fill(journal: JournalStore, records: ReadonlyMap<string, Uint8Array>): Promise<void> {
  const writes = Array.from(records, ([key, value]) => ({ key, value }))
  for (let at = 0; at < writes.length; at += CHUNK_RECORDS)
    await journal.write(writes.slice(at, at + CHUNK_RECORDS))
}

/** Renames the damaged store aside, its high-water mark first. A crash in between is safe: neither half can be opened without the other. */
async function moveAway(path: string): Promise<string | undefined> {
  let number = 1
  while ((await exists(damaged(path, number))) || (await exists(highWaterMarkPath(damaged(path, number)))))
    number += 1
  const moved = damaged(path, number)
  await moveIfThere(highWaterMarkPath(path), highWaterMarkPath(moved))
  return (await moveIfThere(path, moved)) ? moved : undefined
}

const damaged = (path: string, number: number): string => `${path}.damaged-${number}`

async function exists(path: string): Promise<boolean> {
  try {
    await access(path)
    return true
  } catch {
    return false
  }
}

async function moveIfThere(from: string, to: string): Promise<boolean> {
  if (!(await exists(from))) return false
  try {
    await rename(from, to)
    return true
  } catch (cause) {
    throw writeFailedError(to, cause)
  }
}
