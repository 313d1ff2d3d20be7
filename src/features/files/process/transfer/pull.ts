/** Updates a local folder to match a tree that another machine serves. */

import { lstatSync, mkdirSync, readdirSync, rmdirSync, symlinkSync, unlinkSync } from 'node:fs'
import {
  compareFolder,
  type Entry,
  type FolderChanges,
  isDisposableCacheName,
  parentOf,
  pathsOf,
  seriesOf,
  type WantedFile,
} from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { listFileTimes, orderChangeTimes } from '../change-times.ts'
import { makeWritable, removeTree, setOwnMtime, systemErrorCode, wrapWriteErrors } from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { walk } from '../walk.ts'
import { requireDistinctNames, splitUnsupportedLinks, withLocalEntryNames } from './disk-features.ts'
import { Greeting } from './greeting.ts'
import type { DownloadStagingArea } from './staging.ts'
import {
  type FilesOperationContext,
  IncomingTreeTransfer,
  type ReceiveOptions,
  type ReceiveSummary,
  type SourceTreeInfo,
} from './transfer.ts'
import { TransferredTreeRecord } from './tree-record.ts'

/**
 * Downloads a tree to the user's disk. Names that collide on that disk are renamed with `label`.
 * @param choose limits the download to some of the entries.
 * @throws CodedError. The next call resumes from what has arrived.
 */
export async function downloadTree(
  source: TransferSource,
  { folder, record, barrier }: DownloadStagingArea,
  label: string,
  running: FilesOperationContext,
  choose?: (told: SourceTreeInfo) => readonly Entry[],
  withBasis = (file: WantedFile): WantedFile => file,
): Promise<SourceTreeInfo> {
  const old = TransferredTreeRecord.read(record)
  using transfer = await IncomingTreeTransfer.open(source, running, new Greeting(old))
  const { placed } = transfer.told
  const entries = withLocalEntryNames(folder, placed.entries, label)
  const all = compareFolder(entries, walk(folder), (path) => old?.find(path))
  const chosen = choose && new Set(choose(transfer.told))
  const paths =
    chosen && new Set(placed.entries.flatMap((one, at) => (chosen.has(one) ? entries[at]?.path : [])))
  const isChosen = ({ path }: Entry): boolean => paths?.has(path) ?? true
  const changes = {
    ...all,
    folders: all.folders.filter(isChosen),
    links: splitUnsupportedLinks(folder, all.links)[0].filter(isChosen),
    files: all.files.filter(({ entry }) => isChosen(entry)).map(withBasis),
  }
  await applyChanges(transfer, changes, { folder, record, barrier, placed, entries, leavesReserve: true })
  return transfer.told
}

interface Target extends ReceiveOptions {
  /** The file to which the `placed` record is saved, even if the transfer fails. */
  readonly record: string | undefined
  /** Gets everything that is written. After a complete transfer, the caller syncs it. */
  readonly barrier: WriteBarrier
  /** The tree's entries with their local paths, which differ if colliding names were renamed. */
  readonly entries?: readonly Entry[]
  /** Seeds the wanted files with content already on this machine. Called once their folders exist. */
  readonly preload?: (files: readonly WantedFile[]) => Promise<readonly WantedFile[]>
  /** A command will see the files where they arrive. */
  readonly ordersChangeTimes?: boolean
  /** Renames a non-empty folder that occupies the path of an incoming entry. */
  readonly moveAway?: (path: string) => void
}

export async function applyChanges(
  transfer: IncomingTreeTransfer,
  changes: FolderChanges,
  target: Target,
): Promise<ReceiveSummary> {
  const { folder, record, barrier, placed, moveAway, preload, entries = placed.entries } = target
  if (changes.files.length + changes.folders.length > 0) requireDistinctNames(folder, entries)
  layOutFolder(folder, changes, entries, moveAway)
  for (const { index, present } of changes.unchanged) placed.set(index, present, true)
  for (const [index, entry] of entries.entries()) {
    if (entry.kind !== 'link') continue
    const location = `${folder}/${entry.path}`
    if (entry.mtimeMs !== undefined) setOwnMtime(location, entry.mtimeMs)
    const link = lstatSync(location, { throwIfNoEntry: false })
    if (link !== undefined) placed.set(index, link, true)
  }
  const save = (): void => {
    const changed = [
      ...changes.remove,
      ...changes.folders,
      ...changes.links,
      ...changes.files.map(({ entry }) => entry),
    ]
    barrier.add(folder, pathsOf(changed))
    if (record !== undefined) placed.write(record, barrier)
  }
  const receive = async (): Promise<ReceiveSummary> => {
    const summary = await transfer.receive((await preload?.(changes.files)) ?? changes.files, target)
    if (target.ordersChangeTimes) orderReceivedFiles(transfer, changes, target)
    return summary
  }
  try {
    return await receive().finally(save)
  } catch (thrown) {
    // Without the seal, the next try would read everything that has arrived.
    await barrier.sync()
    throw thrown
  }
}

/** Includes the unchanged files of the same series of folders, which may be newer than those that have arrived. */
function orderReceivedFiles(
  transfer: IncomingTreeTransfer,
  { files, unchanged }: FolderChanges,
  { folder, placed }: Target,
): void {
  const numbered = files.filter(({ entry }) => /\d/.test(entry.path))
  if (numbered.length === 0) return
  const parents = new Set(numbered.map(({ entry }) => seriesOf(parentOf(entry.path))))
  const neighbours = unchanged.filter(({ present }) => parents.has(seriesOf(parentOf(present.path))))
  const entries = [...numbered.map(({ entry }) => entry), ...neighbours.map(({ present }) => present)]
  const touched = orderChangeTimes(listFileTimes(entries), (path) => `${folder}/${path}`)
  const record = (index: number, { path }: Entry, isSettled: boolean): void => {
    if (touched.has(path)) placed.set(index, lstatSync(`${folder}/${path}`), isSettled)
  }
  for (const file of numbered) record(file.index, file.entry, transfer.isSettled(file))
  for (const { index, present } of neighbours) record(index, present, true)
}

/**
 * Deletes the extra entries of a folder, and creates the folders and links of a tree, so that its files can arrive.
 * @param moveAway renames or deletes a folder whose name is needed, but that still has machine-specific files.
 */
export function layOutFolder(
  folder: string,
  { remove, folders, links }: FolderChanges,
  wanted: readonly Entry[],
  moveAway: (path: string) => void = (path) => removeTree(`${folder}/${path}`),
): void {
  const attempt = (path: string, change: (location: string) => void): void =>
    wrapWriteErrors(path, () => change(`${folder}/${path}`))
  // A command may have left read-only folders.
  for (const { kind, path } of remove) if (kind === 'folder') attempt(path, makeWritable)
  for (const { kind, path } of remove)
    attempt(path, (location) => {
      if (kind !== 'folder') unlinkSync(location)
      else if (!removeFolder(location) && wanted.some((entry) => entry.path === path)) moveAway(path)
    })
  for (const { path, isPrivate } of folders)
    attempt(path, (location) => mkdirSync(location, isPrivate ? 0o700 : 0o777))
  for (const { path, target } of links) attempt(path, (location) => symlinkSync(target, location))
}

/** Removes a folder that is empty or holds only caches like `__pycache__`, which Python would still import. @returns `false` otherwise. */
function removeFolder(location: string): boolean {
  try {
    rmdirSync(location)
  } catch (cause) {
    if (systemErrorCode(cause) !== 'ENOTEMPTY') throw cause
    if (!readdirSync(location).every(isDisposableCacheName)) return false
    removeTree(location)
  }
  return true
}
