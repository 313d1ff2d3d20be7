/**
 * For an owner of version 0.3, a keeper had a whole copy of the folder, in which its tasks ran and their results gathered. Today it has
 * a snapshot for each task, and a log of the results that the owner has yet to download.
 *
 *   keeping/<id>/tree/<name>   the folder
 *   keeping/<id>/base          the version of each path on which both machines last agreed
 */

import { join } from 'node:path'
import { z } from 'zod'
import { EMPTY_RECEIPT } from '../../../../base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../../os/index.ts'
import { decodeJournalTasks, encodeTaskRows } from '../../../../task/array-list.ts'
import type { JournalStore } from '../../../../task/index.ts'
import {
  type Entry,
  encodeManifest,
  indexByPath,
  inWalkOrder,
  isFile,
  NO_STAMPS,
  STATE_FOLDER_NAME,
  stampsFromNumbers,
  withAncestors,
} from '../../../files/core/index.ts'
import { findCopyChanges } from '../../../files/process/copies/changes.ts'
import { emptyTrash, listFolderIfExists, moveToTrash, statIfExists } from '../../../files/process/disk.ts'
import { countResults } from '../../../files/process/placing/placement.ts'
import type { FolderSnapshotStore } from '../../../files/process/store/store.ts'
import { hashedName } from '../../../files/process/transfer/blocks.ts'
import { gitStateSchema } from '../../../files/process/transfer/wire.ts'
import { walk } from '../../../files/process/walk.ts'
import { placeFirst, readRecord, storeCopy } from './store.ts'

const baseSchema = z.object({
  /** The path, whether it is a result, the owner's size and time and then the `stat` values here, and the target of a link. */
  agreed: z.array(z.tuple([z.string(), z.boolean(), z.array(z.number()), z.string()])),
  git: gitStateSchema.optional(),
})
type Agreed = z.output<typeof baseSchema>['agreed']

export async function migrateKeeperCopies(store: FolderSnapshotStore, journal: JournalStore): Promise<void> {
  const root = join(store.root, 'keeping')
  for (const id of listFolderIfExists(root)) {
    const name = listFolderIfExists(join(root, id, 'tree')).find((one) => one !== STATE_FOLDER_NAME)
    if (name !== undefined) await migrateCopy(store, journal, id, name)
    // A half-deleted copy would read as deletions by a task.
    moveToTrash(join(root, id))
    syncPathSync(root)
    await emptyTrash(store.root)
  }
}

async function migrateCopy(store: FolderSnapshotStore, journal: JournalStore, id: string, name: string) {
  const old = join(store.root, 'keeping', id, 'tree', name)
  const folder = join(store.keptFolder(decodeURIComponent(id)), name)
  // Without a base, as after a power cut, every file counts as a result.
  const { agreed = [], git } = readRecord(join(store.root, 'keeping', id, 'base'), baseSchema) ?? {}
  const all = walk(old, (path) => path === STATE_FOLDER_NAME).map(asSettled)
  for (const entry of all.filter(isFile)) storeCopy(store, entry, join(old, entry.path))
  const snapshots = listFolderIfExists(join(store.root, 'sent'))
    .map((task) => [decodeURIComponent(task), store.sent.find(decodeURIComponent(task))] as const)
    .flatMap(([task, tree]) => (tree?.folder === old ? { task, tree } : []))
  // A snapshot has read its large files from the copy.
  for (const entry of snapshots.flatMap(({ tree }) => tree.entries.filter(isFile)))
    if (typeof store.locate(old, entry) === 'object') storeCopy(store, entry, join(old, entry.path))
  makeFolderSync(folder, 0o700)
  await store.barrier.sync()

  const records = decodeJournalTasks(await journal.load(), () => undefined).filter((one) =>
    [old, folder].includes(one.folder?.path ?? ''),
  )
  const makers = new Set([
    ...Array.from(store.placed.of(old).values(), ({ task }) => task).filter((task) => task !== '0'),
    ...records.flatMap(({ taskId, folder }) => (folder?.home?.state === 'home' ? taskId : [])),
  ])
  logResults(store, { old, folder, agreed }, [...makers].sort())
  await store.barrier.add(store.root, ['results.db-wal']).sync()
  // A retry at the keeper, and a task that waits for another one, begin with this.
  const snapshot = placeFirst(store.log.newest(folder)?.revision ?? 0)
  if (!store.newest.find(hashedName(folder)))
    store.keepNewest({ folder, entries: all, about: { git }, snapshot, deleted: [] })
  await store.barrier.sync()
  for (const { task, tree } of snapshots) store.sent.replace(task, { ...tree, folder })
  await journal.write(
    records.flatMap((one) =>
      encodeTaskRows({ ...one, folder: one.folder && { ...one.folder, path: folder } }, false),
    ),
  )
}

/** Nothing writes to the copy any more. */
const asSettled = (entry: Entry): Entry => (isFile(entry) ? { ...entry, isFresh: false } : entry)

/** The last task gets all results. The others get empty ones, because an owner takes a reported result that is not in the log for lost. */
function logResults(
  { log }: FolderSnapshotStore,
  { old, folder, agreed }: { readonly old: string; readonly folder: string; readonly agreed: Agreed },
  makers: readonly string[],
): void {
  const placed = new Map(
    agreed.flatMap(([path, , numbers]) =>
      numbers.length > 2 ? [[path, stampsFromNumbers(Float64Array.from(numbers), 2)] as const] : [],
    ),
  )
  const folders = agreed.flatMap(([path]) => (placed.has(path) ? [] : path))
  const { entries, gone } = findCopyChanges(old, { placed, folders }, {})
  const deleted = [...gone].filter((path) => statIfExists(join(old, path))?.isDirectory() ?? true)
  const changed = new Set([...entries.map(({ path }) => path), ...deleted])
  // The owner takes a file with the size and time of such a version for unedited.
  const seen = agreed.flatMap(([path, , [size = 0, mtimeMs = 0], target]): Entry | [] => {
    if (!changed.has(path)) return []
    if (!placed.has(path)) return { kind: 'folder', path }
    if (target !== '') return { kind: 'link', path, target }
    return { kind: 'file', path, ...NO_STAMPS, size, mtimeMs, isExecutable: false, isFresh: false }
  })
  const logged = new Set(log.since(folder, 0).map(({ id }) => id))
  const tasks = makers.length === 0 && changed.size > 0 ? ['0'] : makers
  for (const task of tasks.filter((one) => !logged.has(`gathered-${one}`))) {
    const own = task === tasks.at(-1) ? { entries, deleted, seen } : { entries: [], deleted: [], seen: [] }
    const source = { id: `gathered-${task}`, task, submission: task, order: 0, node: 'keeper' }
    const base = {
      seen: new Uint8Array(encodeManifest(inWalkOrder(indexByPath(withAncestors(own.seen)).values()))),
      hashes: [],
    }
    const manifest = new Uint8Array(encodeManifest(own.entries.map(asSettled)))
    log.add(
      folder,
      { ...source, ...base, kind: 'final', deletes: true, mayOverlap: false },
      { manifest, deleted: own.deleted, receipt: { ...EMPTY_RECEIPT, ...countResults(own.entries) } },
      'pending',
    )
  }
}
