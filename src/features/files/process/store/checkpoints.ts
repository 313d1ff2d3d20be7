/** Stores the checkpoints of running tasks on their submitter. Each file has one complete version, which is only ever replaced as a whole. */

import { existsSync, lstatSync, readdirSync, renameSync, rmdirSync, rmSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { CodedError, LIMITS } from '../../../../base/index.ts'
import { makeFolderSync, replaceFileSync, syncPathSync } from '../../../../os/index.ts'
import {
  ancestorFoldersOf,
  type CheckpointVerdict,
  EARLIER_FOLDER,
  type Entry,
  type FileEntry,
  filterEntries,
  indexByPath,
  inWalkOrder,
  isAppendedPath,
  isFile,
  isLogPath,
  isSameVersion,
  linkStaysInside,
  METADATA_RATIO,
  parentOf,
  pathsOf,
  seriesOf,
  withAncestors,
} from '../../core/index.ts'
import { readCheckpointForm } from '../copies/checkpoint-forms.ts'
import { copyAsIs, copyDurably } from '../copy-with-holes.ts'
import {
  escapeIdAsFolderName,
  listFolderIfExists,
  readNonEmptyText,
  removeTree,
  statIfExists,
  staysInsideFolder,
} from '../disk.ts'
import type { ResultOrigin } from '../placing/download-request.ts'
import { keepsChanges } from '../placing/versions.ts'
import type { RUNNING_SAVE, TransferSource } from '../protocol.ts'
import { hashedName } from '../transfer/blocks.ts'
import { copyTree } from '../transfer/copy.ts'
import { splitUnsupportedLinks, withLocalEntryNames } from '../transfer/disk-features.ts'
import { buildTreeFromPath } from '../transfer/path-tree.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { DownloadStagingArea } from '../transfer/staging.ts'
import type { FilesOperationContext, SourceTreeInfo } from '../transfer/transfer.ts'
import type { ChangedFiles } from '../tree-manifests.ts'
import { fileEntry, walk } from '../walk.ts'
import { linkOrCopy } from './content-store.ts'
import { OtherFiles } from './other-files.ts'
import type { TaskFolders } from './task-folder.ts'

interface Made {
  readonly folder: string
  /** The entries that an execution has written; `deleted` lists those that it has deleted. */
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
}

/** On the worker: the tree of complete checkpoints, with paths relative to the checkpoint folder `below`. */
export function buildCheckpointTree(
  { folder, entries: all, deleted }: Made,
  below: string,
  { incomplete, writing, retained }: Pick<CheckpointVerdict, 'incomplete' | 'writing' | 'retained'>,
  state: typeof RUNNING_SAVE | 'ended',
): ServedTree {
  const isInside = (path: string): boolean => path.startsWith(`${below}/`)
  const inside = (path: string): string => path.slice(below.length + 1)
  const [isIncomplete, isRetained] = [new Set(incomplete), new Set(retained)]
  // A link such as `latest` must not be served before its target is complete.
  const isServed = (entry: Entry): boolean =>
    !isIncomplete.has(`${below}/${entry.path}`) &&
    (entry.kind !== 'link' || (writing.length === 0 && linkStaysInside(entry.path, entry.target)))
  const entries = all.flatMap((entry) => (isInside(entry.path) ? { ...entry, path: inside(entry.path) } : []))
  const unserved = entries.filter((entry) => entry.kind !== 'folder' && !isServed(entry))
  const withheld = [...pathsOf(unserved), ...retained.filter(isInside).map(inside)]
  const served = filterEntries(entries, isServed)
  // The file that `--checkpoint` may name instead of a folder travels with the other files.
  const alone = all.filter((entry) => isFile(entry) && entry.path === below && !isIncomplete.has(below))
  const versions = [...served, ...alone]
    .filter(isFile)
    .map(({ path, size, mtimeMs }) => [path, size, mtimeMs])
  const hasSaved = versions.length > 0 || (state === 'ended' && withheld.length > 0)
  const save = hasSaved ? `${state} ${hashedName(JSON.stringify(versions))}` : undefined
  return new ServedTree({
    folder: join(folder, below),
    within: folder,
    entries: served,
    deleted: deleted.filter((path) => isInside(path) && !isRetained.has(path)).map(inside),
    about: { withheld, writing: writing.filter(isInside).map(inside), save },
    // A log that grows during a long transfer must not hold back the save.
    tolerates: ({ path }) => (isAppendedPath(path) ? 'growth' : undefined),
  })
}

/** The save before the stored one. It stays, because a torn save in an unknown format can pass for a complete one. */
const EARLIER = 'earlier/save'

const listFolder = (folder: string): Entry[] => (statIfExists(folder)?.isDirectory() ? walk(folder) : [])
const listSaveFiles = (folder: string, counts = (path: string) => !isLogPath(path)): FileEntry[] =>
  listFolder(folder).flatMap((one) => (isFile(one) && counts(one.path) ? one : []))

function omitMetadata(files: readonly FileEntry[], others = files): FileEntry[] {
  const largest = others.reduce((bytes, { size }) => Math.max(bytes, size), 0)
  return files.filter(({ size }) => size * METADATA_RATIO > largest)
}

/** A `.npy` file may be overwritten through a memory map, which leaves its length. */
const isUnproven = (file: string): boolean => file.endsWith('.npy') || !readCheckpointForm(file)
const hasUnproven = (folder: string, counts?: (path: string) => boolean): boolean =>
  omitMetadata(listSaveFiles(folder, counts)).some(({ path }) => isUnproven(join(folder, path)))

function linkIfFree(from: string, to: string): void {
  if (!lstatSync(from).isFile() || statIfExists(to)) return
  makeFolderSync(dirname(to))
  linkOrCopy(from, to)
  syncPathSync(dirname(to))
}

type Origin = Pick<ResultOrigin, 'task' | 'partOf' | 'attempts'> & { readonly below: string }
/** With `isFirst`, all files count as changed, because the answer to an earlier call may have been lost. */
type SyncRequest = Origin & {
  readonly from: TransferSource
  readonly isFirst?: boolean
  /** The stored other files were listed after these checkpoints. */
  readonly hasOthers?: boolean
}

type OfTask = Pick<Origin, 'task' | 'below'>
type StoredOthers = { readonly hasAny: boolean; readonly isCurrent: boolean; readonly withheld: string[] }

export class Checkpoints {
  private readonly root: string
  private readonly folders: TaskFolders
  /** Deferred deletions: task → deleted checkpoint file → files being written at that time. The old file is kept until those arrive. */
  private readonly outdated = new Map<string, Map<string, readonly string[]>>()

  /** @param root the checkpoint directory, with one subfolder per task. */
  constructor(root: string, folders: TaskFolders) {
    this.root = root
    this.folders = folders
  }

  /** Downloads a task's changed checkpoint files. @returns the path of the newest one, or `null` if none changed. */
  async sync(origin: SyncRequest, running: FilesOperationContext): Promise<string | null> {
    const { task, from, isFirst } = origin
    const [folder, to] = [this.folderOf(task), this.folderOf(task, 'complete')]
    makeFolderSync(to)
    const beforePut = ({ path }: Entry, isSame: boolean): void => {
      if (isSame) return
      if (!origin.hasOthers) this.othersOf(task).markOutdated()
      this.keep(origin, path)
    }
    const { changed, told } = await copyTree({ from, to, records: folder, merge: { beforePut } }, running)
    this.followDeletions(origin, told)
    this.advance(origin, to)
    if (changed.length > 0 && !hasUnproven(to)) removeTree(join(folder, 'earlier'))
    const files = isFirst ? told.placed.entries.filter(isFile) : changed
    return files.toSorted((one, other) => other.mtimeMs - one.mtimeMs)[0]?.path ?? null
  }

  private followDeletions(origin: Origin, { placed, deleted, about }: SourceTreeInfo): void {
    const [task, folder] = [origin.task, this.folderOf(origin.task, 'complete')]
    const { withheld = [], writing = [] } = about ?? {}
    const there = new Set([...placed.entries.map(({ path }) => path), ...withheld])
    const kept = walk(folder)
    const missing = pathsOf(kept.filter(({ kind, path }) => kind !== 'folder' && !there.has(path)))
    const before = this.outdated.get(task)
    const outdated = new Map([...missing, ...deleted].map((path) => [path, before?.get(path) ?? writing]))
    this.outdated.set(task, outdated)
    const isWritten = new Set(writing)
    const isDue = (path: string): boolean => outdated.get(path)?.some((one) => isWritten.has(one)) === false
    for (const path of missing.filter(isDue)) this.keep(origin, path)
    for (const path of missing.filter(isDue)) rmSync(join(folder, path))
    for (const { kind, path } of kept.toReversed())
      if (kind === 'folder' && readdirSync(join(folder, path)).length === 0) rmdirSync(join(folder, path))
    const [file, text] = [this.folderOf(task, 'deleted'), deleted.filter(isDue).join('\0')]
    if ((readNonEmptyText(file) ?? '') !== text) replaceFileSync(file, text)
  }

  /** The checkpoints to serve to the next attempt. @throws CodedError `files.forgotten` when there are none. */
  tree(task: string): ServedTree {
    const deleted = readNonEmptyText(this.folderOf(task, 'deleted'))
    if (!this.hasComplete(task)) throw new CodedError('files.forgotten', { id: task })
    return buildTreeFromPath(this.folderOf(task, 'complete'), deleted?.split('\0'))
  }

  /** Downloads the other files. The logs that lie among the checkpoints join those. */
  async syncOthers(
    { task, below, from }: OfTask & { readonly from: TransferSource },
    running: FilesOperationContext,
  ): Promise<void> {
    const { folder, entries } = await this.othersOf(task).sync(from, running)
    const [complete, link] = [this.folderOf(task, 'complete'), this.folderOf(task, 'log')]
    for (const { path } of entries.filter(isFile).filter(({ path }) => path.startsWith(`${below}/`))) {
      const inside = path.slice(below.length + 1)
      makeFolderSync(complete)
      if (!staysInsideFolder(complete, parentOf(inside))) continue
      rmSync(link, { force: true })
      linkOrCopy(join(folder, path), link)
      makeFolderSync(dirname(join(complete, inside)))
      renameSync(link, join(complete, inside))
      syncPathSync(dirname(join(complete, inside)))
    }
  }

  private othersOf(task: string): OtherFiles {
    return new OtherFiles(this.folderOf(task))
  }

  /** @returns `undefined` without checkpoints, because the task then begins afresh. */
  findOthers({ task, below }: OfTask): ChangedFiles | undefined {
    const others = this.othersOf(task).find()
    if (
      others === undefined ||
      !(this.hasComplete(task) || pathsOf(others.entries.filter(isFile)).includes(below))
    )
      return undefined
    return { ...others, entries: filterEntries(others.entries, ({ path }) => !path.startsWith(`${below}/`)) }
  }

  hasComplete(task: string): boolean {
    return listFolderIfExists(this.folderOf(task, 'complete')).length > 0
  }

  /** @throws CodedError `files.forgotten` */
  otherFilesTree({ task, below }: OfTask): ServedTree {
    const others = this.findOthers({ task, below })
    if (others === undefined) throw new CodedError('files.forgotten', { id: task })
    return new ServedTree(others)
  }

  /** @returns `null` without checkpoints. */
  describeOthers({ task, below }: OfTask): StoredOthers | null {
    const { entries = [], deleted = [], about } = this.findOthers({ task, below }) ?? {}
    if (about === undefined && !this.hasComplete(task)) return null
    return {
      hasAny: entries.length + deleted.length > 0,
      isCurrent: about !== undefined && !this.othersOf(task).isOutdated,
      withheld: about?.withheld?.slice(0, LIMITS.namedPathsMax) ?? [],
    }
  }

  /** Call this before a stored file is replaced or deleted. Without one, it keeps the uploaded version. */
  private keep(origin: Origin, path: string): void {
    const at = this.folderOf.bind(this, origin.task)
    if (isLogPath(path) || statIfExists(at('replaced', path))) return
    if (statIfExists(at('complete', path))) return linkIfFree(at('complete', path), at('replaced', path))
    const uploaded = this.folders.locateUploaded(origin, `${origin.below}/${path}`)
    if (uploaded === undefined) return
    try {
      makeFolderSync(at())
      copyDurably(uploaded, at('copy'))
      linkIfFree(at('copy'), at('replaced', path))
    } catch (thrown) {
      // A full disk must not hold back checkpoints whose format shows their end.
      if (isUnproven(uploaded)) throw thrown
    } finally {
      rmSync(at('copy'), { force: true })
    }
  }

  /**
   * Ends a download into `next`. The files that it has replaced join the earlier save, or take its place if a new save has begun (ADR 0135).
   * Each attempt compares only its own versions, because it may have begun with a torn save.
   */
  private advance({ task, attempts }: Origin, next: string): void {
    const [at, own] = [this.folderOf.bind(this, task), `earlier/attempt-${attempts?.last}`]
    const [replaced, kept] = [listSaveFiles(at('replaced')), listSaveFiles(at(own))]
    const series = new Set(pathsOf(kept).map(seriesOf))
    const beginsSave = ({ path }: Entry): boolean =>
      statIfExists(join(next, path))?.isFile()
        ? existsSync(at(own, path)) && !keepsChanges(at(own, path), at('replaced', path), join(next, path))
        : series.has(seriesOf(path))
    if (omitMetadata(replaced, kept).some(beginsSave)) removeTree(at('earlier'))
    for (const { path } of replaced)
      for (const to of [EARLIER, own]) linkIfFree(at('replaced', path), at(to, path))
    const present = listFolderIfExists(at('earlier')).map((name) => `earlier/${name}`)
    for (const one of ['replaced', ...present]) if (one !== own && one !== EARLIER) removeTree(at(one))
  }

  /**
   * Adds the stored versions of the checkpoints that a worker has withheld from its results, and the save that an unproven one has replaced.
   * @param others the stored other files, which are added too.
   * @returns the entries of the results, with those.
   */
  async addToResults(
    request: Origin & ResultOrigin,
    staging: DownloadStagingArea,
    { placed: { entries }, about }: { placed: Pick<Made, 'entries'>; about?: SourceTreeInfo['about'] },
    others?: Made,
  ): Promise<readonly Entry[]> {
    const { task, below, label } = request
    const [stored, earlier] = [this.folderOf(task, 'complete'), this.folderOf(task, EARLIER)]
    const [results, wanted] = [indexByPath(entries), new Set(about?.withheld)]
    const [known, staged] = [indexByPath(listFolder(stored)), join(staging.folder, below)]
    for (const path of new Set([...known.keys(), ...pathsOf(listSaveFiles(staged))])) {
      const [old, now] = [known.get(path), results.get(`${below}/${path}`)]
      if (!wanted.has(`${below}/${path}`) && !(isFile(old) && isFile(now) && isSameVersion(old, now)))
        this.keep(request, path)
    }
    this.advance(request, staged)
    const [saved, savedAs] = [listSaveFiles(earlier), `${EARLIER_FOLDER}/${below}`]
    const series = new Set(pathsOf(saved).map(seriesOf))
    const isDoubted = [staged, stored].some((one) => hasUnproven(one, (path) => series.has(seriesOf(path))))
    const isFree = (path: string): boolean =>
      !results.has(path) &&
      [...ancestorFoldersOf([path])].every((one) => (results.get(one)?.kind ?? 'folder') === 'folder')
    const found = Array.from(known.values(), (entry) => ({
      ...entry,
      path: `${below}/${entry.path}`,
    })).filter(({ kind, path }) => kind !== 'folder' && wanted.has(path) && isFree(path))
    const aside = isDoubted ? saved.map((entry) => ({ ...entry, path: `${savedAs}/${entry.path}` })) : []
    const beside = new Set(others?.entries.filter(({ kind }) => kind !== 'folder'))
    const added = new Set<Entry>([
      ...splitUnsupportedLinks(staging.folder, [...found, ...beside])[0],
      ...aside,
    ])
    const all = inWalkOrder(indexByPath([...withAncestors([...added]), ...entries]).values())
    const local = withLocalEntryNames(staging.folder, all, label)
    for (const [at, entry] of all.entries()) {
      if (!added.has(entry)) continue
      const to = join(staging.folder, local[at]?.path ?? entry.path)
      const [from, top] = wanted.has(entry.path) ? [stored, below] : [earlier, savedAs]
      const isOther = others !== undefined && beside.has(entry)
      await copyAsIs(isOther ? join(others.folder, entry.path) : join(from, relative(top, entry.path)), to)
      if (isFile(entry)) all[at] = fileEntry(lstatSync(to), entry.path, Date.now())
    }
    if (added.size > 0) await staging.sync(local)
    return all
  }

  forget(task: string): void {
    this.outdated.delete(task)
    removeTree(this.folderOf(task))
  }

  folderOf(task: string, ...names: string[]): string {
    return join(this.root, escapeIdAsFolderName(task), ...names)
  }
}
