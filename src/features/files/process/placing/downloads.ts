/** Downloads the results of commands into the user's folders. */

import { randomUUID } from 'node:crypto'
import { constants, existsSync, lstatSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { CodedError, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { syncPathSync } from '../../../../os/index.ts'
import {
  areNested,
  decodeManifest,
  type Entry,
  encodeManifest,
  type FileStamps,
  findDatabaseOfJournal,
  haveSameStamps,
  indexByPath,
  isFile,
  isJournalOfResult,
  isMachineSpecificName,
  KEEPER_CONFLICT_LABEL,
  modeOf,
  NO_STAMPS,
  nameOf,
  pickSmallestWithinBudget,
} from '../../core/index.ts'
import { statIfExists, systemErrorCode } from '../disk.ts'
import type { DownloadSummary, FilesOpRequest, FilesOpResult, ResultDownloadRequest } from '../operations.ts'
import type { Checkpoints } from '../store/checkpoints.ts'
import { isUneditedResult } from '../store/placed-results.ts'
import { decodeSeenVersions, type LoggedResult, type TaskResultMetadata } from '../store/result-log.ts'
import type { FolderSnapshotStore } from '../store/store.ts'
import type { TaskFolders } from '../store/task-folder.ts'
import { hashedName } from '../transfer/blocks.ts'
import { downloadTree, withLocalEntryNames } from '../transfer/pull.ts'
import { DownloadStagingArea } from '../transfer/staging.ts'
import type { FilesOperationContext, SourceTreeInfo } from '../transfer/transfer.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { fileEntry, sizeOf, walk } from '../walk.ts'
import { isOwnInterim, setFetchedVersionsAside } from './fetched-versions.ts'
import { placeDownloadedResults } from './placement.ts'
import { type DeliveredEntries, omitDownloadedChanges, PoolDownloadTracker } from './pool-downloads.ts'
import { ResultBackdater } from './result-backdater.ts'
import { unshelveResults } from './result-mover.ts'
import type { SentEntry } from './versions.ts'
import { compareFileContents, isUnchangedSinceUpload, mergeFiles } from './versions.ts'

type Arrived = Pick<StoredFileTree, 'entries' | 'deleted' | 'about'>
type Target = Pick<ResultDownloadRequest, 'folder' | 'label'>
type Placing = Target &
  Pick<
    TaskResultMetadata,
    | 'task'
    | 'attempts'
    | 'sharedCopy'
    | 'node'
    | 'deletes'
    | 'isInterim'
    | 'mayOverlap'
    | 'folderTimes'
    | 'topMode'
    | 'isByRoot'
  > & {
    readonly order?: number
  }

const FROM_KEEPER = 'pending-'
/** Folders such as `run0` or `version_3`. Commands that each take the next free number take the same one in their copies. */
const NUMBERED = /(^|\/)[^\d/]*\d+$/

export class Downloads {
  /** The staging folders whose results are being placed, or wait for their turn. */
  private readonly accepting = new Set<string>()
  readonly store: FolderSnapshotStore
  private readonly folders: TaskFolders
  private readonly checkpoints: Checkpoints
  private readonly edits: ResultBackdater
  private readonly poolCopies: PoolDownloadTracker

  constructor(store: FolderSnapshotStore, folders: TaskFolders, checkpoints: Checkpoints) {
    this.store = store
    this.folders = folders
    this.checkpoints = checkpoints
    this.edits = new ResultBackdater(store)
    this.poolCopies = new PoolDownloadTracker(store.log)
  }

  async bring(request: ResultDownloadRequest, running: FilesOperationContext): Promise<DownloadSummary> {
    if (request.poolCopy !== undefined)
      return this.store.turns.run(request.poolCopy, () => this.bringNew(request, running))
    // An interrupted interim download has older files than the ones that are asked for now.
    if (request.isInterim) await this.finishInterrupted(request.folder)
    const { task, earlierAttempt, isInterim, isLayer = !isInterim && earlierAttempt === undefined } = request
    const staging = openStagingFolder(
      request.folder,
      [task, isInterim ? 'interim' : earlierAttempt].filter(Boolean).join('-'),
    )
    const id = isInterim ? randomUUID() : hashedName(request.execution)
    const describe = (came: Arrived): TaskResultMetadata => this.describe({ ...request, isLayer }, id, came)
    const came = await this.download(request, staging, running, (told) => ({
      ...told,
      about: told.about && { ...told.about, result: describe({ ...told, entries: told.placed.entries }) },
    }))
    return this.accept(request, came.about?.result ?? describe(came), staging, came, 'placed')
  }

  /** Places the rest of the results that a crash has interrupted. A snapshot of half a result would get its appended lines twice. */
  async finishInterrupted(folder: string): Promise<void> {
    for (const staging of tryOrUndefined(() => DownloadStagingArea.listComplete(folder)) ?? []) {
      const came = staging.complete
      const result = came?.about?.result
      if (came === undefined || result === undefined || this.accepting.has(staging.folder)) continue
      const [label, state] = staging.id.startsWith(FROM_KEEPER)
        ? ([KEEPER_CONFLICT_LABEL, 'relayed'] as const)
        : ([result.node, 'placed'] as const)
      // The download reports its own error when it is repeated.
      await this.accept({ folder, label }, result, staging, came, state).catch(() => undefined)
    }
  }

  /** Downloads the changes in a pool's folder copy that have not been downloaded yet. */
  private async bringNew(
    request: ResultDownloadRequest,
    running: FilesOperationContext,
  ): Promise<DownloadSummary> {
    const { task, partOf = task, folder, from, label } = request
    // Never repeat a completed final download: files that the worker has since moved away would look deleted.
    const isLast = request.isInterim === undefined
    const id = isLast ? hashedName(request.execution) : randomUUID()
    const done =
      isLast && this.store.log.ofTasks(folder, [[Number(task), Number(task)]]).find((one) => one.id === id)
    if (done) return done.home
    const since = this.store.has(partOf) ? this.folders.of({ task: partOf }).tree.snapshot.since : 0
    const newIn = ({ placed: { entries }, deleted, about }: SourceTreeInfo) => {
      // Include the copy's starting tree hash (`basis`) in the key: a shared copy is refilled once all its executions have left.
      const poolCopy = `${request.poolCopy} ${about?.basis}`
      const delivered = this.poolCopies.deliveredBy(poolCopy, folder, since)
      return { poolCopy, delivered, about, ...omitDownloadedChanges({ entries, deleted }, delivered) }
    }
    const staging = openStagingFolder(folder, task)
    const came = newIn(await downloadTree(from, staging, label, running, (told) => newIn(told).entries))
    const facts = { ...this.describe(request, id, came, came.delivered), poolCopy: came.poolCopy }
    if (came.entries.length + came.deleted.length > 0) {
      await staging.sync()
      return this.accept(request, facts, staging, came, 'placed')
    }
    staging.remove()
    return summarize([])
  }

  /** Downloads the next result from a keeper. @returns `null` when there is none. */
  async bringPending(
    request: FilesOpRequest<'bringPending'>,
    running: FilesOperationContext,
  ): Promise<FilesOpResult<'bringPending'>> {
    const staging = openStagingFolder(request.folder, FROM_KEEPER + request.node)
    const came = await this.download(request, staging, running)
    const { result } = came.about ?? {}
    if (result !== undefined) {
      const home = await this.accept(request, result, staging, came, 'relayed')
      const beside = home.beside.map((one) => ({ ...one, task: result.submission }))
      return { id: result.id, submission: result.submission, home: { ...home, beside } }
    }
    staging.remove()
    return null
  }

  async placeCheckpoints(request: FilesOpRequest<'placeCheckpoints'>): Promise<DownloadSummary> {
    const { task, folder, below } = request
    const kept = this.checkpoints.completeOf(task)
    const staging = openStagingFolder(folder, `${task}-checkpoints`)
    mkdirSync(join(staging.folder, below), { recursive: true })
    const options = {
      recursive: true,
      preserveTimestamps: true,
      verbatimSymlinks: true,
      mode: constants.COPYFILE_FICLONE,
    }
    await cp(kept, join(staging.folder, below), options)
    const came = { entries: walk(staging.folder), deleted: [] }
    await staging.sync(came.entries)
    const facts = this.describe(
      { ...request, deletes: false, isInterim: true, isLayer: true },
      randomUUID(),
      came,
    )
    return this.accept(request, facts, staging, came, 'placed')
  }

  /** Records manually copied files as interim results of a running task. @param entries the tree that was copied. */
  async recordCopied(
    { task, node, attempt, folder, to }: FilesOpRequest<'recordCopied'>,
    entries: readonly Entry[],
  ): Promise<null> {
    const root = relative(folder, to)
    const files = entries.filter(({ kind }) => kind === 'file')
    const paths =
      statIfExists(to)?.isDirectory() === true ? files.map(({ path }) => join(root, path)) : [root]
    this.store.placed.track(folder, new Map(paths.map((path) => [path, NO_STAMPS])), {
      task: -Number(task),
      node,
      attempt,
    })
    // The log entry lets a later merge know that some of this task's lines are already in the local file.
    const facts = this.describe({ task, folder, label: '', deletes: false, isLayer: false }, randomUUID(), {
      entries: [],
      deleted: [],
    })
    this.store.log.add(folder, { ...facts, manifest: facts.seen, deleted: [], home: summarize([]) }, 'placed')
    await this.store.barrier.sync()
    return null
  }

  private async download(
    { from, label }: Pick<ResultDownloadRequest, 'from' | 'label'>,
    staging: DownloadStagingArea,
    running: FilesOperationContext,
    annotate = (told: SourceTreeInfo): SourceTreeInfo => told,
  ): Promise<Arrived> {
    try {
      return (
        staging.complete ??
        (await staging.finish(annotate(await downloadTree(from, staging, label, running))))
      )
    } catch (thrown) {
      const mayHelp =
        systemErrorCode(thrown) === 'files.no_room_here' &&
        statIfExists(this.store.root)?.dev === lstatSync(staging.folder).dev
      if (!mayHelp || this.store.evict(Number.POSITIVE_INFINITY) === 0) throw thrown
      return this.download({ from, label }, staging, running, annotate)
    }
  }

  private describe(
    request: Omit<ResultDownloadRequest, 'execution' | 'from'>,
    id: string,
    { entries, deleted, about }: Arrived,
    delivered?: DeliveredEntries,
  ): TaskResultMetadata {
    const { task, partOf = task, node = '', deletes, isInterim = false, isLayer = true } = request
    const folder = this.store.has(partOf) || this.store.has(task) ? this.folders.of(request) : undefined
    // Version 0.2 wrongly reports everything in a folder like `.git` as deleted.
    const gone = deleted.filter((path) => about !== undefined || !path.split('/').some(isMachineSpecificName))
    const seen = folder?.seen([...entries.map(({ path }) => path), ...gone], about, delivered) ?? {
      seen: new Uint8Array(encodeManifest([])),
      hashes: [],
    }
    const order = folder?.tree.snapshot.order ?? 0
    return {
      ...seen,
      id,
      // Any member may deliver the final results of a shared copy, so it must find the interim ones without reading the whole array's.
      task: isInterim && !isLayer ? (request.sharedBy ?? task) : task,
      ...(request.sharedBy && { sharedCopy: { array: request.sharedBy, basis: about?.basis } }),
      submission: request.submission ?? task,
      order,
      node,
      deletes,
      isInterim,
      isLayer,
      mayOverlap: false,
      ...(request.attempts && !request.sharedBy && { attempts: request.attempts }),
      ...(about?.folderTimes && { folderTimes: about.folderTimes }),
      ...(about?.topMode !== (folder?.tree.about?.topMode ?? about?.topMode) && { topMode: about?.topMode }),
      ...(about?.isByRoot && { isByRoot: true }),
    }
  }

  /** Stores a result, moves it into the user's folder, and logs it. Idempotent, so it can be repeated after a crash. */
  private accept(
    { folder, label }: Target,
    facts: TaskResultMetadata,
    staging: DownloadStagingArea,
    came: Arrived,
    state: 'placed' | 'relayed',
  ): Promise<DownloadSummary> {
    const { store } = this
    this.accepting.add(staging.folder)
    const accepted = store.turns.run(folder, async () => {
      const earlier = facts.poolCopy ? [] : this.listEarlier(folder, facts)
      let home = earlier.find(({ id }) => id === facts.id)?.home
      if (home === undefined) {
        const result = {
          ...facts,
          mayOverlap: earlier.some(({ isLayer, isInterim }) => isInterim || !isLayer),
        }
        const entries = came.entries.map((entry) => (isFile(entry) ? { ...entry, isFresh: false } : entry))
        const isKept = store.isKept(folder)
        using _held = store.hold(entries)
        if (isKept || facts.isLayer) await this.storeContent(entries, staging, label, isKept)
        const task = [facts.task, facts.submission].find((id) => store.has(id))
        if (task && !isKept) this.edits.backdate(this.folders.of({ task }).tree, staging.folder, entries)
        const seen = decodeSeenVersions(facts)
        const results = indexByPath(entries)
        const deleted = [...new Set([...came.deleted, ...findVanished(earlier, facts, results)])]
        const files = deleted.filter(
          (path) => seen.get(path)?.kind !== 'folder' && !isJournalOfResult(path, results),
        )
        const stayed = facts.deletes ? [] : files
        home = isKept
          ? { ...summarize(entries), stayed: stayed.slice(0, LIMITS.namedPathsMax) }
          : this.place({ ...result, folder, label }, staging, { ...came, deleted }, seen)
        const removed = facts.deletes ? files.filter((path) => seen.has(path)) : []
        if (removed.length > 0) home = { ...home, removed: removed.slice(0, LIMITS.placedNamesMax) }
        const damaged = (came.about?.damaged ?? []).map((one) => ({ ...one, because: 'damaged' as const }))
        home = { ...home, beside: [...damaged, ...home.beside].slice(0, LIMITS.namedPathsMax) }
        // A logged result is never placed again, so the log must not reach the disk before the files do.
        await store.barrier.sync()
        const lists = { manifest: new Uint8Array(encodeManifest(entries)), deleted }
        store.log.add(folder, { ...result, ...lists, home }, isKept ? 'pending' : state)
      }
      await store.barrier.sync()
      staging.remove()
      return home
    })
    return accepted.finally(() => this.accepting.delete(staging.folder))
  }

  /** The logged results of the same task, and the interim ones of its shared copy. */
  private listEarlier(folder: string, { task, node, sharedCopy }: TaskResultMetadata): LoggedResult[] {
    const ids = [task, sharedCopy?.array ?? []].flat().map(Number)
    return this.store.log
      .ofTasks(
        folder,
        ids.map((id) => [id, id]),
      )
      .filter(
        (one) =>
          one.task !== sharedCopy?.array || (one.node === node && one.sharedCopy?.basis === sharedCopy.basis),
      )
  }

  /** Adds downloaded files to the content store. A file that does not fit is later read from the user's folder, if unchanged. */
  private async storeContent(
    entries: readonly Entry[],
    { folder }: DownloadStagingArea,
    label: string,
    isKept: boolean,
  ): Promise<void> {
    const { content } = this.store
    const fitting = pickSmallestWithinBudget(
      entries.filter(isFile),
      this.store.reserve(sizeOf(entries).bytes),
    )
    for (const [at, { path }] of withLocalEntryNames(folder, entries, label).entries()) {
      const [entry, from] = [entries[at], `${folder}/${path}`]
      if (!isFile(entry)) continue
      if (statIfExists(from)?.size !== entry.size) {
        // An interrupted run has moved the synced file, and may not have sealed it.
        if (isKept) this.store.barrier.seal(content.placeOf(entry))
      } else if (isKept) content.add(entry, (place) => renameSync(from, place))
      else await content.copy(entry, from, () => true, !fitting.has(entry))
    }
  }

  /** Moves a deleted file that was too large for the snapshot into the store, if that has space and is on the same disk. */
  private storeDeleted(location: string, seen: Entry | undefined): void {
    const { store } = this
    if (!isFile(seen) || store.content.find(seen) !== undefined || lstatSync(location).nlink > 1) return
    if (store.reserve(seen.size) === seen.size)
      tryOrUndefined(() => store.content.add(seen, (place) => renameSync(location, place)))
  }

  place(
    request: Placing,
    staging: DownloadStagingArea,
    came: Arrived,
    sent: Map<string, SentEntry>,
  ): DownloadSummary {
    const { task, folder, node, deletes, label, isInterim } = request
    const entries = withLocalEntryNames(staging.folder, came.entries, label)
    // Other results may have arrived since an interruption, so what is still unplaced is merged again.
    unshelveResults(staging.folder, entries)
    const resultAt = (path: string) => this.store.placed.of(folder, [path]).get(path)
    const deleted = came.deleted.filter((path) => sent.has(path) || isOwnInterim(resultAt(path), request))
    const replaced = [...entries.map(({ path }) => path), ...(deletes ? deleted : [])]
    const setAside = request.mayOverlap
      ? setFetchedVersionsAside(request, staging.folder, this.store.placed.of(folder, replaced))
      : []
    const orders = new Map<number, number>()
    const isSubmittedLater = (id: number): boolean => {
      const order = orders.get(id) ?? this.store.log.ofTasks(folder, [[id, id]])[0]?.order ?? 0
      orders.set(id, order)
      return order > (request.order || order)
    }
    const merged: string[] = []
    const deduplicated: string[] = []
    const recreated: string[] = []
    const ofOthers = new Set<string>()
    for (const entry of [
      ...entries.filter(isFile),
      ...deleted.map((path) => ({ path, size: -1, kind: undefined })),
    ]) {
      const { path } = entry
      const [here, staged, seen] = [join(folder, path), join(staging.folder, path), sent.get(path)]
      const now = tryOrUndefined(() => statIfExists(here))
      const isBack = now === undefined && isFile(seen) && entry.size >= 0
      if (isBack && findDatabaseOfJournal(path) === undefined) recreated.push(path)
      if (now?.isFile() !== true) continue
      const result = [resultAt(path)].find((one) => one && isUneditedResult(one, now))
      const isOwn = isOwnInterim(result, request)
      if (result !== undefined && !came.about?.unseen?.includes(path)) ofOthers.add(path)
      // The local file may be replaced if it is this task's own interim result, or an earlier result that the command saw.
      if (result && (isOwn || (isFile(seen) && haveSameStamps(result.origin, seen)))) {
        const local = { ...fileEntry(now, path, 0), isFresh: false }
        // The command has not seen a later `chmod`.
        const seenMode = isFile(seen) ? modeOf(seen) : modeOf(local) | 0o200
        sent.set(path, isOwn && haveSameStamps(result.local, now) ? local : { ...local, mode: seenMode })
      }
      // A later command has written the old content again. That is its result, and not the version that this command saw.
      else if (result && isFile(seen) && now.size === seen.size && isSubmittedLater(result.task))
        sent.set(path, { ...seen, sha256: undefined })
      else if (isFile(seen) && now.size > seen.size && entry.kind === 'file' && existsSync(staged)) {
        const isMerged = lstatSync(staged).size > entry.size
        const bytes = mergeFiles(here, staged, seen, request.mayOverlap || result === undefined || isMerged)
        // Equal lines in an edited file can be a copy of the result, or the rows of a second run. Only the user knows which.
        if (bytes && !request.mayOverlap && bytes.length < now.size + entry.size - seen.size)
          deduplicated.push(path)
        if (bytes === undefined || bytes.length === entry.size) continue
        writeFileSync(`${staging.folder}.merged`, bytes, { mode: lstatSync(staged).mode })
        syncPathSync(`${staging.folder}.merged`)
        renameSync(`${staging.folder}.merged`, staged)
        merged.push(path)
      }
      const isOfOther = result !== undefined && !isOwn && result.task !== Number(task) && ofOthers.has(path)
      if (
        isOfOther &&
        entry.kind === 'file' &&
        !haveSameStamps(result.origin, entry) &&
        isSameChange(here, staged, sent.get(path))
      )
        deduplicated.push(path)
    }
    for (const { kind, path } of entries) {
      const isBack = kind === 'folder' && sent.get(path)?.kind === kind && !existsSync(join(folder, path))
      if (
        isBack &&
        recreated.length < LIMITS.placedNamesMax &&
        !recreated.some((one) => areNested(one, path))
      )
        recreated.push(path)
      const maker = kind === 'folder' && NUMBERED.test(path) && !sent.has(path) ? resultAt(path) : undefined
      if (
        maker &&
        !isOwnInterim(maker, request) &&
        maker.task !== Number(task) &&
        existsSync(join(folder, path))
      )
        deduplicated.push(path)
    }
    const [placed, joint] = [new Map<string, FileStamps>(), new Map<string, FileStamps>()]
    const onPlaced = (entry: Entry): void => {
      const isMerged = isFile(entry) && statIfExists(join(folder, entry.path))?.size !== entry.size
      if (isMerged) joint.set(entry.path, NO_STAMPS)
      else placed.set(entry.path, isFile(entry) && !isInterim ? entry : NO_STAMPS)
    }
    try {
      const isResult = (path: string): boolean =>
        resultAt(path)?.local.ino === statIfExists(join(folder, path))?.ino
      const home = placeDownloadedResults({
        folder,
        staging: staging.folder,
        entries,
        sent,
        deletes,
        label,
        onPlaced,
        barrier: this.store.barrier,
        onDeleted: (location, path) => this.storeDeleted(location, sent.get(path)),
        deleted,
        isResult,
        folderTimes: request.folderTimes,
        topMode: request.topMode,
        isByRoot: request.isByRoot,
        submittedMs: request.order,
      })
      for (const path of deleted) if (deletes && !existsSync(join(folder, path))) placed.set(path, NO_STAMPS)
      const renamed = came.entries.flatMap(({ path }, at, _, as = entries[at]?.path ?? path) =>
        nameOf(as) === nameOf(path) ? [] : { path, as, because: 'name' as const },
      )
      const beside = [
        ...home.beside.map((one) => (ofOthers.has(one.path) ? { ...one, isCollision: true } : one)),
        ...renamed,
      ].slice(0, LIMITS.namedPathsMax)
      const back = recreated.filter((path) => placed.has(path))
      return {
        ...home,
        beside,
        ...(request.order && wasMadeAfter(folder, request.order) && { isFolderReplaced: true }),
        ...(merged.length > 0 && { merged: merged.slice(0, LIMITS.placedNamesMax) }),
        ...(deduplicated.length > 0 && { deduplicated: deduplicated.slice(0, LIMITS.placedNamesMax) }),
        ...(setAside.length > 0 && { setAside: setAside.slice(0, LIMITS.placedNamesMax) }),
        ...(back.length > 0 && { recreated: back.slice(0, LIMITS.placedNamesMax) }),
      }
    } finally {
      this.store.placed.track(folder, placed, {
        task: (isInterim ? -Number(task) : Number(task)) || 0,
        node,
        attempt: request.attempts?.last,
      })
      // Track merged files without a worker version: they contain other writers' lines, so no single task's result may replace them.
      if (joint.size > 0) this.store.placed.track(folder, joint, { task: Number(task) || 0, node })
    }
  }
}

/** Whether another command has made the same change unseen. At home, two appends or increments would both count. */
function isSameChange(here: string, staged: string, seen: SentEntry | undefined): boolean {
  if (!statIfExists(staged)?.size || compareFileContents(here, staged) !== 'same') return false
  return !isFile(seen) || !isUnchangedSinceUpload(here, seen.path, seen, { roots: [] })
}

/** The files that a command made and has deleted since `populi files --get` fetched them. The worker lists only deleted uploads. */
function findVanished(
  earlier: readonly LoggedResult[],
  facts: TaskResultMetadata,
  results: ReadonlyMap<string, Entry>,
): string[] {
  const isCheckpoints = ({ isInterim, isLayer }: TaskResultMetadata): boolean => isInterim && isLayer
  const isEarlierAttempt = !facts.isInterim && !facts.isLayer
  if (isCheckpoints(facts) || isEarlierAttempt) return []
  const last = earlier.findLast((one) => one.isInterim && !isCheckpoints(one))
  if (last === undefined) return []
  const uploaded = decodeSeenVersions(last)
  const made = decodeManifest(last.manifest)
    .filter(isFile)
    .map(({ path }) => path)
  const missing = [...made, ...last.deleted].filter((path) => !uploaded.has(path) && !results.has(path))
  // An attempt on another machine never had those files, and the fetched ones may be all that is left of them.
  return last.node === facts.node ? missing : missing.filter((path) => isJournalOfResult(path, results))
}

/** @param order of a submission, which is no less than its time. */
function wasMadeAfter(folder: string, order: number): boolean {
  const { birthtimeMs, ctimeMs } = lstatSync(folder)
  // Without a birth time, Node.js reports 0 or the time of the last change.
  return birthtimeMs !== ctimeMs && Math.floor(birthtimeMs) > order
}

function summarize(entries: readonly Entry[]): DownloadSummary {
  const files = entries
    .filter(({ kind }) => kind !== 'folder')
    .sort((a, b) => sizeOf([b]).bytes - sizeOf([a]).bytes)
  const names = files.slice(0, LIMITS.placedNamesMax).map(({ path }) => path)
  return { files: files.length, bytes: sizeOf(files).bytes, names, beside: [], stayed: [] }
}

/** Opens the temporary folder for a download. @throws CodedError `files.folder_gone` if `folder` was deleted, since nobody would look in a recreated one. */
export function openStagingFolder(folder: string, id: string): DownloadStagingArea {
  if (statIfExists(folder) === undefined) throw new CodedError('files.folder_gone', { folder })
  return new DownloadStagingArea(folder, id)
}
