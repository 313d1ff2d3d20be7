/** Downloads the results of commands into the user's folders. */

import { randomUUID } from 'node:crypto'
import { lstatSync, mkdirSync, renameSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import {
  abridgeReceipt,
  CodedError,
  EMPTY_RECEIPT,
  isAtOrBelow,
  isOutsideEntry,
  type Receipt,
  rangesOfTask,
  toUserPath,
  tryOrUndefined,
  withUserPaths,
} from '../../../../base/index.ts'
import {
  decodeManifest,
  EARLIER_FOLDER,
  type Entry,
  encodeManifest,
  filterEntries,
  groupOf,
  INCOMPLETE_FOLDER_NAME,
  indexByPath,
  isFile,
  isIgnored,
  isJournalOfResult,
  isSameVersion,
  KEEPER_CONFLICT_LABEL,
  listRewritten,
  nameOf,
  OutsideList,
  pathsOf,
  pickSmallestWithinBudget,
  placeAtHome,
  REPLACED_DATA_FOLDER,
  submittedAtMs,
  toPortableFileName,
  withAncestors,
} from '../../core/index.ts'
import type { HeldResults } from '../copies/held-results.ts'
import { statIfExists, systemErrorCode } from '../disk.ts'
import { OpenFiles } from '../open-files.ts'
import { decodeBase, decodeResult, encodeResult, isInputOfLaterTasks, type Result } from '../result.ts'
import type { Checkpoints } from '../store/checkpoints.ts'
import { linkOrCopy } from '../store/content-store.ts'
import type { DeferredResult } from '../store/deferred-results.ts'
import type { LoggedResult } from '../store/result-log.ts'
import type { FolderSnapshotStore } from '../store/store.ts'
import type { TaskFolders } from '../store/task-folder.ts'
import { hashedName } from '../transfer/blocks.ts'
import { readCopiedEntries } from '../transfer/copy.ts'
import { splitUnsupportedLinks, withLocalEntryNames } from '../transfer/disk-features.ts'
import { downloadTree } from '../transfer/pull.ts'
import { DownloadStagingArea } from '../transfer/staging.ts'
import type { FilesOperationContext, SourceTreeInfo } from '../transfer/transfer.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { sizeOf, walk } from '../walk.ts'
import type { DownloadRequest, ResultDownloadRequest, ResultOrigin } from './download-request.ts'
import { FolderHistory, type ResultSource } from './folder-history.ts'
import { readAgreedPaths } from './outside-results.ts'
import { countResults, placeDownloadedResults } from './placement.ts'
import { type DeliveredEntries, omitDownloadedChanges, PoolDownloadTracker } from './pool-downloads.ts'
import { ResultBackdater } from './result-backdater.ts'
import type { SentEntry } from './versions.ts'

type CopiedResults = {
  readonly task: string
  readonly node: string
  readonly attempt: number
  readonly array?: string | undefined
  readonly folder: string
  readonly to: string
}

type Arrived = Pick<StoredFileTree, 'entries' | 'deleted' | 'about'>
type Target = Pick<ResultDownloadRequest, 'folder' | 'label'>

const FROM_KEEPER = 'pending-'
const NOTHING: Arrived = { entries: [], deleted: [] }

export class Downloads {
  /** The staging folders whose results are being placed, or wait for their turn. */
  private readonly accepting = new Set<string>()
  readonly store: FolderSnapshotStore
  private readonly folders: TaskFolders
  private readonly checkpoints: Checkpoints
  private readonly held: HeldResults
  private readonly edits: ResultBackdater
  private readonly poolCopies: PoolDownloadTracker

  constructor(store: FolderSnapshotStore, folders: TaskFolders, checkpoints: Checkpoints, held: HeldResults) {
    this.held = held
    this.store = store
    this.folders = folders
    this.checkpoints = checkpoints
    this.edits = new ResultBackdater(store)
    this.poolCopies = new PoolDownloadTracker(store.log)
  }

  async downloadResults(request: ResultDownloadRequest, running: FilesOperationContext): Promise<Receipt> {
    const { task, earlierAttempt, kind = 'final', poolCopy, bytesMax, checkpoint: below } = request
    if (bytesMax !== undefined) return this.downloadSmallest(request, bytesMax, running)
    if (poolCopy !== undefined)
      return this.store.turns.run(poolCopy, () => this.downloadFromPool(request, running))
    const name = [task, kind === 'interim' ? kind : earlierAttempt].filter(Boolean).join('-')
    // An interrupted download of the task comes first: it has older files, or has made some of the folders.
    const comesFirst = (id: string): boolean =>
      id.split('-')[0] === task && (id !== name || kind === 'interim')
    for (const one of DownloadStagingArea.listComplete(request.folder, comesFirst))
      await this.finish(request.folder, one)
    const staging = this.openStaging(request.folder, name)
    const id = kind === 'interim' ? randomUUID() : hashedName(request.execution)
    const describe = (came: Arrived): Result => this.describe(request, kind, id, came)
    const came = await this.download(request, staging, running, async (told) => {
      const entries =
        below === undefined || kind !== 'final'
          ? told.placed.entries
          : await this.checkpoints.addToResults({ ...request, below }, staging, told)
      const about = told.about && { ...told.about, result: encodeResult(describe({ ...told, entries })) }
      return { ...told, placed: { entries }, about }
    }).catch(async (thrown: unknown) => {
      // A keeper that has run the task itself needs no second copy.
      const mayLink =
        kind !== 'interim' &&
        systemErrorCode(thrown) === 'files.no_room_here' &&
        this.store.isKept(request.folder)
      const linked = mayLink && this.held.linkInto(request.execution, staging.folder)
      if (!linked) throw thrown
      await staging.sync(linked.entries.filter(isFile))
      return linked
    })
    const described = came.about?.result
    return this.accept(request, described ? decodeResult(described) : describe(came), staging, came)
  }

  /** Opens the temporary folder for a download. @throws CodedError `files.folder_gone`, `files.unmounted` */
  openStaging(folder: string, id: string): DownloadStagingArea {
    this.store.mounts.require(folder)
    return new DownloadStagingArea(folder, id)
  }

  /** Places the rest of the results that a crash has interrupted. A snapshot of half a result would get its appended lines twice. */
  async finishInterrupted(folder: string): Promise<void> {
    // The download reports its own error when it is repeated.
    for (const staging of tryOrUndefined(() => DownloadStagingArea.listComplete(folder)) ?? [])
      await this.finish(folder, staging).catch(() => undefined)
  }

  private async finish(folder: string, staging: DownloadStagingArea): Promise<void> {
    const came = staging.complete
    const result = came?.about?.result
    if (came === undefined || result === undefined || this.accepting.has(staging.folder)) return
    const label = staging.id.startsWith(FROM_KEEPER) ? KEEPER_CONFLICT_LABEL : result.node
    await this.accept({ folder, label }, decodeResult(result), staging, came)
  }

  /** Gives deferred results their names, if the files that have them were closed. One that cannot have it stays an ordinary conflict. */
  placeDeferred(folder: string): Promise<void> {
    const { deferred, turns } = this.store
    return turns.run(folder, async () => {
      const open = new OpenFiles(folder)
      for (const [path, result] of deferred.of(folder)) {
        if ([path, result.as].some((one) => open.useOf(placeAtHome(folder, one)) === 'writes')) continue
        const receipt = await this.placeAgain(folder, result).catch(() => undefined)
        if (receipt?.beside.length !== 0) deferred.forget(folder, path)
      }
    })
  }

  private async placeAgain(folder: string, { entry, as, task, node }: DeferredResult): Promise<Receipt> {
    new DownloadStagingArea(folder, 'deferred').remove()
    const staging = this.openStaging(folder, 'deferred')
    mkdirSync(dirname(`${staging.folder}/${entry.path}`), { recursive: true })
    linkOrCopy(placeAtHome(folder, as), `${staging.folder}/${entry.path}`)
    await staging.sync([entry])
    const came = { entries: withAncestors([entry]), deleted: [] }
    const source = { kind: 'final', task, node, order: 0, mayOverlap: true, deletes: false } as const
    // The result is its own base, so it replaces only the file that it was deferred for.
    const receipt = this.place(
      { folder, label: `${node}-${task}` },
      source,
      staging,
      came,
      indexByPath(came.entries),
      new OutsideList(isOutsideEntry(entry.path) ? [toUserPath(entry.path)] : []),
    )
    await this.store.barrier.sync()
    staging.remove()
    return receipt
  }

  /** Downloads the smallest files of a result. A database comes only with its journals. */
  private async downloadSmallest(
    request: ResultDownloadRequest,
    bytesMax: number,
    running: FilesOperationContext,
  ): Promise<Receipt> {
    const staging = this.openStaging(request.folder, `${request.task}-small`)
    const choose = ({ placed: { entries } }: SourceTreeInfo): Entry[] => {
      const groups = [...Map.groupBy(entries, groupOf)].map(([key, all]) => ({
        key,
        size: sizeOf(all).bytes,
      }))
      const chosen = new Set(Array.from(pickSmallestWithinBudget(groups, bytesMax), ({ key }) => key))
      return filterEntries(entries, (entry) => chosen.has(groupOf(entry)))
    }
    const told = await downloadTree(request.from, staging, request.label, running, choose)
    const results = indexByPath(choose(told))
    const deleted = told.deleted.filter((path) => isJournalOfResult(path, results))
    const came = { entries: [...results.values()], deleted, about: told.about }
    await staging.sync()
    const result = this.describe(request, 'partial', hashedName(`${request.execution} small`), came)
    return this.accept(request, result, staging, came)
  }

  /** Downloads the changes in a pool's folder copy that have not been downloaded yet. */
  private async downloadFromPool(
    request: ResultDownloadRequest,
    running: FilesOperationContext,
  ): Promise<Receipt> {
    const { task, partOf = task, folder, from, label, isRunning, kind = 'final' } = request
    // Never repeat a completed final download: files that the worker has since moved away would look deleted.
    const id = isRunning ? randomUUID() : hashedName(request.execution)
    const done = !isRunning && this.listLogged(folder, task).find((one) => one.id === id)
    if (done) return abridgeReceipt(done.receipt)
    const since = this.store.has(partOf) ? this.folders.of({ task: partOf }).tree.snapshot.since : 0
    const newIn = ({ placed: { entries }, deleted, about }: SourceTreeInfo) => {
      // Include the copy's starting tree hash (`basis`) in the key: a shared copy is refilled once all its executions have left.
      const copy = { of: 'pool', id: `${request.poolCopy} ${about?.basis}` } as const
      const delivered = this.poolCopies.deliveredBy(copy.id, folder, since)
      return { copy, delivered, about, ...omitDownloadedChanges({ entries, deleted }, delivered) }
    }
    const staging = this.openStaging(folder, task)
    const came = newIn(await downloadTree(from, staging, label, running, (told) => newIn(told).entries))
    if (came.entries.length + came.deleted.length > 0) {
      await staging.sync()
      const result = { ...this.describe(request, kind, id, came, came.delivered), copy: came.copy }
      return this.accept(request, result, staging, came)
    }
    staging.remove()
    return EMPTY_RECEIPT
  }

  /** Downloads the next result from a keeper. @returns `null` when there is none. */
  async downloadPending(
    request: DownloadRequest,
    running: FilesOperationContext,
  ): Promise<Pick<Result, 'id' | 'task'> | null> {
    const staging = this.openStaging(request.folder, FROM_KEEPER + request.node)
    const isOld = staging.complete !== undefined
    const came = await this.download(request, staging, running)
    const { result } = came.about ?? {}
    if (result === undefined) staging.remove()
    else await this.accept(request, decodeResult(result), staging, came)
    // That the keeper had no result at an earlier try says nothing about now.
    if (isOld && result === undefined) return this.downloadPending(request, running)
    return result ? { id: result.id, task: result.task } : null
  }

  /** Copies a task's stored checkpoints into the subfolder `below` of the user's folder, and `withOthers` the files that belong to them. */
  async placeCheckpoints(
    request: ResultOrigin & { readonly below: string; readonly withOthers?: boolean },
  ): Promise<Receipt> {
    const { task, folder, below } = request
    const others = request.withOthers ? this.checkpoints.findOthers(request) : undefined
    const stored = this.checkpoints.hasComplete(task) ? walk(this.checkpoints.folderOf(task, 'complete')) : []
    if (stored.length === 0 && others === undefined) throw new CodedError('files.forgotten', { id: task })
    const withheld = stored.map(({ path }) => `${below}/${path}`)
    const staging = this.openStaging(folder, `${task}-checkpoints`)
    const told = { placed: NOTHING, about: { withheld } }
    const entries = await this.checkpoints.addToResults(request, staging, told, others)
    const came = { entries, deleted: [], about: others?.about }
    return this.accept(request, this.describe(request, 'checkpoints', randomUUID(), came), staging, came)
  }

  /** Records the files that `populi cp` wrote to `to` as early results of a running task, so that its later results may overwrite them. */
  async recordCopied({ folder, to, ...maker }: CopiedResults): Promise<void> {
    const entries = readCopiedEntries(this.store.root, to)
    const root = relative(folder, to)
    const paths =
      statIfExists(to)?.isDirectory() === true
        ? entries.filter(isFile).map(({ path }) => join(root, path))
        : [root]
    this.store.placed.track(folder, new Map(paths.map((path) => [path, undefined])), {
      ...maker,
      early: 'copied',
    })
    // The log entry lets a later merge know that some of this task's lines are already in the local file.
    const result = this.describe({ task: maker.task, folder, label: '' }, 'partial', randomUUID(), NOTHING)
    this.store.log.addMarker(folder, result)
    await this.store.barrier.sync()
  }

  private async download(
    { from, label }: Pick<ResultDownloadRequest, 'from' | 'label'>,
    staging: DownloadStagingArea,
    running: FilesOperationContext,
    annotate = async (told: SourceTreeInfo): Promise<Parameters<DownloadStagingArea['finish']>[0]> => told,
  ): Promise<Arrived> {
    try {
      return (
        staging.complete ??
        (await staging.finish(await annotate(await downloadTree(from, staging, label, running))))
      )
    } catch (thrown) {
      const mayHelp =
        systemErrorCode(thrown) === 'files.no_room_here' &&
        statIfExists(this.store.root)?.dev === lstatSync(staging.folder).dev
      if (!mayHelp || this.store.evict(Number.POSITIVE_INFINITY) === 0) throw thrown
      return this.download({ from, label }, staging, running, annotate)
    }
  }

  describe(
    request: ResultOrigin & Partial<Pick<Result, 'deletes' | 'isInterrupted'>>,
    kind: Result['kind'],
    id: string,
    { entries, deleted, about }: Arrived,
    delivered?: DeliveredEntries,
  ): Result {
    const { task, partOf = task, node = '', deletes = false, keepsBeside, sharedBy, attempts } = request
    const folder = this.store.has(partOf) || this.store.has(task) ? this.folders.of(request) : undefined
    const seen = folder?.seen([...pathsOf(entries), ...deleted], about, delivered)
    return {
      ...(seen ?? { seen: new Uint8Array(encodeManifest([])), hashes: [] }),
      id,
      kind,
      // Any member may deliver the final results of a shared copy, so its interim ones belong to the array.
      task: (kind === 'interim' && sharedBy) || task,
      submission: request.submission ?? task,
      ...(partOf !== task && { partOf }),
      order: folder?.tree.snapshot.order ?? 0,
      node,
      deletes,
      ...(!keepsBeside && { displaces: true }),
      ...(request.isInterrupted && { isInterrupted: true }),
      mayOverlap: false,
      ...(sharedBy ? { copy: { of: 'array', id: sharedBy, basis: about?.basis } } : attempts && { attempts }),
      ...(about?.folderTimes && { folderTimes: about.folderTimes }),
      ...(about?.topMode !== (folder?.tree.about?.topMode ?? about?.topMode) && { topMode: about?.topMode }),
      ...(about?.isByRoot && { isByRoot: true }),
    }
  }

  /** Stores a result, moves it into the user's folder, and logs it. Idempotent, so it can be repeated after a crash. */
  private accept(
    target: Target,
    described: Result,
    staging: DownloadStagingArea,
    came: Arrived,
  ): Promise<Receipt> {
    const { store } = this
    const { folder, label } = target
    const acceptNew = async (
      earlier: readonly LoggedResult[],
      sync: () => Promise<void>,
    ): Promise<Receipt> => {
      const result = { ...described, mayOverlap: earlier.some(({ kind }) => kind !== 'final') }
      const isKept = store.isKept(folder)
      const { named, ...saved } = isKept
        ? { named: came.entries }
        : this.saveIncomplete(result.task, staging, came.entries, label)
      const entries = named.map((entry) => (isFile(entry) ? { ...entry, isFresh: false } : entry))
      using _held = store.hold(entries)
      if (isKept || isInputOfLaterTasks(result)) await this.storeContent(entries, staging, label, isKept)
      const task = [result.task, result.submission].find((id) => store.has(id))
      if (task && !isKept) this.edits.backdate(this.folders.of({ task }).tree, staging.folder, entries)
      const [base, results] = [decodeBase(result), indexByPath(entries)]
      const damaged = (came.about?.damaged ?? []).map((one) => ({ ...one, because: 'damaged' }))
      // The fetched version of a damaged file may be the only good one.
      const growsInPlace = earlier.some(isLiveMarker)
      const mirrored = growsInPlace && !isKept ? listMirrored(store, folder, result, results) : []
      const missing = damaged.length > 0 ? [] : [...findVanished(earlier, result, results), ...mirrored]
      const spared = listEarlierCheckpoints(isKept ? undefined : folder, came.entries)
      const vanished = missing.filter((path) => !spared.has(path))
      const deleted = [...new Set([...came.deleted, ...vanished])]
      const files = deleted.filter(
        (path) => base.has(path) && base.get(path)?.kind !== 'folder' && !isJournalOfResult(path, results),
      )
      const isOutdated = (path: string, seen = base.get(path)): boolean =>
        isFile(seen) && (seen.isResult === true || isIgnored(seen)) && isRewritten(path, false)
      const isRewritten = listRewritten(isKept && result.displaces ? entries : [])
      const placed = isKept
        ? {
            ...EMPTY_RECEIPT,
            ...countResults(entries),
            stayed: result.deletes ? [] : files.filter((path) => !isOutdated(path)),
          }
        : this.place(target, { ...result, growsInPlace }, staging, { ...came, entries, deleted }, base)
      for (const { as } of placed.beside) store.made.add(result.task, placeAtHome(folder, as))
      const removed = result.deletes && files.length > 0 && { removed: files }
      const { deduplicated, ...others } = placed
      // A repeat is meant to make the same files again.
      const isRepeat = deduplicated !== undefined && store.submissions.find(String(result.task))?.isRepeat
      const receipt = withUserPaths({
        ...(isRepeat ? others : placed),
        ...removed,
        ...saved,
        beside: [...damaged, ...placed.beside],
      })
      // A logged result is never placed again, so the log must not reach the disk before the files do.
      await sync()
      const state = isKept ? 'pending' : staging.id.startsWith(FROM_KEEPER) ? 'relayed' : 'placed'
      store.log.add(
        folder,
        result,
        { manifest: new Uint8Array(encodeManifest(entries)), deleted, receipt },
        state,
      )
      return receipt
    }
    this.accepting.add(staging.folder)
    const accepted = store.turns.run(folder, async () => {
      const sync = store.begin(folder)
      const earlier = this.listEarlier(folder, described)
      const receipt =
        earlier.find(({ id }) => id === described.id)?.receipt ?? (await acceptNew(earlier, sync))
      await sync()
      staging.remove()
      return abridgeReceipt(receipt)
    })
    return accepted.finally(() => this.accepting.delete(staging.folder))
  }

  /** Saves incomplete checkpoints, an earlier save and replaced files of data sets as displaced files. One that does not fit there stays among the results, under the name that it was sent with. */
  private saveIncomplete(
    task: string,
    staging: DownloadStagingArea,
    entries: readonly Entry[],
    label: string,
  ): { named: readonly Entry[] } & Pick<Receipt, 'incomplete' | 'replaced' | 'ofDatasets'> {
    const isAside = ({ path }: Entry): boolean => isAtOrBelow(path, INCOMPLETE_FOLDER_NAME)
    if (!entries.some(isAside)) return { named: entries }
    const { displaced } = this.store
    // `--restore` must not mix an earlier save with incomplete files, so those then stay in their own folder.
    const top = pathsOf(entries).includes(EARLIER_FOLDER) ? '.' : INCOMPLETE_FOLDER_NAME
    const tops = { incomplete: top, replaced: EARLIER_FOLDER, ofDatasets: REPLACED_DATA_FOLDER }
    const [unsaved, lists]: [
      Set<string>,
      { incomplete?: string[]; replaced?: string[]; ofDatasets?: string[] },
    ] = [new Set(), {}]
    for (const [at, local] of withLocalEntryNames(staging.folder, entries, label).entries()) {
      const [entry, from] = [entries[at], `${staging.folder}/${local.path}`]
      if (!isFile(entry) || !isAside(entry)) continue
      const outcome =
        (['replaced', 'ofDatasets'] as const).find((one) => isAtOrBelow(entry.path, tops[one])) ??
        'incomplete'
      const path = relative(tops[outcome], local.path)
      // An interrupted run may have moved it already.
      const to = statIfExists(from) ? displaced.save(task, path, from) : join(displaced.root, task, path)
      if (to === undefined) unsaved.add(entry.path)
      lists[outcome] ??= []
      lists[outcome].push(to ?? entry.path)
    }
    const staying = new Set(filterEntries(entries, ({ path }) => unsaved.has(path)))
    return { named: entries.filter((entry) => !isAside(entry) || staying.has(entry)), ...lists }
  }

  private listLogged(folder: string, ...tasks: string[]): LoggedResult[] {
    return this.store.log.ofTasks(
      folder,
      tasks.flatMap((taskId) => rangesOfTask({ taskId })),
    )
  }

  /** The logged results of the same task, and the interim ones of its shared copy. A pool's results never overlap. */
  listEarlier(folder: string, { task, node, copy }: Result): LoggedResult[] {
    if (copy === undefined) return this.listLogged(folder, task)
    if (copy.of === 'pool') return []
    const isSameCopy = (one: LoggedResult): boolean =>
      one.node === node && one.copy?.of === 'array' && one.copy.basis === copy.basis
    return this.listLogged(folder, task, copy.id).filter((one) => one.task !== copy.id || isSameCopy(one))
  }

  /**
   * Adds downloaded files to the content store. A file that does not fit is later read from the user's folder, if unchanged.
   * The staged files stay, because the store may evict their content until the result is logged, and the next try needs them then.
   */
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
      // An interrupted run has stored and moved the file.
      if (!isFile(entry) || statIfExists(from)?.size !== entry.size) continue
      if (isKept) content.add(entry, (place) => linkOrCopy(from, place))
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

  /** @param sent the versions that the command started with. */
  place(
    { folder, label }: Target,
    result: ResultSource &
      Pick<Result, 'deletes' | 'displaces' | 'folderTimes' | 'topMode' | 'isByRoot' | 'partOf'>,
    staging: DownloadStagingArea,
    { deleted, about, ...came }: Arrived,
    sent: ReadonlyMap<string, SentEntry>,
    outside = readAgreedPaths(
      this.store,
      folder,
      [result.task, result.partOf],
      [...pathsOf(came.entries), ...deleted],
    ),
  ): Receipt {
    const local = withLocalEntryNames(staging.folder, came.entries, label)
    const [entries, links] = splitUnsupportedLinks(staging.folder, local)
    const submittedMs = submittedAtMs(result.order)
    const receipt = placeDownloadedResults({
      ...result,
      folder,
      label,
      outside,
      staging: staging.folder,
      entries,
      deleted,
      sent,
      submittedMs,
      stagedMs: staging.completedMs,
      unseen: about?.unseen,
      history: new FolderHistory(this.store, folder, result, [...pathsOf(entries), ...deleted]),
      barrier: this.store.barrier,
      saveOutside: result.displaces
        ? (path, from) => this.store.displaced.save(result.task, path, from)
        : undefined,
      onDeleted: (location, path) => this.storeDeleted(location, sent.get(path)),
    })
    const renamed = came.entries.flatMap(({ path }, at, _, as = local[at]?.path ?? path) =>
      nameOf(as) === nameOf(path)
        ? []
        : { path, as, because: nameOf(as) === toPortableFileName(nameOf(path)) ? 'invalid' : 'name' },
    )
    return {
      ...receipt,
      beside: [...receipt.beside, ...renamed],
      ...(links.length > 0 && { unlinked: pathsOf(links) }),
      ...(submittedMs > 0 && wasMadeAfter(folder, submittedMs) && { isFolderReplaced: true }),
    }
  }
}

/** The files that a command made and has deleted since `populi files --get` fetched them. The worker lists only deleted uploads. */
function findVanished(
  earlier: readonly LoggedResult[],
  { kind, node }: Result,
  results: ReadonlyMap<string, Entry>,
): string[] {
  const last = earlier.findLast((one) => one.kind === 'interim' && !isLiveMarker(one))
  if (last === undefined || (kind !== 'final' && kind !== 'interim')) return []
  const uploaded = decodeBase(last)
  const made = decodeManifest(last.manifest).flatMap((one) => (one.kind === 'folder' ? [] : one.path))
  const missing = [...made, ...last.deleted].filter((path) => !uploaded.has(path) && !results.has(path))
  // An attempt on another machine never had those files, and the fetched ones may be all that is left of them.
  return last.node === node ? missing : missing.filter((path) => isJournalOfResult(path, results))
}

/**
 * The paths of incomplete checkpoints at which the folder keeps what was fetched earlier. If it has no other versions than the incomplete
 * ones, it has the beginning of that very save, and keeps nothing.
 * @param folder `undefined` on a keeper, which cannot tell.
 */
function listEarlierCheckpoints(folder: string | undefined, entries: readonly Entry[]): Set<string> {
  const incomplete = entries
    .filter(isFile)
    .filter(
      ({ path }) => isAtOrBelow(path, INCOMPLETE_FOLDER_NAME) && !isAtOrBelow(path, REPLACED_DATA_FOLDER),
    )
    .map((entry) => ({ ...entry, path: relative(INCOMPLETE_FOLDER_NAME, entry.path) }))
  const hasEarlier = incomplete.some((entry) => {
    const here = folder === undefined ? undefined : statIfExists(`${folder}/${entry.path}`)
    return here !== undefined && !isSameVersion(here, entry)
  })
  return new Set(folder === undefined || hasEarlier ? pathsOf(incomplete) : [])
}

/** `--live` logs one empty result for all its downloads. */
export const liveMarkerIdOf = (task: string): string => `live-${task}`
export const isLiveMarker = ({ id, task }: Result): boolean => id === liveMarkerIdOf(task)

/** The files that came with `--live` from the same attempt, and that the command has deleted since. */
function listMirrored(
  store: FolderSnapshotStore,
  folder: string,
  { kind, task, attempts, copy }: Result,
  results: ReadonlyMap<string, Entry>,
): string[] {
  if (kind !== 'final' && kind !== 'interim') return []
  return [...store.placed.of(folder)].flatMap(([path, one]) => {
    const isOwn = one.task === (copy?.of === 'array' ? copy.id : task) && one.attempt === attempts?.last
    return isOwn && one.early === 'mirrored' && typeof one.local === 'object' && !results.has(path)
      ? path
      : []
  })
}

function wasMadeAfter(folder: string, unixMs: number): boolean {
  const { birthtimeMs, ctimeMs } = lstatSync(folder)
  // Without a birth time, Node.js reports 0 or the time of the last change.
  return birthtimeMs !== ctimeMs && Math.floor(birthtimeMs) > unixMs
}
