/** The keeper's side of a handed-over task: stores the owner's snapshots, and serves the results back to the owner one at a time. */

import { renameSync } from 'node:fs'
import { join, relative } from 'node:path'
import { CodedError, encode, isAtOrBelow } from '../../../../base/index.ts'
import { decodeManifest, type Entry, type FileEntry, isFile, type WantedFile } from '../../core/index.ts'
import { renameDamaged } from '../damage.ts'
import { listFolderIfExists, requireFolderName, statIfExists } from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { encodeResult } from '../result.ts'
import { hashedName } from '../transfer/blocks.ts'
import { Greeting } from '../transfer/greeting.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import { DownloadStagingArea } from '../transfer/staging.ts'
import { type FilesOperationContext, IncomingTreeTransfer } from '../transfer/transfer.ts'
import { malformedTransferError, resultSchema } from '../transfer/wire.ts'
import { fileEntry, sizeOf } from '../walk.ts'
import { linkOrCopy } from './content-store.ts'
import type { FolderSnapshotStore } from './store.ts'

type KeeperUpload = {
  readonly task: string
  readonly copy: string
  readonly name: string
  readonly from: TransferSource
  /** Large earlier results are fetched only within these folders. */
  readonly wanted: readonly string[]
}

/** Fetches a task's snapshot from its owner, reusing stored content of the same paths. @returns the local stand-in for the owner's folder. */
export async function receiveSnapshot(
  store: FolderSnapshotStore,
  { task, copy, name, from, wanted }: KeeperUpload,
  running: FilesOperationContext,
): Promise<{ folder: string }> {
  const { content, log } = store
  const sync = store.begin()
  const folder = join(store.keptFolder(copy), requireFolderName(name))
  const newest = store.newest.find(hashedName(folder))
  const listed = newest && Buffer.concat([newest.manifest, encode(newest.about?.folderTimes ?? [])])
  using transfer = await IncomingTreeTransfer.open(from, running, new Greeting(undefined, {}, listed))
  const {
    placed,
    about: { submitted, keep, git, blobs, newer = [], folderTimes, topMode, privatePaths } = {},
  } = transfer.told
  if (submitted === undefined) throw malformedTransferError('a snapshot without its place among the others')
  using _held = store.hold(placed.entries)
  const staging = new DownloadStagingArea(folder, 'snapshot')
  const missing = placed.entries.filter(isFile).filter((entry) => !content.isTrusted(entry))
  const lacking = new Set<Entry>(
    missing.filter(
      (one) =>
        one.isOptional &&
        content.find(one) === undefined &&
        !wanted.some((root) => isAtOrBelow(one.path, root)),
    ),
  )
  const needed = new Set(missing.filter((entry) => !lacking.has(entry)))
  store.reserve(sizeOf([...needed].filter((entry) => content.findSimilar(entry) === undefined)).bytes)
  const files = placed.entries.flatMap((entry, index): WantedFile[] => {
    if (!isFile(entry) || !needed.has(entry)) return []

    // Stage files under flat, hashed names, which cannot collide on any file system.
    const path = hashedName(entry.path)
    const begun = statIfExists(`${staging.folder}/${path}`)
    const basis = begun === undefined ? content.findSimilar(entry) : undefined
    const stats = basis === undefined ? begun : statIfExists(basis)
    const present = stats && fileEntry(stats, path, 0)
    return [{ index, entry: { ...entry, path }, present, ...(basis && { basis }) }]
  })
  const { asBasis } = await transfer.receive(files, { folder: staging.folder, placed })
  for (const file of files)
    content.add(placed.entries[file.index] as FileEntry, (place) =>
      asBasis.has(file)
        ? linkOrCopy(`${file.basis}`, place)
        : renameSync(`${staging.folder}/${file.entry.path}`, place),
    )
  staging.remove()
  log.acknowledge(folder, submitted.downloaded)
  const since = log.newest(folder, 'relayed')?.revision ?? 0
  const snapshot = { ...submitted, since, live: [], open: [] }
  const entries = placed.entries.filter((entry) => !lacking.has(entry))
  const tree = store.keepSnapshot(task, {
    folder,
    entries,
    about: { keep, git, blobs, newer, folderTimes, topMode, privatePaths },
    snapshot,
    deleted: [],
  })
  store.keepNewest(tree, tree.manifest)
  store.barrier.add(store.root, [relative(store.root, folder)])
  await sync()
  return { folder }
}

/** Returns the next result that the owner has not downloaded, or an empty tree. @param after the id of the last result that the owner saved. */
export function nextPendingResultTree(
  store: FolderSnapshotStore,
  copy: string,
  after: string | undefined,
): ServedTree {
  const [name] = listFolderIfExists(store.keptFolder(copy))
  if (name === undefined) throw new CodedError('files.forgotten', { id: copy })
  const folder = join(store.keptFolder(copy), name)
  store.log.acknowledge(folder, after)
  const next = store.log.nextPending(folder)
  if (next === undefined) return new ServedTree({ folder: '', entries: [] })
  const locate = (entry: FileEntry): string => store.content.placeOf(entry)
  const about = { result: resultSchema.parse(encodeResult(next)) }
  const entries = decodeManifest(next.manifest)
  const damaged = entries.filter(isFile).filter((entry) => store.content.find(entry) === undefined)
  const remains = new Map(damaged.map((entry) => [entry.path, locate(entry)]))
  return new ServedTree({
    folder: '',
    deleted: next.deleted,
    ...renameDamaged({ entries, about, locate }, remains),
  })
}
