import { existsSync, lstatSync, statSync, writeFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import {
  CodedError,
  formatFirstFew,
  formatSize,
  isAtOrBelow,
  isOutsideEntry,
  LIMITS,
  type Notice,
  notice,
  PROJECT_TOOLS,
  toUserPath,
  toWarnings,
  tryOrUndefined,
} from '../../../../base/index.ts'
import { listBuildFolders } from '../../../../os/index.ts'
import {
  type Entry,
  encodeManifest,
  type FileEntry,
  haveSameStamps,
  indexByPath,
  inWalkOrder,
  isCode,
  isDoubted,
  isFile,
  isIgnored,
  isOptional,
  isSameEntry,
  LayeredFolder,
  markDoubted,
  markIgnored,
  maySameVersion,
  nextOrder,
  OutsideList,
  pathsOf,
  pickSmallestWithinBudget,
  placeAtHome,
  retryOrder,
  submittedAtMs,
} from '../../core/index.ts'
import { readNonEmptyText, readTopMode, statIfExists } from '../disk.ts'
import { readFolderTimes } from '../folder-times.ts'
import { compareFileContents, mergeFiles, type SentEntry } from '../placing/versions.ts'
import { isInputOfLaterTasks } from '../result.ts'
import { EarlierResults } from '../scan/earlier-results.ts'
import type { LeftOutPath } from '../scan/excluded-paths.ts'
import { listGitBlobs } from '../scan/git-blobs.ts'
import { readGitView } from '../scan/git-view.ts'
import { readHeadRepositories } from '../scan/head-repository.ts'
import { readLinkedRepository } from '../scan/linked-repository.ts'
import { usesMtimeBasedBuilds } from '../scan/mtime-builds.ts'
import { NamedInputs } from '../scan/named-inputs.ts'
import { addOutsideEntries, admitOutsidePaths } from '../scan/outside-scan.ts'
import {
  findPrivatePaths,
  listInheritedPrivatePaths,
  type NamedInput,
  updateNamedInputs,
} from '../scan/private-paths.ts'
import { scanFolder } from '../scan/scan.ts'
import { hashedName } from '../transfer/blocks.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { sizeOf } from '../walk.ts'
import { digestCode } from './code-digest.ts'
import { listChangedInputs, requireSubmission } from './input-differences.ts'
import { describeOutside, findUploadWith, listLastSeen } from './outside-snapshots.ts'
import {
  isEqualToResult,
  isUneditedResult,
  localStampsOf,
  type PlacedResultsByPath,
} from './placed-results.ts'
import type {
  FolderScan,
  NewSnapshot,
  RepeatedInputs,
  ScanRequest,
  ScanSummary,
  SnapshotTarget,
} from './snapshot-request.ts'
import type { FolderSnapshotStore, Snapshot } from './store.ts'
import { buildResultLayer, requireUndamaged } from './task-folder.ts'

/** Characters that suggest a decomposed (NFD) name: combining marks, including Japanese ones, and Korean jamo. */
const DECOMPOSED = /\p{M}|[\u1160-\u11ff]/u
/** Files whose changes are not reported as edits, because notebooks, editors and loggers write them constantly. */
const NO_INPUT = /(\.(ipynb|log|out|sw[op])|~)$|(^|\/)\.git\//
const EDITS_NAMED_MAX = 3

type EditsQuery = { readonly task: string; readonly untilUnixMs: number }
type OpenTasks = Snapshot['snapshot']['open']
type GitAnswer = Awaited<ReturnType<typeof readGitView>>

export class Snapshots {
  private readonly store: FolderSnapshotStore

  constructor(store: FolderSnapshotStore) {
    this.store = store
  }

  /** Gives a task its snapshot. @param known git information to use for a folder that has no repository. */
  async assign(request: ScanRequest, known?: GitAnswer): Promise<ScanSummary> {
    const { store } = this
    const { kind, task, folder } = request
    if (kind === 'pool') return summarize(store.renew(request.snapshot), request)
    if (kind !== 'rescan' && store.has(task)) return this.summarizeWithCode(store.snapshotOf(task), request)
    if (store.isKept(folder)) return this.reuseLatestUpload(request)
    return kind === 'repeat' ? this.repeat(request) : this.scan(request, known)
  }

  /** A keeper cannot scan the owner's folder. The task is ordered between the latest upload and the next. */
  private reuseLatestUpload(request: NewSnapshot): ScanSummary {
    const last = findUploadWith(this.store, request, request.outside?.paths ?? [])
    return this.keep(request, {
      ...last,
      ...(request.retryOf && { about: withPrivatePaths(last.about, request.alsoIfThere ?? [], request) }),
      snapshot: { ...last.snapshot, order: this.orderAfter(last) },
    })
  }

  private async scan(request: FolderScan, known: GitAnswer | undefined): Promise<ScanSummary> {
    const { store } = this
    const { task, folder, also, alsoIfThere, after = [] } = request
    const { home, paths = [] } = request.outside ?? {}
    const outside = admitOutsidePaths(paths, { home, folder, dataDir: store.root })
    const { view, state } = known ?? (await readGitView(folder))
    return await store.turns.run(folder, async () => {
      const scratch = [PROJECT_TOOLS.scratchFolder].filter((path) => existsSync(join(folder, path, '..')))
      const keep = [...new Set([...(request.keep ?? []), ...this.listOwnBuilds(request), ...scratch])]
      const named = new NamedInputs(
        folder,
        request.named?.filter((path) => !keep.some((one) => isAtOrBelow(one, path))),
      )
      const placed = store.refreshPlaced(folder)
      const previous = store.newest.find(hashedName(folder)) as Snapshot | undefined
      // Between tasks, a new ignored file is often made from a result and meant for the next one, as by `cp last.pt best.pt`.
      const sinceUnixMs = previous && placed.size > 0 ? submittedAtMs(previous.snapshot.order) : undefined
      const results = new EarlierResults(placed, after, request.serverData)
      const inside = scanFolder(folder, also, { alsoIfThere, named, keep, results, sinceUnixMs, git: view })
      inside.entries = markIgnored(inside.entries, new Set(this.listPlannedPaths(request, named)))
      const found = addOutsideEntries(inside, outside, { keep, placed })
      // A command goes on from the newest version of a file, also if that could not have its name yet.
      const deferred = store.deferred.of(folder)
      let entries = markDoubted(found.entries.map((entry) => deferred.get(entry.path)?.entry ?? entry))
      for (const link of found.linkedRepositories)
        entries = inWalkOrder([
          ...entries,
          ...(await readLinkedRepository(folder, link, request.isDryRun ? undefined : store)),
        ])
      if (!request.isDryRun) await this.storeLinkedFiles(folder, found.linkedFiles, entries)
      if (request.head) {
        const links = request.isDryRun ? [] : found.unsentRepositories
        entries = inWalkOrder([
          ...entries,
          ...(await readHeadRepositories(store, { folder, view, entries }, links)),
        ])
        found.leftOut = found.leftOut.filter(({ path }) => path !== '.git')
      }
      using _held = store.hold(entries)
      const open = this.filterOpenTasks(previous?.snapshot.open ?? [], request)
      const inherited = request.retryOf
        ? listInheritedPrivatePaths(
            store.submissions.find(request.retryOf)?.about.privatePaths,
            alsoIfThere ?? [],
            request,
          )
        : (request.found ?? [])
      const namedInputs = updateNamedInputs(
        folder,
        previous?.snapshot.namedInputs ?? [],
        [...named.used, ...inherited].map((path): NamedInput => [path, task]),
      )
      const privateInside = findPrivatePaths({
        ...found,
        folder,
        entries: entries.filter(({ path }) => !isOutsideEntry(path)),
        words: request.named ?? [],
        named: namedInputs,
        tasks: [task, ...open.map(([id]) => id)],
        isAsked: (path) =>
          [...also, ...(alsoIfThere ?? [])].some(
            (one) => !inherited.includes(one) && isAtOrBelow(path, relative(folder, resolve(folder, one))),
          ),
      })
      const privatePaths = [...outside, ...privateInside].slice(0, LIMITS.namedPathsMax)
      if (request.isDryRun)
        return {
          ...summarize({ entries, about: { privatePaths } }, request),
          uploaded: listUploads(entries, new OutsideList(outside)),
          leftOut: found.leftOut,
        }
      const tree = await this.take(
        { ...request, keep, alsoIfThere: [...(alsoIfThere ?? []), ...named.used] },
        previous,
        entries,
        placed,
        state,
        { open, namedInputs, privatePaths, outside },
      )
      const isNew = this.recordLeftOut(folder, found, [
        ...mark('used', named.used),
        ...mark('large', named.tooLarge),
      ])
      const listNew = (kind: string, paths: ReadonlySet<string>): string[] =>
        [...paths].filter((path) => mark(kind, [path]).every(isNew))
      const notices = [
        ...notice('files.named_inputs', { paths: listNew('used', named.used) }),
        ...notice('files.not_uploaded', {
          cause: `, because git ignores them and they are larger than ${formatSize(LIMITS.namedInputBytesMax)}`,
          paths: listNew('large', named.tooLarge),
          advice: '`--with PATH` uploads one, and `--dataset PATH` keeps one copy on each worker',
        }),
        ...this.compareCode(request.retryOf, tree),
        ...notice('files.not_uploaded', {
          cause: ', because git ignores them, although they were made or changed here since the last task',
          paths: found.newlyIgnored.filter(
            (path) => !PROJECT_TOOLS.envFiles.test(path) && (isNew(path) || placed.has(path)),
          ),
          advice: '`--with PATH` uploads one',
        }),
      ]
      // Without its `.env`, a program silently uses its defaults, so that is named until the project has decided.
      const leftOut = found.leftOut.map((one) =>
        mayBeInput(one) &&
        (PROJECT_TOOLS.envFiles.test(one.path) ||
          (isNew(one.path) && !found.newlyIgnored.some((path) => one.path.endsWith(path))))
          ? { ...one, isNew: true }
          : one,
      )
      return {
        ...this.keep(request, tree, notices),
        leftOut,
        ...(named.used.size > 0 && { named: [...named.used] }),
      }
    })
  }

  /** At the level `git` there are none. A retry has no level, and takes those of its task. */
  private listPlannedPaths({ folder, retryOf, found }: FolderScan, named: NamedInputs): string[] {
    if (retryOf) return pathsOf(this.store.submissions.find(retryOf)?.readEntries().filter(isIgnored) ?? [])
    // A file behind a link is not the project's.
    const own = found?.filter((path) => !statIfExists(join(folder, path))?.isSymbolicLink())
    return own ? [...own, ...named.files] : []
  }

  /** A later read would take the link for a change, so these files are stored at once, whatever their size. */
  private async storeLinkedFiles(folder: string, paths: readonly string[], entries: Entry[]): Promise<void> {
    const { store } = this
    for (const path of paths) {
      const [at, from] = [entries.findIndex((one) => one.path === path), `${folder}/${path}`]
      const entry = entries[at]
      if (!isFile(entry) || (!entry.isFresh && store.content.isTrusted(entry))) continue
      store.reserve(entry.size)
      entries[at] =
        (await store.content.copy(entry, from, () => haveSameStamps(statSync(from), entry))) ?? entry
    }
  }

  /** Gives a task the inputs of an earlier one. @throws CodedError `files.inputs_unknown`, `files.inputs_gone` */
  private repeat(request: RepeatedInputs): ScanSummary {
    const { store } = this
    const earlier = request.sameCodeAs
    const { folder, about, after, also, outside, readEntries } = requireSubmission(store, earlier)
    const isGone = (entry: Entry): boolean => isFile(entry) && !store.locate(folder, entry)
    const { gone = [], entries = [] } = Object.groupBy(readEntries(), (entry) =>
      isGone(entry) ? 'gone' : 'entries',
    )
    const needed = gone.filter((entry) => !isOptional(entry))
    if (needed.length > 0)
      throw new CodedError('files.inputs_gone', { taskId: earlier, paths: formatFirstFew(pathsOf(needed)) })
    const snapshot: Snapshot['snapshot'] = {
      order: nextOrder(Date.now(), store.newest.find(hashedName(folder))?.snapshot?.order),
      since: store.log.newest(folder)?.revision ?? 0,
      downloaded: store.log.newest(folder, 'relayed')?.id,
      isRepeat: true,
      also,
      ...describeOutside(outside),
      ...{ live: [], edited: [], after: [], pinned: [], open: [] },
    }
    const blobs =
      request.serverCommits &&
      entries.filter(isFile).map(({ path, size }) => ({ path, size, is: 'earlier' as const }))
    const tree = {
      folder,
      entries,
      about: { ...withPrivatePaths(about, also ?? [], request), blobs },
      snapshot,
      deleted: [],
      manifest: encodeManifest(entries),
    }
    const files = gone[0] && `earlier results that are no longer stored (${formatFirstFew(pathsOf(gone))})`
    const lacking = notice('files.results_missing', {
      reader: 'this task',
      files,
      advice: 'the first one may have read them',
    })
    return this.keep({ ...request, after: after as [number, number][] }, tree, lacking)
  }

  private compareCode(task: string | undefined, now: Snapshot): Notice[] {
    const before = task === undefined ? undefined : this.store.submissions.find(task)
    if (before === undefined) return []
    const [one, other] = [before.readEntries(), now.entries].map((all) =>
      all.filter((entry) => isCode(entry)),
    ) as [Entry[], Entry[]]
    const changed = listChangedInputs(this.store, { ...before, entries: one }, { ...now, entries: other })
    // A result that the user has renamed is an edit, so it must have the path that its download gave it.
    const isResult = (entry: Entry | undefined): boolean =>
      isFile(entry) &&
      (entry.isResult === true ||
        this.store.made.list(entry).some(({ path }) => path === placeAtHome(now.folder, entry.path)))
    const edits = changed.filter((input) => !isResult(input.after ?? input.before))
    return notice('task.code_changed', { task, paths: edits.map(({ path }) => path) })
  }

  /** @returns whether no earlier scan of the folder has left a path out. A repository is news only once on a machine. */
  private recordLeftOut(
    folder: string,
    { leftOut, newlyIgnored }: ReturnType<typeof scanFolder>,
    marks: readonly string[],
  ): (path: string) => boolean {
    const record = (place: string, paths: readonly string[]): string[] => {
      const file = join(place, 'left-out')
      const before = readNonEmptyText(file)?.split('\0') ?? []
      const all = [...new Set([...before, ...paths])]
      if (all.length > before.length) writeFileSync(file, all.slice(-LIMITS.leftOutScansTotalMax).join('\0'))
      return before
    }
    // A task without that `--keep` or `--dataset` has not been told yet.
    const named = leftOut.filter(({ by }) => by !== '--keep')
    const paths = [...named.map(({ path }) => path), ...newlyIgnored, ...marks]
    const known = new Set([
      ...record(this.store.newest.folderOf(hashedName(folder)), paths),
      ...record(this.store.root, paths.includes('.git') ? ['.git'] : []),
    ])
    // An ignored folder with results in it is listed by its other entries.
    return (path) => !path.split('/').some((_, at, names) => known.has(names.slice(0, at + 1).join('/')))
  }

  /** A build folder that was configured here has the paths and compilers of this machine, so each machine keeps its own. */
  private listOwnBuilds({ folder, also, alsoIfThere = [] }: FolderScan): string[] {
    return listBuildFolders(folder).flatMap(({ path, cache }) => {
      const result = this.store.placed.of(folder, [cache]).get(cache)
      const isAsked = [...also, ...alsoIfThere].includes(path)
      return isAsked || (result && isUneditedResult(result, statIfExists(placeAtHome(folder, cache))))
        ? []
        : path
    })
  }

  private orderAfter({ folder, snapshot: { order, since } }: Snapshot): number {
    const next = retryOrder(
      order,
      this.store.log.since(folder, since).map((one) => one.order),
    )
    if (next === undefined) throw new CodedError('files.too_many_retries', {})
    return next
  }

  /** Lists a few files that the user changed since a snapshot: the latest edited or deleted ones, and the first new one. */
  async listEdits({ task, untilUnixMs }: EditsQuery): Promise<string[]> {
    const { store } = this
    const { folder, entries, about, snapshot } = store.renew(task)
    const { view } = await readGitView(folder)
    return await store.turns.run(folder, async () => {
      const placed = store.refreshPlaced(folder)
      const options = {
        alsoIfThere: snapshot.also,
        keep: about?.keep ?? [],
        results: new EarlierResults(placed, []),
        git: view,
      }
      const found = addOutsideEntries(scanFolder(folder, [], options), snapshot.outside, {
        ...options,
        placed,
      })
      const before = indexByPath(entries)
      const deferred = store.deferred.of(folder)
      const edits = this.listDifferences(folder, before, markDoubted(found.entries))
        .flatMap((path) => {
          const [result, now] = [placed.get(path), statIfExists(placeAtHome(folder, path))]
          return NO_INPUT.test(path) || deferred.has(path) || (result && isUneditedResult(result, now))
            ? []
            : { path, atMs: now?.ctimeMs ?? 0 }
        })
        .filter(({ atMs }) => atMs <= untilUnixMs)
        .sort((one, other) => one.atMs - other.atMs)
        .map(({ path }) => path)
      return [
        ...edits.filter((path) => before.has(path)).slice(-EDITS_NAMED_MAX),
        ...edits.filter((path) => !before.has(path)).slice(0, 1),
      ]
    })
  }

  private async take(
    request: FolderScan,
    last: Snapshot | undefined,
    entries: Entry[],
    placed: PlacedResultsByPath,
    state: GitAnswer['state'],
    {
      open,
      namedInputs,
      privatePaths,
      outside,
    }: { open: OpenTasks; namedInputs: NamedInput[]; privatePaths: string[]; outside: string[] },
  ): Promise<Snapshot> {
    const { store } = this
    const { task, folder, keep = [], also, alsoIfThere = [] } = request
    const marker = join(store.newest.folderOf(hashedName(folder)), 'stored')
    const scanned = encodeManifest(entries)
    const isSame = last !== undefined && Buffer.compare(last.manifest, scanned) === 0
    const order = nextOrder(Date.now(), last?.snapshot.order)
    const isResult = (path: string, result = placed.get(path)): boolean =>
      result !== undefined &&
      isUneditedResult(
        result,
        tryOrUndefined(() => statIfExists(placeAtHome(folder, path))),
      )
    const gone = [...placed.keys()].filter((path) => !isResult(path))
    // Keep an edit only while a task submitted before it may still deliver results, since only those can conflict with it.
    const edits = last?.snapshot.edited.filter(([, at]) => at > (open[0]?.[1] ?? order)) ?? []
    const edited = new Map(edits.map((edit) => [edit[0], edit]))
    const before =
      open.length === 0 || isSame
        ? undefined
        : indexByPath([...listLastSeen(store, last, open, outside), ...(last?.entries ?? [])])
    const deferred = store.deferred.of(folder)
    const differing = before === undefined ? [] : this.listDifferences(folder, before, entries)
    for (const path of new Set([...differing, ...gone.filter((one) => placed.get(one)?.isNew)])) {
      if (isResult(path) || deferred.has(path)) continue
      const isAppended = this.hasGrown(folder, before?.get(path), localStampsOf(placed.get(path))?.size)
      edited.set(path, [path, order, isAppended ? (edited.get(path)?.[2] ?? 0) : order])
    }
    const stored = existsSync(marker) && store.isNewestTrusted(folder) ? last : undefined
    const isStored = isSame && stored?.snapshot.live.length === 0
    const live = isStored ? [] : await this.storeContent(request, entries, stored)
    const snapshot: Snapshot['snapshot'] = {
      order,
      live,
      edited: [...edited.values()],
      after: [],
      pinned: [],
      also: [...also, ...alsoIfThere],
      ...describeOutside(outside),
      open: [...open, [task, order]],
      ...(namedInputs.length > 0 && { namedInputs }),
      ...((last?.snapshot.backdated ||
        usesMtimeBasedBuilds(folder, entries, submittedAtMs(last?.snapshot.order ?? 0))) && {
        backdated: [...placed].flatMap(([path, result]): [string, number][] => {
          const ms = localStampsOf(result)?.mtimeMs ?? Number.POSITIVE_INFINITY
          return ms < (result.origin?.mtimeMs ?? 0) - 1 && isResult(path) && !deferred.has(path)
            ? [[path, ms]]
            : []
        }),
      }),
      since: store.log.newest(folder)?.revision ?? 0,
      downloaded: store.log.newest(folder, 'relayed')?.id,
    }
    const listed = new OutsideList(outside)
    const folders = entries.flatMap(({ kind, path }) =>
      kind === 'folder' && listed.covers(path) ? path : [],
    )
    const [git, { serverCommits }] = [await state, request]
    const about = {
      keep: [...keep],
      git,
      privatePaths,
      ...(git &&
        serverCommits && {
          blobs: await listGitBlobs(folder, entries, serverCommits, (one) => store.content.find(one)),
        }),
      folderTimes: readFolderTimes(folder, ['', ...folders], placeAtHome),
      topMode: readTopMode(folder),
    }
    const tree = store.keepNewest(
      { folder, entries, about, snapshot, deleted: [] },
      isStored ? scanned : undefined,
    )
    writeFileSync(marker, '')
    if (entries.length > 0) store.mounts.record(folder)
    const isEqual = (path: string): boolean =>
      isEqualToResult(
        placed.get(path),
        tryOrUndefined(() => statIfExists(placeAtHome(folder, path))),
      )
    store.placed.settle(
      folder,
      gone.filter((path) => !isEqual(path)),
    )
    return { ...tree, snapshot }
  }

  /** The snapshots of arrays, pools and kept tasks outlast their results by a day, so a snapshot alone does not show that its task is open. */
  private filterOpenTasks(open: OpenTasks, { task, awaited }: FolderScan): OpenTasks {
    const listed = new Set(awaited?.tasks)
    // A task that has ended after the list was made may be too new to be in it.
    const isOver = (id: string): boolean =>
      awaited !== undefined && !listed.has(id) && this.store.hasEndedBefore(id, awaited.atUnixMs)
    return open.filter(([id]) => id !== task && this.store.has(id) && !isOver(id))
  }

  /** Whether the user has only appended to a text file. @param resultBytes the file's size after the last result was placed. */
  private hasGrown(folder: string, old: Entry | undefined, resultBytes = 0): boolean {
    const stored = isFile(old) && old.size <= LIMITS.mergedTextBytesMax && this.store.content.find(old)
    const here = placeAtHome(folder, old?.path ?? '')
    const continues = (place: string): boolean =>
      lstatSync(here).size > resultBytes && compareFileContents(place, here) === 'beginning_of_result'
    return !!stored && tryOrUndefined(() => continues(stored)) === true
  }

  /** Copies files into the content store, and updates the entries of just-modified files to what was read. @returns the paths not stored. */
  private async storeContent(
    { folder, startsAtOnce }: FolderScan,
    entries: Entry[],
    last: Snapshot | undefined,
  ): Promise<string[]> {
    const { store } = this
    const known = indexByPath(last?.entries ?? [])
    for (const path of last?.snapshot.live ?? []) known.delete(path)
    const isStored = (entry: FileEntry, old = known.get(entry.path)): boolean =>
      (isFile(old) && !old.isOptional && haveSameStamps(old, entry)) ||
      (store.content.find(entry) !== undefined && typeof store.locate(folder, entry) === 'string')
    const files = entries.filter(isFile).filter((entry) => !entry.isOptional)
    const missing = new Set(files.filter((entry) => entry.isFresh || !isStored(entry)))
    const small = pickSmallestWithinBudget(
      files.filter(({ size }) => size <= LIMITS.folderSnapshotFileBytesMax),
      LIMITS.folderSnapshotBytesMax,
    )
    const wanted = [
      ...pickSmallestWithinBudget(
        [...missing].filter((one) => !startsAtOnce || one.isFresh || small.has(one)),
        LIMITS.storedAtOnceBytesMax,
      ),
    ]
    const copied = pickSmallestWithinBudget(wanted, store.reserve(sizeOf(wanted).bytes))
    const live: string[] = []
    let mayClone = true
    for (const [at, entry] of entries.entries()) {
      if (!isFile(entry) || !missing.has(entry)) continue
      const from = placeAtHome(folder, entry.path)
      const isUnchanged = (): boolean =>
        haveSameStamps(lstatSync(from), entry) || typeof store.locate(folder, entry) === 'object'
      const stored: FileEntry | undefined =
        copied.has(entry) || mayClone
          ? await store.content.copy(entry, from, isUnchanged, !copied.has(entry))
          : undefined
      mayClone &&= stored !== undefined
      if (stored === undefined) live.push(entry.path)
      else entries[at] = stored
    }
    return live
  }

  /** Saves a task's snapshot. The downloaded results of its `--after` tasks override any later local changes to those files. */
  private keep(request: NewSnapshot, tree: Snapshot, ofScan: readonly Notice[] = []): ScanSummary {
    const { store } = this
    const { task, folder, followsEdits, delivered = [] } = request
    const snapshot = {
      ...tree.snapshot,
      after: (request.after ?? []).map((range) => [...range]),
      pinned: [],
      pinnedAtMs: [],
      open: [],
    }
    const results = followsEdits ? [] : store.log.ofTasks(folder, snapshot.after)
    const named = new LayeredFolder([], { ...snapshot, task })
    const whole = new LayeredFolder(tree.entries, { ...snapshot, task })
    const seen = new Map<string, SentEntry | undefined>()
    for (const result of results.filter(
      (one) => isInputOfLaterTasks(one) && one.revision <= snapshot.since,
    )) {
      requireUndamaged(result)
      const layer = buildResultLayer(store, result, tree)
      named.add(layer)
      for (const { path } of layer.entries) seen.set(path, layer.seen.get(path))
    }
    const pinned = named.changedSince(0)
    const differing = pinned.filter((path) => {
      const [entry, here] = [named.at(path), whole.at(path)]
      if (isSameEntry(entry, here) || this.contains(here, entry, seen.get(path))) return false
      if (isFile(entry) && !store.locate(folder, entry)) throw new CodedError('files.result_gone', { path })
      whole.set(1, path, entry)
      // An ignored file that differs from the result is in the folder, but not in the scan.
      return here !== undefined || (isFile(entry) && existsSync(this.store.placeOf(folder, path)))
    })
    const isDeletedHere = (path: string): boolean =>
      isFile(named.at(path)) &&
      whole.at(path, 0) === undefined &&
      !existsSync(this.store.placeOf(folder, path))
    const pinnedAtMs = pinned.map((path) => named.readEndTime(path))
    const own = { ...tree, entries: whole.entries(), snapshot: { ...snapshot, pinned, pinnedAtMs } }
    const kept = store.keepSnapshot(task, own, whole.revision === 0 ? tree.manifest : undefined)
    const { submission } = request
    if (submission) store.submissions.add(task, submission.members, submission.request, kept)
    const unlisted = followsEdits
      ? []
      : delivered.filter((id) => !results.some((one) => id === one.task || id === one.submission))
    const hidden = new Set([...differing, ...(store.isKept(folder) ? [] : pinned.filter(isDeletedHere))])
    return this.summarizeWithCode(kept, request, [
      ...named.listNotices([...hidden], (path) => isFile(whole.at(path))),
      ...ofScan,
      ...notice('files.follows_edits', {
        version: 'the folder as it is',
        cause: unlisted[0] && `this machine has no list of the results of ${formatFirstFew(unlisted)}`,
      }),
    ])
  }

  private summarizeWithCode(
    tree: StoredFileTree,
    request: NewSnapshot,
    notices?: readonly Notice[],
  ): ScanSummary {
    // The user of `run` waits for the scan, so a single task goes without a digest.
    const code = request.syncsLater && !request.submission?.members ? undefined : digestCode(this.store, tree)
    return { ...summarize(tree, request, notices), ...(code && { code }) }
  }

  /** Whether the local version equals the result, or contains all lines that the result appended. */
  private contains(here: Entry | undefined, result: Entry | undefined, seen: SentEntry | undefined): boolean {
    if (!isFile(here) || !isFile(result)) return false
    const [own, other] = [this.store.content.find(here), this.store.content.find(result)]
    if (own === undefined || other === undefined) return false
    return (
      compareFileContents(own, other) === 'same' || mergeFiles(own, other, seen, true)?.length === here.size
    )
  }

  /** Lists the files and links that changed between two scans. A path that still exists but is excluded from the new scan is not listed. */
  private listDifferences(
    folder: string,
    before: ReadonlyMap<string, Entry>,
    now: readonly Entry[],
  ): string[] {
    const old = new Map(before)
    const isChanged = (entry: Entry, last = old.get(entry.path)): boolean => {
      const isSame = isSameEntry(last, entry)
      if (!isFile(last) || !isFile(entry) || !maySameVersion(last, entry)) return !isSame
      // A time may have shifted with its zone, or be too coarse to show an edit.
      const stored = isSame && !isDoubted(entry) ? undefined : this.store.content.find(last)
      const relation =
        stored && tryOrUndefined(() => compareFileContents(stored, placeAtHome(folder, entry.path)))
      return relation ? relation !== 'same' : !isSame
    }
    const changed = now.filter((entry) => entry.kind !== 'folder' && isChanged(entry))
    for (const { path } of now) old.delete(path)
    const gone = [...old.values()].filter(
      ({ kind, path }) => kind !== 'folder' && !existsSync(this.store.placeOf(folder, path)),
    )
    return pathsOf([...changed, ...gone])
  }
}

/** Names a path among the left-out ones, for another notice that is given once. */
const mark = (kind: string, paths: Iterable<string>): string[] =>
  Array.from(paths, (path) => `${kind}:${hashedName(path)}`)

/** No command misses a cache, a conflict copy or the result of an earlier one. */
const mayBeInput = ({ path, because, by, madeOn }: LeftOutPath): boolean =>
  because === 'ignored'
    ? by?.endsWith('.populiignore') === false && !madeOn && !PROJECT_TOOLS.neverInputs.test(path)
    : because !== 'machine' || path === '.git'

function listUploads(entries: readonly Entry[], outside: OutsideList): ScanSummary['uploaded'] {
  const files = entries.filter((entry) => entry.kind !== 'folder' && !isOptional(entry))
  const isLong = files.length > LIMITS.dryRunPathsMax
  const topOf = (path: string, root = outside.findRoot(path)): string =>
    isOutsideEntry(path)
      ? root === undefined || root === path
        ? path
        : `${root}/`
      : path.replace(/\/.*/s, '/')
  const groups = Map.groupBy(files, ({ path }) => toUserPath(isLong ? topOf(path) : path))
  return Array.from(groups, ([path, all]) => ({ path, ...sizeOf(all) }))
}

const withPrivatePaths = (
  about: StoredFileTree['about'],
  asked: readonly string[],
  request: NewSnapshot,
): NonNullable<StoredFileTree['about']> => ({
  ...about,
  privatePaths: about?.privatePaths ?? listInheritedPrivatePaths(undefined, asked, { ...request, also: [] }),
})

function summarize(
  { entries, about, snapshot }: Pick<StoredFileTree, 'entries' | 'about' | 'snapshot'>,
  { start, checkpoint }: SnapshotTarget,
  notices: readonly Notice[] = [],
): ScanSummary {
  const live = new Set(snapshot?.live)
  const decomposed = entries.filter(({ path }) => DECOMPOSED.test(path) && path !== path.normalize('NFC'))
  const envFiles = pathsOf(entries.filter((one) => isFile(one) && PROJECT_TOOLS.envFiles.test(one.path)))
  const privatePaths = [...envFiles.map(toUserPath), ...(about?.privatePaths ?? [])].slice(
    0,
    LIMITS.namedPathsMax,
  )
  const hasCheckpoints = entries.some((one) => isFile(one) && checkpoint && isAtOrBelow(one.path, checkpoint))
  return {
    ...sizeOf(entries.filter((entry) => !isOptional(entry))),
    leftOut: [],
    ...(about?.git && { git: about.git }),
    ...(snapshot?.after.length && { after: snapshot.after as [number, number][] }),
    ...toWarnings([...notices, ...notice('files.decomposed', { paths: decomposed.map(({ path }) => path) })]),
    ...(live.size > 0 && { unsaved: sizeOf(entries.filter(({ path }) => live.has(path))) }),
    ...(hasCheckpoints && { hasCheckpoints }),
    ...(privatePaths.length > 0 && { privatePaths }),
    ...(start !== undefined && { hasStart: entries.some(({ path }) => path === start) }),
  }
}
