/** A task's working folder: its snapshot, overlaid with the results of other commands (promise P12). Earlier revisions stay readable. */
import {
  ancestorFoldersOf,
  type Entry,
  type FileEntry,
  indexByPath,
  inWalkOrder,
  isFile,
  parentOf,
} from './entry.ts'
import { withKeptMode } from './modes.ts'

/** How a task relates to the other tasks submitted from the same folder: its sequence number, dependencies and the user's edits. */
interface Submitted {
  readonly task: string
  readonly order: number
  /** Inclusive id ranges `[first, last]` of the tasks that this task depends on through `--after`, directly or indirectly. */
  readonly after: readonly (readonly number[])[]
  /** The paths that the user edited. Each has the `order` of the first submission after its last edit, and after its last non-append edit. */
  readonly edited: readonly (readonly [path: string, edited: number, rewritten: number])[]
  /** The snapshot paths that already contain results of the `--after` tasks. */
  readonly pinned: readonly string[]
}

interface Layer {
  readonly revision: number
  readonly task: string
  /** The id of the task's array, or the task's own id if it is not in an array. */
  readonly submission: string
  readonly order: number
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
  /** The paths that the command deleted, and that stay because it had no `--delete`. */
  readonly spared?: readonly string[]
  /** Merges two versions of a file if both only had lines appended. Otherwise returns `undefined`. */
  merge(current: FileEntry, result: FileEntry): FileEntry | undefined
  hasSeen(current: Entry): boolean
  /** The versions that the command started with. */
  readonly seen?: ReadonlyMap<string, Entry>
  /** Whether the folder at `path` replaces the `current` one, or its absence. By default it only replaces its absence. */
  changesFolder?(path: string, current: Entry | undefined): boolean
}

export const isInIdRanges = (task: string | number, ranges: Submitted['after']): boolean =>
  ranges.some(([first = 0, last = 0]) => first <= Number(task) && Number(task) <= last)

export class LayeredFolder {
  /** Paths where one command's result overwrote another's, without the later command having seen the earlier result. */
  readonly collisions = new Set<string>()
  /** Paths where the result of an `--after` task overrides an edit or a deletion that the user made later. */
  readonly hiddenEdits = new Set<string>()
  /** Paths that an `--after` task deleted without `--delete`, and that none has written since. */
  readonly spared = new Set<string>()
  /** Keyed by `order`: the revision of each earlier submission's newest layer, and the modification time of its newest file. */
  private readonly earlier = new Map<number, { revision: number; mtimeMs: number }>()
  private readonly snapshot: readonly Entry[]
  private readonly submitted: Submitted
  private readonly edited: ReadonlyMap<string, number>
  private readonly rewritten: ReadonlyMap<string, number>
  private readonly pinned: Set<string>
  private readonly changes: { revision: number; path: string; entry: Entry | undefined }[] = []
  private readonly versions = new Map<string, LayeredFolder['changes']>()
  private base: ReadonlyMap<string, Entry> | undefined

  constructor(snapshot: readonly Entry[], submitted: Submitted) {
    this.snapshot = snapshot
    this.submitted = submitted
    this.edited = new Map(submitted.edited.map(([path, at]) => [path, at]))
    this.rewritten = new Map(submitted.edited.map(([path, , at]) => [path, at]))
    this.pinned = new Set(submitted.pinned)
  }

  /** The revision of the newest layer that changed anything, or 0. */
  get revision(): number {
    return this.changes.at(-1)?.revision ?? 0
  }

  /** Layers must be added in the order in which their commands ended. */
  add(layer: Layer): void {
    const { revision, task, submission, order, entries, deleted, spared = [], merge, hasSeen } = layer
    const isAfter = isInIdRanges(task, this.submitted.after)
    const isNamed = isAfter || submission === this.submitted.task
    if (!isNamed && order >= this.submitted.order) return
    const put = (path: string, entry: Entry | undefined): void => {
      const current = this.at(path)
      if (entry?.kind === 'folder' && (current === undefined || current.kind === 'folder')) {
        if (!(layer.changesFolder?.(path, current) ?? current === undefined)) return
        if (current !== undefined) return this.set(revision, path, entry)
      }
      const isEdited = (this.edited.get(path) ?? 0) > order
      const mayMerge = isNamed || (this.rewritten.get(path) ?? 0) <= order
      const merged = mayMerge && isFile(current) && isFile(entry) ? merge(current, entry) : undefined
      // The user's later edit wins over this result. A deleted folder is still recreated, because the deletion did not cover later results.
      if (!isNamed && isEdited && !merged && (entry?.kind !== 'folder' || current !== undefined)) return
      if (!isNamed && this.pinned.has(path) && merged === undefined) return
      const hidesResult = current && !merged && (isAfter ? this.pinned : this.versions).has(path)
      if (hidesResult && !hasSeen(current)) this.collisions.add(path)
      if (isEdited && (current || isFile(entry)) && !merged) this.hiddenEdits.add(path)
      if (isNamed && entry?.kind !== 'folder') this.pinned.add(path)
      this.set(revision, path, entry && withKeptMode(merged ?? entry, current, layer.seen?.get(path)))
    }
    const folders = new Set(deleted.filter((path) => this.at(path)?.kind === 'folder'))
    for (const path of deleted) if (!folders.has(path)) put(path, undefined)
    if (folders.size > 0) this.removeEmpty(revision, folders)
    for (const entry of entries) put(entry.path, entry)
    if (isAfter) for (const path of spared) this.spared.add(path)
    if (this.spared.size > 0) for (const { path } of entries) this.spared.delete(path)
    const mtimeMs = entries
      .filter(isFile)
      .reduce((ms, one) => Math.max(ms, one.mtimeMs), this.earlier.get(order)?.mtimeMs ?? 0)
    if (order < this.submitted.order && revision === this.revision)
      this.earlier.set(order, { revision, mtimeMs })
  }

  /**
   * Had the commands run locally, the user would have edited a file after the earlier ones ended. So the file must be newer than their
   * results, or `make` would consider those results up to date.
   * @returns the minimum modification time of each edited path; empty if nothing changed after the revision `since`.
   */
  editTimes(since: number): Map<string, number> {
    const earlier = [...this.earlier]
    if (earlier.every(([, { revision }]) => revision <= since)) return new Map()
    const after = (at: number): number =>
      earlier.reduce((ms, [order, { mtimeMs }]) => (order < at ? Math.max(ms, mtimeMs + 1) : ms), 0)
    return new Map(Array.from(this.edited, ([path, at]) => [path, after(at)]))
  }

  set(revision: number, path: string, entry: Entry | undefined): void {
    if (path.includes('/') && this.at(parentOf(path))?.kind !== 'folder') return
    const replacesFolder = this.at(path)?.kind === 'folder' && entry?.kind !== 'folder'
    const inside = replacesFolder ? this.entries().filter((one) => one.path.startsWith(`${path}/`)) : []
    for (const one of inside) this.record({ revision, path: one.path, entry: undefined })
    this.record({ revision, path, entry })
  }

  private removeEmpty(revision: number, folders: ReadonlySet<string>): void {
    const used = ancestorFoldersOf(this.entries().flatMap(({ path }) => (folders.has(path) ? [] : path)))
    for (const path of folders) if (!used.has(path)) this.record({ revision, path, entry: undefined })
  }

  private record(change: LayeredFolder['changes'][number]): void {
    this.changes.push(change)
    if (this.versions.get(change.path)?.push(change) === undefined) this.versions.set(change.path, [change])
  }

  at(path: string, revision = this.revision): Entry | undefined {
    const change = this.versions.get(path)?.findLast((one) => one.revision <= revision)
    this.base ??= indexByPath(this.snapshot)
    return change === undefined ? this.base.get(path) : change.entry
  }

  /** @param paths limits the result to these paths and their ancestor folders. */
  entries(revision = this.revision, paths?: readonly string[]): readonly Entry[] {
    if (revision === 0 && paths === undefined) return this.snapshot
    const all = paths
      ? [...paths, ...ancestorFoldersOf(paths)]
      : [...this.snapshot.map(({ path }) => path), ...this.versions.keys()]
    return inWalkOrder([...new Set(all)].flatMap((path) => this.at(path, revision) ?? []))
  }

  changedSince(revision: number): string[] {
    const first = this.changes.findLastIndex((one) => one.revision <= revision) + 1
    return [...new Set(this.changes.slice(first).map(({ path }) => path))]
  }
}
