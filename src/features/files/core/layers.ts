/** A task's working folder: its snapshot, overlaid with the results of other commands (promise P12). Earlier revisions stay readable. */
import { includesTask, type Notice, notice, type TaskRanges } from '../../../base/index.ts'
import { isSameEntry } from './comparison.ts'
import {
  ancestorFoldersOf,
  type Entry,
  type FileEntry,
  indexByPath,
  inWalkOrder,
  isFile,
  isIgnored,
  listRewritten,
  parentOf,
} from './entry.ts'
import { findDatabaseOfJournal, isCode, tellsPrograms, WAL_SUFFIX } from './file-types.ts'
import { withKeptMode } from './modes.ts'
import { submittedAtMs } from './order.ts'
import { type InputPolicy, reconcile } from './reconcile.ts'

/** How a task relates to the other tasks submitted from the same folder: its sequence number, dependencies and the user's edits. */
interface Submitted {
  readonly task: string
  readonly order: number
  /** The tasks that this task depends on through `--after`, directly or indirectly. */
  readonly after: TaskRanges
  /** The paths that the user edited. Each has the `order` of the first submission after its last edit, and after its last non-append edit. */
  readonly edited: readonly (readonly [path: string, edited: number, rewritten: number])[]
  /** The snapshot paths that already contain results of the `--after` tasks. */
  readonly pinned: readonly string[]
  /** For each of `pinned`, when its command ended. */
  readonly pinnedAtMs?: readonly number[] | undefined
  readonly isRepeat?: boolean | undefined
}

interface Layer {
  readonly revision: number
  readonly task: string
  /** The id of the task's array, or the task's own id if it is not in an array. */
  readonly submission: string
  readonly order: number
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
  /** The task has `--delete`. */
  readonly deletes: boolean
  /** The task displaces the earlier results that it has deleted. */
  readonly displaces?: boolean | undefined
  readonly isInterrupted?: boolean | undefined
  /** The task's later results replace these. */
  readonly isProvisional?: boolean | undefined
  /** Merges two versions of a file if both only had lines appended. Otherwise returns `undefined`. */
  merge(current: FileEntry, result: FileEntry): FileEntry | undefined
  haveSameContent(current: FileEntry, result: FileEntry): boolean
  isDatabase(result: FileEntry): boolean
  /** The versions that the command started with. */
  readonly seen: ReadonlyMap<string, Entry>
  /** Whether the folder at `path` replaces the `current` one, or its absence. */
  changesFolder(path: string, current: Entry | undefined): boolean
}

export class LayeredFolder {
  /** Paths where one command's result overwrote another's, without the later command having seen the earlier result. */
  private readonly collisions = new Set<string>()
  /** Paths where the result of an `--after` task overrides an edit or a deletion that the user made later. */
  private readonly hiddenEdits = new Set<string>()
  /** Paths that an `--after` task deleted without `--delete`, and that none has written since. */
  private readonly spared = new Set<string>()
  /** Keyed by `order`: the revision of each earlier submission's newest layer, and the modification time of its newest file. */
  private readonly earlier = new Map<number, { revision: number; mtimeMs: number }>()
  private readonly snapshot: readonly Entry[]
  private readonly submitted: Submitted
  private readonly edited: ReadonlyMap<string, number>
  private readonly rewritten: ReadonlyMap<string, number>
  /** The paths that a task in `--after` or a member of this array has written last. */
  private readonly pinned: Map<string, 'after' | 'own'>
  /** For a file from a final result: when its command ended by the worker's clock, and when it was submitted, if that is known. */
  private readonly writers: Map<string, { readonly endedAtMs: number; readonly order?: number }>
  private readonly changes: { revision: number; path: string; entry: Entry | undefined }[] = []
  private readonly versions = new Map<string, LayeredFolder['changes']>()
  private readonly hasModes: boolean
  private base: ReadonlyMap<string, Entry> | undefined

  constructor(snapshot: readonly Entry[], submitted: Submitted) {
    this.snapshot = snapshot
    this.submitted = submitted
    this.hasModes = tellsPrograms(snapshot)
    this.edited = new Map(submitted.edited.map(([path, at]) => [path, at]))
    this.rewritten = new Map(submitted.edited.map(([path, , at]) => [path, at]))
    this.pinned = new Map(submitted.pinned.map((path) => [path, 'after']))
    this.writers = new Map(
      submitted.pinned.map((path, at) => [path, { endedAtMs: submitted.pinnedAtMs?.[at] ?? 0 }]),
    )
  }

  /** @returns 0 unless the path has a file from a final result. */
  readEndTime(path: string): number {
    return this.writers.get(path)?.endedAtMs ?? 0
  }

  /** The revision of the newest layer that changed anything, or 0. */
  get revision(): number {
    return this.changes.at(-1)?.revision ?? 0
  }

  /** @param hiddenEdits and `hasFile` are for a snapshot that these layers have not been put on. */
  listNotices(
    hiddenEdits = [...this.hiddenEdits],
    hasFile = (path: string) => isFile(this.at(path)),
  ): Notice[] {
    const spared = [...this.spared].filter(hasFile)
    return [
      ...notice('files.input_collision', { paths: [...this.collisions] }),
      ...notice('files.after_wins', { difference: 'and not as they are in the folder', paths: hiddenEdits }),
      ...notice('files.after_wins', { difference: 'except that a deletion needs --delete', paths: spared }),
    ]
  }

  /** How a result relates to this task. `undefined` if the task does not get it. */
  sourceOf({
    task,
    submission,
    order,
  }: Pick<Layer, 'task' | 'submission' | 'order'>): InputPolicy['source'] | undefined {
    const { submitted } = this
    if (includesTask(submitted.after, task)) return 'after'
    if (submission === submitted.task) return 'own'
    if (submitted.isRepeat) return undefined
    if (order < submitted.order) return 'earlier'
    return order > submitted.order ? 'later' : undefined
  }

  /** Layers must be added in the order in which their commands ended. */
  add(layer: Layer): void {
    const { revision, order, entries, deleted } = layer
    const source = this.sourceOf(layer)
    if (source === undefined) return
    const files = new Set(entries.filter(isFile).map(({ path }) => path))
    const isRewritten = listRewritten(layer.displaces ? entries : [])
    const [taken, emptied] = [new Set<string>(), new Set<string>()]
    const put = (path: string, entry: Entry | undefined): void => {
      const [of, isFolder] = [findDatabaseOfJournal(path) ?? '', this.at(path)?.kind === 'folder']
      const database = taken.has(of) ? 'replaced' : files.has(of) ? 'kept' : undefined
      const version = this.judge(layer, source, path, entry, database, isRewritten(path, isFolder))
      if (version === 'skip') return
      if (entry === undefined && isFolder) emptied.add(path)
      else this.set(revision, path, version)
      if (isFile(entry)) taken.add(path)
      if (isFile(entry) && !layer.isInterrupted && !layer.isProvisional)
        this.writers.set(path, { endedAtMs: entry.ctimeMs, order })
      else this.writers.delete(path)
    }
    const { journals = [], others = [] } = Object.groupBy(deleted, (path) =>
      files.has(findDatabaseOfJournal(path) ?? '') && this.at(path)?.kind !== 'folder'
        ? 'journals'
        : 'others',
    )
    for (const path of others) put(path, undefined)
    if (emptied.size > 0) this.removeEmpty(revision, emptied)
    for (const entry of entries) put(entry.path, entry)
    for (const path of journals) put(path, undefined)
    if (this.spared.size > 0) for (const { path } of entries) this.spared.delete(path)
    const mtimeMs = entries
      .filter(isFile)
      .reduce((ms, one) => Math.max(ms, one.mtimeMs), this.earlier.get(order)?.mtimeMs ?? 0)
    if (order < this.submitted.order && revision === this.revision)
      this.earlier.set(order, { revision, mtimeMs })
  }

  /** @returns the new version of the path. */
  private judge(
    layer: Layer,
    source: InputPolicy['source'],
    path: string,
    entry: Entry | undefined,
    database: 'replaced' | 'kept' | undefined,
    isInRewrittenFolder: boolean,
  ): Entry | undefined | 'skip' {
    const [current, seen] = [this.at(path), layer.seen.get(path)]
    const isSince = (edits: ReadonlyMap<string, number>): boolean => (edits.get(path) ?? 0) > layer.order
    let merged: FileEntry | undefined
    const { action, notices } = reconcile(
      {
        base: seen?.kind,
        local: current?.kind,
        result: entry?.kind,
        database,
        isLocalAsBase: () => isSameEntry(current, seen),
        relation: () =>
          isFile(current) && isFile(entry) && layer.haveSameContent(current, entry) ? 'same' : 'other',
        merge: () => {
          merged = isFile(current) && isFile(entry) ? layer.merge(current, entry) : undefined
          return merged && { addsLines: merged !== entry, dropsLines: false }
        },
        isDatabase: () => isFile(entry) && layer.isDatabase(entry),
        hasUnseenJournal: () => {
          const journal = this.at(path + WAL_SUFFIX)
          return isFile(journal) && journal.size > 0 && !isSameEntry(journal, layer.seen.get(journal.path))
        },
      },
      {
        target: 'input',
        source,
        deletes: layer.deletes,
        isInterrupted: layer.isInterrupted === true,
        outdatedBy: isFile(entry) && isFile(current) ? this.findNewerWriter(entry) : undefined,
        isInRewrittenFolder,
        isIgnored: isIgnored(seen) && isSameEntry(current, seen),
        isResult: isFile(current) ? current.isResult === true : this.versions.has(path),
        holder: this.pinned.get(path) ?? (this.versions.has(path) ? 'other' : 'submission'),
        edit: isSince(this.rewritten) ? 'rewritten' : isSince(this.edited) ? 'appended' : undefined,
        isSubmittedCode: source === 'later' && isCode(this.at(path, 0), this.hasModes),
        changesFolder: () => layer.changesFolder(path, current),
      },
    )
    if (source === 'after' && notices.includes('stayed') && !layer.deletes) this.spared.add(path)
    // The download of an array reports the files that several of its members have written.
    const isAmongMembers = source === 'own' && this.pinned.get(path) === 'own'
    if (notices.includes('collision') && !isAmongMembers) this.collisions.add(path)
    if (action === 'skip') return action
    if (notices.includes('hiddenEdit')) this.hiddenEdits.add(path)
    if ((source === 'after' || source === 'own') && (entry ?? current)?.kind !== 'folder')
      this.pinned.set(path, source)
    return entry && withKeptMode(merged ?? entry, current, seen)
  }

  private findNewerWriter({ path, ctimeMs }: FileEntry): InputPolicy['outdatedBy'] {
    const { endedAtMs = 0, order } = this.writers.get(path) ?? {}
    if (ctimeMs >= endedAtMs) return undefined
    return order !== undefined && submittedAtMs(order) <= ctimeMs ? 'rival' : 'successor'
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
