/** Serves a task's folder to its attempts, and can later determine which file versions each attempt saw. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  CodedError,
  isAtOrBelow,
  LIMITS,
  MiB,
  type Notice,
  OUTSIDE_FOLDER,
  type TaskRanges,
  toUserPath,
  tryOrUndefined,
} from '../../../../base/index.ts'
import {
  ancestorFoldersOf,
  buildUnignoreLine,
  decodeManifest,
  type Entry,
  encodeManifest,
  type FileEntry,
  FolderUploadRules,
  hasChangedMode,
  IgnoreFile,
  INCOMPLETE_FOLDER_NAME,
  indexByPath,
  inWalkOrder,
  isFile,
  isOptional,
  isRepositoryName,
  LayeredFolder,
  listOnlyTouchedFolders,
  nameOf,
  OutsideList,
  parentOf,
  pathsOf,
  STATE_FOLDER_NAME,
  submittedAtMs,
} from '../../core/index.ts'
import { toDamageError } from '../disk.ts'
import { chooseFolderTime, type FolderTimes, limitFolderTimes } from '../folder-times.ts'
import { compareFileContents, isDatabase, mergeFiles, type SentEntry, sha256Of } from '../placing/versions.ts'
import { decodeBase, isInputOfLaterTasks, isProvisional, type Result } from '../result.ts'
import { readIgnoreText } from '../scan/ignore-files.ts'
import { sha256 } from '../transfer/blocks.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import { type Hello, hasModes, type TreeMetadata } from '../transfer/wire.ts'
import { sizeOf } from '../walk.ts'
import { hasSyntheticStamps, inodeOfMerged } from './content-store.ts'
import type { LoggedResult } from './result-log.ts'
import type { FolderSnapshotStore, Snapshot } from './store.ts'

/** The offset in a tree's hash at which its revision number is embedded. Workers return that hash with their results. */
const REVISION_AT = 52

class TaskFolder {
  readonly tree: Snapshot
  /** Set when a transfer could not find a file's snapshot version. The snapshot is then refreshed before its next use. */
  isDoubted = false
  private readonly store: FolderSnapshotStore
  private readonly task: string
  readonly layers: LayeredFolder
  private readonly hash: string
  private readonly rules = new Map<string, FolderUploadRules>()
  private readonly backdated: ReadonlyMap<string, number>
  private readonly folderTimes: Map<string, number>
  private read: number
  private round: string | undefined
  private ignoredBytes = 0

  /** @throws CodedError `files.forgotten` */
  constructor(store: FolderSnapshotStore, task: string) {
    this.store = store
    this.task = task
    this.tree = store.snapshotOf(task)
    this.layers = new LayeredFolder(this.tree.entries, { ...this.tree.snapshot, task })
    this.hash = sha256(this.tree.manifest).toString('hex')
    this.read = this.tree.snapshot.since
    this.folderTimes = new Map(this.tree.about?.folderTimes)
    this.backdated = new Map(this.tree.snapshot.backdated)
  }

  /** Layers newly arrived results onto the snapshot, and returns notices. @param round a group's round, whose ranks must all get the same files. */
  update(round?: string): Notice[] {
    const { store, tree, layers } = this
    const results = round !== undefined && round === this.round ? [] : store.log.since(tree.folder, this.read)
    this.round = round ?? this.round
    for (const result of results) {
      const source = layers.sourceOf(result)
      const isNeeded = source === 'after'
      if (isNeeded) requireUndamaged(result)
      this.read = result.revision
      if (source === undefined || !isInputOfLaterTasks(result)) continue
      const layer = buildResultLayer(store, result, tree)
      const outside = new OutsideList(tree.snapshot.outside)
      for (const [path, ms] of result.folderTimes?.filter(([one]) => outside.covers(one)) ?? [])
        this.folderTimes.set(
          path,
          chooseFolderTime(ms, this.folderTimes.get(path) ?? 0, submittedAtMs(result.order)),
        )
      layers.add(isNeeded ? layer : { ...layer, entries: layer.entries.map((entry) => this.judge(entry)) })
    }
    return layers.listNotices()
  }

  /** Builds the tree for one transfer. @param isForKeeper serve only the snapshot, because a keeper layers the results on top itself. */
  serve({ changes, revision: asked }: Hello, isForKeeper: boolean): ServedTree {
    const { folder, about, snapshot, manifest } = this.tree
    const revision = isForKeeper ? 0 : (this.revisionOf(asked) ?? this.layers.revision)
    const since = this.revisionOf(changes?.since) ?? Number.POSITIVE_INFINITY
    const isPartial = changes !== undefined && since <= revision
    const times = revision === 0 ? new Map<string, number>() : this.layers.editTimes(isPartial ? since : 0)
    const paths = isPartial
      ? [...changes.paths, ...this.layers.changedSince(since), ...times.keys()]
      : undefined
    const dated = (entry: Entry): Entry => {
      if (!isFile(entry) || isForKeeper) return entry
      const own = entry === this.layers.at(entry.path, 0) ? this.backdated.get(entry.path) : undefined
      return { ...entry, mtimeMs: Math.max(own ?? entry.mtimeMs, times.get(entry.path) ?? 0) }
    }
    let entries = this.layers.entries(revision, paths)
    if (times.size + this.backdated.size > 0) entries = entries.map(dated)
    const locate = ({ path }: FileEntry): string | FileEntry => {
      const found = this.store.locate(folder, this.layers.at(path, revision) as FileEntry)
      this.isDoubted ||= found === undefined
      // Serve the live file without checking for changes: the user was already warned about it, and a log may keep growing.
      if (typeof found !== 'string' && about?.newer?.includes(path)) return this.store.placeOf(folder, path)
      if (found === undefined)
        throw this.store.isKept(folder)
          ? toDamageError(path)
          : new CodedError('files.changed', { path: toUserPath(path) })
      return found
    }
    const timed = paths ? pathsOf(entries) : [...this.folderTimes.keys()]
    const folderTimes = limitFolderTimes(
      timed.flatMap((path): FolderTimes => {
        const ms = this.folderTimes.get(path)
        return ms === undefined ? [] : [[path, ms]]
      }),
    )
    return new ServedTree({
      folder,
      entries,
      locate,
      placeOf: (path) => this.store.placeOf(folder, path),
      hash: this.hashOf(revision),
      manifest: entries === this.tree.entries ? manifest : undefined,
      deleted: paths?.filter((path) => this.layers.at(path, revision) === undefined) ?? [],
      about: {
        ...about,
        ...(paths && { isPartial: true }),
        ...(isForKeeper ? { submitted: snapshot } : { folderTimes }),
      },
    })
  }

  /**
   * The versions of `paths` that a command saw.
   * @param about the metadata of its results.
   * @param own the versions that the command itself has written and delivered since.
   */
  seen(
    paths: readonly string[],
    about: TreeMetadata | undefined,
    own?: ReadonlyMap<string, Entry | undefined>,
  ): Pick<Result, 'seen' | 'hashes'> {
    const revision = about?.basis === undefined ? 0 : this.revisionOf(about.basis)
    const unseen = new Set(about?.unseen)
    const first = (revision === undefined ? [] : this.layers.entries(revision, paths)).filter(
      (entry) => !unseen.has(entry.path) && (!isOptional(entry) || about?.basis !== undefined),
    )
    const later = own && [...paths, ...ancestorFoldersOf(paths)].flatMap((path) => own.get(path) ?? [])
    const all = indexByPath([...first, ...(later ?? [])])
    const isInFolders = ({ path }: Entry): boolean =>
      [...ancestorFoldersOf([path])].every((one) => all.get(one)?.kind === 'folder')
    const entries = later ? inWalkOrder([...all.values()].filter(isInFolders)) : first
    const hashes = entries.filter(isFile).flatMap((entry): [string, string][] => {
      const isWorthIt = entry.size <= LIMITS.mergedTextBytesMax || hasSyntheticStamps(entry)
      const place = isWorthIt ? this.store.content.find(entry) : undefined
      return place === undefined ? [] : [[entry.path, sha256Of(place)]]
    })
    return { seen: new Uint8Array(encodeManifest(entries)), hashes }
  }

  /** For files that were not stored and have since changed, switches the snapshot to their current version. @returns whether it changed. */
  refresh(): boolean {
    const { store, tree } = this
    const changed = new Set<Entry>(
      tree.entries.filter((entry) => isFile(entry) && !store.locate(tree.folder, entry)),
    )
    this.isDoubted = false
    // A keeper cannot refresh a snapshot, because the user's folder is on another machine.
    if (changed.size === 0 || store.isKept(tree.folder)) return false
    const entries = tree.entries.flatMap((entry) =>
      !changed.has(entry)
        ? entry
        : (!isOptional(entry) && store.current(tree.folder, entry.path)?.listed) || [],
    )
    const newer = [...new Set([...(tree.about?.newer ?? []), ...Array.from(changed, ({ path }) => path)])]
    store.sent.replace(this.task, {
      ...tree,
      entries,
      about: { ...tree.about, newer: newer.slice(0, LIMITS.namedPathsMax) },
    })
    return true
  }

  private hashOf(revision: number): string {
    if (revision === 0) return this.hash
    const own = sha256(Buffer.from(`${this.hash} ${this.task} ${this.tree.snapshot.order}`)).toString('hex')
    return own.slice(0, REVISION_AT) + revision.toString(16).padStart(own.length - REVISION_AT, '0')
  }

  private revisionOf(hash = ''): number | undefined {
    const revision = hash === this.hash ? 0 : Number.parseInt(hash.slice(REVISION_AT), 16)
    return this.hashOf(revision) === hash ? revision : undefined
  }

  /** Marks an ignored result file as optional (not uploaded) if it exceeds the size budget or matches `.populiignore`, as a scan does. */
  private judge(entry: Entry): Entry {
    if (!isFile(entry)) return entry
    const reason = this.rulesIn(parentOf(entry.path)).reasonAgainst(nameOf(entry.path), false)
    if (reason === undefined) return entry
    const current = this.layers.at(entry.path)
    if (current !== undefined && !isOptional(current)) return entry
    const fits = entry.size < MiB || this.ignoredBytes + entry.size <= LIMITS.resultsUploadedBytesMax
    if (!fits || reason.by?.endsWith('.populiignore')) return { ...entry, isOptional: true }
    this.ignoredBytes += entry.size
    return entry
  }

  private rulesIn(folder: string): FolderUploadRules {
    const known = this.rules.get(folder)
    if (known !== undefined) return known
    // An ignore file that cannot be read as text may name any result.
    const textOf = (entry: FileEntry): string =>
      tryOrUndefined(() => readIgnoreText(this.store.content.placeOf(entry)) ?? '') ?? '*'
    const read = (name: string, entry = this.layers.at(join(folder, name), 0)): IgnoreFile[] =>
      isFile(entry) ? [new IgnoreFile(name, textOf(entry))] : []
    const files = { git: read('.gitignore'), populi: read('.populiignore') }
    const above = folder === '' ? undefined : this.rulesIn(parentOf(folder))
    const asked = this.tree.snapshot.also.map((path) =>
      /[*?[]/.test(path) ? `!${path}` : buildUnignoreLine(path),
    )
    // The ignore files of the task's folder say nothing about paths outside of it.
    const rules =
      folder === OUTSIDE_FOLDER
        ? FolderUploadRules.of([], [], new IgnoreFile('--with', '')).asAsked()
        : (above?.enter(nameOf(folder), files, above.reasonAgainst(nameOf(folder), true)) ??
          FolderUploadRules.of([files], [], new IgnoreFile('--with', asked.join('\n'))))
    this.rules.set(folder, rules)
    return rules
  }
}

/** A task must not take an older file for a result of its `--after`. @throws CodedError `files.damaged` */
export function requireUndamaged(result: LoggedResult): void {
  const { receipt, node, task } = result
  const { path } = receipt.beside.find(({ because }) => because === 'damaged') ?? {}
  if (isInputOfLaterTasks(result) && path !== undefined)
    throw new CodedError('files.damaged', { what: `${path} of task ${task}`, node })
}

/** Converts a logged result into a layer for `LayeredFolder`. Merged files get `stat` values derived from their content, to be reproducible. */
export function buildResultLayer(
  store: FolderSnapshotStore,
  result: LoggedResult,
  { about, folder, snapshot }: Snapshot,
): Parameters<LayeredFolder['add']>[0] & { seen: Map<string, SentEntry> } {
  const { content } = store
  const seen = decodeBase(result)
  const outside = new OutsideList(snapshot.outside)
  const isTaken = (path: string): boolean =>
    outside.covers(path) &&
    !path.split('/').some((name) => isRepositoryName(name) || name === STATE_FOLDER_NAME) &&
    !isAtOrBelow(path, INCOMPLETE_FOLDER_NAME) &&
    !about?.keep?.some((root) => isAtOrBelow(path, root))
  const entries = indexByPath(decodeManifest(result.manifest).filter(({ path }) => isTaken(path)))
  const haveSameContent = (current: FileEntry, entry: FileEntry): boolean => {
    const [own, other] = [content.find(current), content.find(entry)]
    return own !== undefined && other !== undefined && compareFileContents(own, other) === 'same'
  }
  const isStoredDatabase = (entry: FileEntry): boolean => {
    const found = store.locate(folder, entry)
    return (
      found !== undefined && isDatabase(typeof found === 'string' ? found : store.placeOf(folder, found.path))
    )
  }
  const merge = (current: FileEntry, entry: FileEntry): FileEntry | undefined => {
    const [own, other] = [content.placeOf(current), content.placeOf(entry)]
    const bytes = mergeFiles(own, other, seen.get(entry.path), result.mayOverlap)
    if (bytes === undefined) return undefined
    if (bytes.length === entry.size && current.size === sizeOf([seen.get(entry.path) ?? entry]).bytes)
      return entry
    const merged = { ...entry, size: bytes.length, ino: inodeOfMerged(bytes) }
    content.add(merged, (place) => writeFileSync(place, bytes))
    return merged
  }
  const touched = listOnlyTouchedFolders([...entries.values()], seen)
  const changesFolder = (path: string, current: Entry | undefined, own = entries.get(path)): boolean =>
    current === undefined
      ? !touched.has(path)
      : hasModes(result) && own !== undefined && hasChangedMode(own, seen.get(path))
  return {
    ...result,
    isProvisional: isProvisional(result),
    entries: Array.from(entries.values(), (one) => (isFile(one) ? { ...one, isResult: true } : one)),
    deleted: result.deleted.filter(isTaken),
    seen,
    merge,
    haveSameContent,
    isDatabase: isStoredDatabase,
    changesFolder,
  }
}

/** Caches recently used task folders, so that only the changes are processed for the next array member. */
export class TaskFolders {
  private readonly store: FolderSnapshotStore
  private readonly cached = new Map<string, { readonly folder: TaskFolder; readonly evictions: number }>()

  constructor(store: FolderSnapshotStore) {
    this.store = store
  }

  /** Finds the content of a file that a task has uploaded. */
  locateUploaded(request: Parameters<TaskFolders['of']>[0], path: string): string | undefined {
    if (!this.store.has(request.task) && !this.store.has(request.partOf ?? request.task)) return undefined
    const { layers, tree } = this.of(request)
    const entry = layers.at(path, 0)
    const found = isFile(entry) ? this.store.locate(tree.folder, entry) : undefined
    return typeof found === 'object' ? this.store.placeOf(tree.folder, found.path) : found
  }

  /** Returns a task's folder. An array member or rank shares its parent's, unless it has its own snapshot. @throws CodedError `files.forgotten` */
  of({ task, partOf }: { readonly task: string; readonly partOf?: string | undefined }): TaskFolder {
    const { store, cached } = this
    const id = partOf === undefined || store.has(task) ? task : partOf
    const known = cached.get(id)
    const folder = known?.evictions === store.evictions ? known.folder : new TaskFolder(store, id)
    if (folder !== known?.folder) folder.update()
    cached.delete(id)
    if (folder.isDoubted && folder.refresh()) return this.of({ task: id })
    cached.set(id, { folder, evictions: store.evictions })
    if (cached.size > LIMITS.cachedFoldersMax) this.forget(cached.keys().next().value ?? id)
    return folder
  }

  /** Adds tasks to the `after` of a snapshot. Only for a task that has not started: the revisions of its folder change. */
  addDependencies(task: string, ranges: TaskRanges): void {
    const tree = this.store.snapshotOf(task)
    const { after } = tree.snapshot
    const added = ranges.filter(([first]) => !after.some(([known]) => known === first)).map((one) => [...one])
    this.store.sent.replace(task, {
      ...tree,
      snapshot: { ...tree.snapshot, after: [...after, ...added].slice(-LIMITS.resultsNeededTasksMax) },
    })
    this.forget(task)
  }

  forget(task: string): void {
    this.cached.delete(task)
  }
}
