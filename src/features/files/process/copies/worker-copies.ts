/**
 * The worker's side: the copies in which commands run, and their results. Results are moved out of the copy when the command has ended, so that nothing
 * can change them until their submitter has them. Then they are moved back, for the next command.
 */

import { existsSync, lstatSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { CodedError, LIMITS, MiB, notice, tryOrUndefined } from '../../../../base/index.ts'
import { filesOpenForWriting, ignoresModes } from '../../../../os/index.ts'
import {
  type Entry,
  filterEntries,
  haveSameStamps,
  indexByPath,
  isAtOrBelow,
  isFile,
  isOfAllAttempts,
  STATE_FOLDER_NAME,
  setupFileOf,
  withAncestors,
  withUploadedMode,
} from '../../core/index.ts'
import { WriteBarrier } from '../barrier.ts'
import { isBlank } from '../damage.ts'
import {
  listFolderIfExists,
  readNonEmptyText,
  readTopMode,
  removeTree,
  setOwnMtime,
  statIfExists,
  staysInsideFolder,
  systemErrorCode,
  toReadError,
} from '../disk.ts'
import type {
  CollectedResults,
  FilesOpRequest,
  FileTreeDescriptor,
  PathLeftOnWorker,
  SyncedWorkspace,
  WorkspaceSyncRequest,
} from '../operations.ts'
import { KeyedSerialQueue } from '../serial-queue.ts'
import { buildCheckpointTree } from '../store/checkpoints.ts'
import { copyTree } from '../transfer/copy.ts'
import type { Greeting } from '../transfer/opening.ts'
import { ServedTree } from '../transfer/served-tree.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import type { TransferredTreeRecord } from '../transfer/tree-record.ts'
import type { TreeMetadata } from '../transfer/wire.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import { sizeOf } from '../walk.ts'
import {
  type CopyBaseline,
  collectResults,
  countEmptyFolders,
  findCopyChanges,
  listLostProperties,
} from './changes.ts'
import { FolderCopyIndex, type PartialScanScope } from './copy-index.ts'
import { RunningCopySync } from './copy-sync.ts'
import { LocalFilePreloader, saveFileForReuse } from './file-preloader.ts'
import { greetForCopy, readKeptPaths, syncFolderCopy, writeKeptPaths } from './fill.ts'
import { findDamagedResults, HeldResults } from './held-results.ts'
import { trimLostAppends } from './lost-appends.ts'
import { RecentResults } from './recent-results.ts'
import { restoreResultsToCopy } from './restored-results.ts'
import { LOG_FILE_PATTERN, restoreOtherFiles, restoreRecentCheckpoints } from './resumed-files.ts'
import { readServerState, recordDownloadedVersions, updateServerCopy } from './server-copy.ts'
import { discardInterruptedSetup, recordWhatSetupMade } from './setup-record.ts'
import type { TaskFileStorage } from './task-file-storage.ts'
import { folderIdOf, type Workspace, Workspaces } from './workspaces.ts'

export class WorkerCopies {
  private readonly root: string
  readonly workspaces: Workspaces
  private readonly held: HeldResults
  private ignoresModes: boolean | undefined
  private readonly kept: TaskFileStorage
  private readonly local = new LocalFilePreloader()
  /** The records of recently used copies, keyed by `Workspace.place`. */
  private readonly records = new Map<string, FolderCopyIndex>()
  /** A copy keeps its barrier when its record is dropped, or a late batch would seal a newer record. */
  private readonly barriers = new Map<string, WriteBarrier>()
  private readonly syncs = new WeakMap<FolderCopyIndex, RunningCopySync>()
  private readonly recent = new RecentResults()
  private readonly collecting = new KeyedSerialQueue()
  /** The executions that have sent their hello through the nodes, and wait for the reply. */
  private readonly greetings = new Map<string, Greeting>()

  /** @param folder the `files` subfolder of the node's data directory. */
  constructor(folder: string, kept: TaskFileStorage) {
    this.root = folder
    this.workspaces = new Workspaces(join(folder, 'workspaces'))
    this.held = new HeldResults(join(folder, 'held'))
    this.kept = kept
  }

  greet({ workspace: id, name, execution, server }: FilesOpRequest<'greet'>): Uint8Array {
    const workspace = this.workspaces.take(id, name, execution, server)
    const record = this.recordOf(workspace)
    const greeting = greetForCopy(
      workspace,
      record,
      undefined,
      this.recent.listChangeTimes(folderIdOf(workspace)),
    )
    this.greetings.set(execution, greeting)
    return greeting.encode()
  }

  async fill(request: WorkspaceSyncRequest, running: FilesOperationContext): Promise<SyncedWorkspace> {
    const { workspace: id, name, execution, from, isMember = false, resumes, syncsLater = false } = request
    const workspace =
      (this.greetings.has(execution) && this.workspaces.of(execution)) ||
      this.workspaces.take(id, name, execution, request.server)
    try {
      const isUpdate = this.workspaces.serverAt(workspace.place) !== undefined
      if (isUpdate) this.discardLatestSetup(workspace)
      const record = this.recordOf(workspace)
      const left = resumes && this.held.find(resumes.execution)
      const greeted = this.greetings.get(execution)
      const isAnswered = from.opening !== undefined && greeted !== undefined && greeted.old === record.whole
      this.greetings.delete(execution)
      const filled = await (isUpdate ? updateServerCopy : syncFolderCopy)(
        {
          workspace,
          record,
          from: isAnswered ? from : { ...from, opening: undefined },
          greeting: isAnswered ? greeted : greetForCopy(workspace, record, left?.about?.basis, []),
          findContent: (entry) => this.recent.find(folderIdOf(workspace), entry),
          isMember,
          fetch: (wanted) => this.returnWanted(id, workspace, wanted),
          preload: (files) =>
            this.local.preload(workspace, this.workspaces.ofSameOwner(workspace), files, running),
        },
        running,
      )
      writeFileSync(
        workspace.stateFile('filled'),
        isOfAllAttempts(execution) ? JSON.stringify({ git: filled.git }) : '',
      )
      const isResumed = resumes && left && left.about?.basis === record.hash
      if (isResumed) {
        const isUploaded = (path: string): boolean => record.find(path) !== undefined
        await restoreOtherFiles(workspace.folder, withoutDamaged(left, isUploaded), resumes.checkpoint)
      }
      this.syncs.delete(record)
      if (!syncsLater) await record.barrier.sync()
      if (request.server !== undefined) this.workspaces.reserveForServer(workspace, request.server)
      rmSync(workspace.stateFile('filling'))
      this.workspaces.addState(workspace, record.barrier)
      // After a failure, the record is read again without its seal.
      if (syncsLater) record.barrier.syncLater(() => this.dropRecord(workspace.place))
      else await record.barrier.sync()
      const detail = ' with only its checkpoints, because the files of its last attempt could not be put back'
      const lost = notice('files.restarted', { task: 'the task', detail }).map(({ text }) => text)
      const notices = resumes && !isResumed ? { notices: [...(filled.notices ?? []), ...lost] } : {}
      return { ...filled, ...notices, ...this.listNeighbours(workspace) }
    } catch (thrown) {
      // Release the workspace but leave the files received so far, for the next execution to reuse.
      this.dropRecord(workspace.place)
      this.workspaces.giveBack(execution)
      throw thrown
    } finally {
      this.local.end(workspace)
    }
  }

  reenter({ execution }: FilesOpRequest<'reenter'>): Pick<SyncedWorkspace, 'folder' | 'git'> | null {
    const workspace = this.workspaces.of(execution)
    if (
      workspace === undefined ||
      !existsSync(workspace.folder) ||
      existsSync(workspace.stateFile('filling'))
    )
      return null
    this.discardLatestSetup(workspace)
    const saved = tryOrUndefined(() => JSON.parse(readNonEmptyText(workspace.stateFile('filled')) ?? ''))
    return { ...saved, folder: workspace.folder, ...this.listNeighbours(workspace) }
  }

  private listNeighbours(workspace: Workspace): Pick<SyncedWorkspace, 'copies' | 'keep'> {
    return { copies: this.workspaces.listCopies(workspace), keep: [...readKeptPaths(workspace).keep] }
  }

  /** Undoes an interrupted setup, and spares the files that earlier attempts have made in the same copy. */
  private discardLatestSetup(workspace: Workspace): void {
    const beganMs = statIfExists(setupFileOf(workspace.folder))?.mtimeMs
    if (beganMs !== undefined)
      discardInterruptedSetup(workspace, { ...this.stateOf(workspace).before, beganMs })
  }

  join({ execution, beside }: FilesOpRequest<'join'>): null {
    this.workspaces.join(this.workspaceOf(beside).place, execution)
    return null
  }

  async restore(
    { execution, below, from }: FilesOpRequest<'restore'>,
    running: FilesOperationContext,
  ): Promise<null> {
    const workspace = this.workspaceOf(execution)
    const to = join(workspace.folder, below)
    if (!staysInsideFolder(workspace.folder, below))
      throw toReadError('it is a link, or lies behind one', below)
    // Clears the download's staging folder, because an earlier command may have left links in it.
    if (!isAtOrBelow(workspace.folder, to.replace(/\/$/, '')))
      removeTree(join(dirname(to), STATE_FOLDER_NAME))
    const { told } = await copyTree({ from, to, makesParents: true }, running)
    const { placed } = this.recordOf(workspace).list()
    for (const path of told.deleted)
      if (placed.has(`${below}/${path}`) && staysInsideFolder(to, dirname(path)))
        rmSync(`${to}/${path}`, { force: true })
    return null
  }

  async restoreRecent({ execution, below, previous }: FilesOpRequest<'restoreRecent'>): Promise<string[]> {
    const left = this.held.find(previous)
    if (left === undefined) return []
    const workspace = this.workspaceOf(execution)
    const warnings = await restoreRecentCheckpoints(workspace.folder, left, below, findDamagedResults(left))
    await this.syncChanges(workspace)
    return warnings
  }

  /** Does nothing once the execution has ended. */
  async saveCheckpoints({ execution, below }: FilesOpRequest<'saveCheckpoints'>): Promise<null> {
    const workspace = this.workspaces.of(execution)
    if (workspace)
      await this.syncOf(workspace).syncCheckpoints(workspace, this.stateOf(workspace).before, below)
    return null
  }

  /** The members of a shared copy take turns, or each of the last two could leave the results to the other. */
  collect(request: FilesOpRequest<'collect'>): Promise<CollectedResults> {
    const { place = request.execution } = this.workspaces.of(request.execution) ?? {}
    return this.collecting.run(place, () => this.collectInTurn(request))
  }

  private async collectInTurn(request: FilesOpRequest<'collect'>): Promise<CollectedResults> {
    const { execution, keptMs = LIMITS.resultsKeptMs, isInterrupted, hasCheckpoints } = request
    const server = this.workspaces.ofServer(execution)
    if (server !== undefined) return this.leaveServerCopy(server, execution)
    const workspace = this.workspaces.of(execution)
    // A member's results stay in a shared copy. And a manifest that calls checkpoints complete must not reach the disk before them.
    if (workspace && (hasCheckpoints || this.workspaces.holders(workspace.place).length > 1))
      await this.syncChanges(workspace)
    const held = this.held.find(execution) ?? this.hold(request)
    const { entries, deleted, stays = [], about } = held
    if (keptMs !== LIMITS.resultsKeptMs) this.kept.keepUntil(execution, Date.now() + keptMs)
    const hasOnlyTopMode = about?.topMode !== undefined && entries.length + deleted.length === 0
    if (hasOnlyTopMode || entries.length + deleted.length > 0) await this.held.sync(execution, held)
    if (workspace && !isInterrupted) this.recent.add(folderIdOf(workspace), held)
    if (workspace && isInterrupted) {
      await this.barriers.get(workspace.place)?.sync()
      // Breaks the seal: a write of the command may have reached the disk without the new stamps of its file.
      setOwnMtime(workspace.record, Date.now())
      this.dropRecord(workspace.place)
    }
    this.workspaces.giveBack(execution)
    const folders = hasOnlyTopMode ? 1 : countEmptyFolders(entries)
    return {
      files: entries.filter(({ kind }) => kind !== 'folder').length,
      bytes: sizeOf(entries).bytes,
      deleted: deleted.slice(0, LIMITS.deletedNamesMax),
      ...(folders > 0 && { folders }),
      ...(stays.length > 0 && { stays }),
    }
  }

  /** Counts the data of a server, which stays where it is. */
  private leaveServerCopy(workspace: Workspace, execution: string): CollectedResults {
    this.discardLatestSetup(workspace)
    writeFileSync(workspace.stateFile('ended'), '')
    this.workspaces.giveBack(execution)
    const { entries, deleted } = this.listServerData(workspace)
    return { ...sizeOf(entries), deleted: deleted.slice(0, LIMITS.deletedNamesMax) }
  }

  private listServerData(workspace: Workspace): { entries: Entry[]; deleted: string[] } {
    const { entries, gone } = findCopyChanges(workspace.folder, this.stateOf(workspace).before, {})
    for (const { path } of entries) gone.delete(path)
    return { entries: this.withKnownModes(workspace, entries), deleted: [...gone] }
  }

  private serverTree(workspace: Workspace, hasEnded: boolean): ServedTree {
    const [{ folder }, { entries, deleted }, { about }] = [
      workspace,
      this.listServerData(workspace),
      this.stateOf(workspace),
    ]
    recordDownloadedVersions(workspace, entries)
    const unseen = [...(about.unseen ?? []), ...readServerState(workspace).refused]
    const tree = { folder, within: folder, entries, deleted: hasEnded ? deleted : [] }
    return new ServedTree({ ...tree, about: { ...about, unseen }, tolerates: 'changes' })
  }

  async deleteServerCopy({ server }: FilesOpRequest<'deleteServerCopy'>): Promise<null> {
    const place = this.workspaces.findServerPlace(server)
    if (place === undefined) return null
    for (const execution of this.workspaces.holders(place)) this.workspaces.giveBack(execution)
    this.dropRecord(place)
    await this.kept.deleteCopy(place)
    return null
  }

  /** Collects the results and frees the copies of all executions not listed. Those are orphans: the node stopped, or their end is unproven. */
  async collectAllBut(executions: readonly string[]): Promise<void> {
    for (const execution of this.workspaces
      .holders()
      .filter((one) => !executions.includes(one) && !isOfAllAttempts(one))) {
      try {
        const { files } = await this.collect({ execution, isInterrupted: true })
        if (files === 0) this.held.forget(execution)
      } catch (thrown) {
        // Cleanup must continue on a full disk. The copy is left unchanged until the next cleanup.
        if (systemErrorCode(thrown) === '') throw thrown
      }
    }
  }

  forget(execution: string, isHome: boolean): void {
    this.greetings.delete(execution)
    this.workspaces.giveBack(execution)
    const place = isHome ? this.held.placeOf(execution) : undefined
    const workspace = this.workspaces.at(place)
    const held = workspace && this.held.find(execution)
    if (workspace !== undefined && held !== undefined) {
      const files = held.entries.filter(isFile)
      // An execution that still waits for its whole list has not looked at the copy yet.
      const isUntouched = (holder: string): boolean =>
        this.greetings.has(holder) && this.greetings.get(holder)?.wishes.changes === undefined
      if (this.workspaces.holders(place).every(isUntouched) && !this.workspaces.serverAt(workspace.place))
        restoreResultsToCopy(workspace, held.folder, files)
      else for (const entry of files) if (entry.size >= MiB) saveFileForReuse(workspace, held.folder, entry)
    }
    this.held.forget(execution)
  }

  /** Returns the stored results of a finished execution, ready to serve. @throws CodedError `files.forgotten` */
  heldTree(execution: string): ServedTree {
    const server = this.workspaces.ofServer(execution)
    if (server !== undefined) return this.serverTree(server, true)
    if (this.workspaces.of(execution) === undefined && this.held.find(execution) === undefined) {
      const workspace = this.workspaces.at(this.held.placeOf(execution))
      const isLast = workspace && this.workspaces.wasLastUsedBy(workspace.place, execution)
      this.held.rebuild(execution, isLast ? this.stateOf(workspace).about : { folderTimes: [] })
    }
    return this.held.serve(execution)
  }

  /** Returns the files that a running execution has created or changed so far. @throws CodedError `files.forgotten` */
  madeTree(execution: string): ServedTree {
    const server = this.workspaces.ofServer(execution)
    if (server !== undefined) return this.serverTree(server, false)
    const workspace = this.workspaceOf(execution)
    const { before, about } = this.stateOf(workspace)
    const entries = this.withKnownModes(workspace, findCopyChanges(workspace.folder, before, {}).entries)
    const { folder } = workspace
    return new ServedTree({ folder, within: folder, entries, about, tolerates: 'changes' })
  }

  listMade({ execution, below: paths }: FilesOpRequest<'listMade'>): Exclude<Entry, { kind: 'folder' }>[] {
    const workspace = this.workspaceOf(execution)
    const { before } = this.stateOf(workspace)
    const made = paths.flatMap((below) => findCopyChanges(workspace.folder, before, { below }).entries)
    return [...indexByPath(this.withKnownModes(workspace, made)).values()].filter(
      (one) => one.kind !== 'folder',
    )
  }

  /** `seen` has the uploaded versions, because a submitter forgets its snapshot when a keeper has it. */
  liveTree({ only, deleted, ...scope }: Extract<FileTreeDescriptor, { kind: 'live' }>): ServedTree {
    const workspace = this.workspaceOf(scope.execution)
    const [{ folder }, record, chosen] = [workspace, this.recordOf(workspace), new Set(only)]
    const entries = withAncestors(this.listMade(scope).filter(({ path }) => chosen.has(path)))
    const about = { basis: record.hash, seen: entries.flatMap(({ path }) => record.entryAt(path) ?? []) }
    if (this.workspaces.serverAt(workspace.place)) recordDownloadedVersions(workspace, entries)
    const gone = deleted.filter((path) => record.entryAt(path) === undefined)
    return new ServedTree({ folder, within: folder, entries, deleted: gone, about, tolerates: 'changes' })
  }

  /** Returns an execution's complete checkpoints in the subfolder `below`. @throws CodedError `files.forgotten` */
  checkpointTree(execution: string, below: string): ServedTree {
    const held = this.held.find(execution)
    if (held !== undefined) {
      const entries = filterEntries(held.entries, ({ path }) => isAtOrBelow(path, below))
      const damaged = findDamagedResults({ ...held, entries })
      return buildCheckpointTree({
        ...held,
        // A damaged file counts as still being written, so the submitter keeps its own version.
        entries: entries.map((one) =>
          damaged.has(one.path) ? { ...one, mtimeMs: Number.POSITIVE_INFINITY } : one,
        ),
        below,
        nowMs: held.completeUntilMs ?? 0,
        open: new Map(),
      })
    }
    const workspace = this.workspaceOf(execution)
    const { folder } = workspace
    const { entries: found, gone } = findCopyChanges(folder, this.stateOf(workspace).before, { below })
    const entries = this.withKnownModes(workspace, found)
    for (const { path } of entries) gone.delete(path)
    const open = entries.length === 0 ? new Map() : filesOpenForWriting(folder)
    return buildCheckpointTree({ folder, entries, deleted: [...gone], below, nowMs: Date.now(), open })
  }

  /** Resolves a path of an execution to its location in the folder copy or the stored results. @throws CodedError `files.forgotten` */
  locate({ workspace: id, execution, path }: FilesOpRequest<'locate'>): string {
    const own = this.workspaces.of(execution)
    if (own !== undefined) return join(own.folder, path)
    // Resolve `.` and `..` only in the folder copy: the stored results are just part of the folder, under a different name.
    const held = /^\.\.?(\/|$)/.test(path) ? undefined : this.held.find(execution)
    const folders = [held, this.workspaces.lastOf(id, execution)].flatMap((one) => one?.folder ?? [])
    const found = folders.map((folder) => join(folder, path))
    const location = found.find((one) => statIfExists(one) !== undefined) ?? found.at(-1)
    if (location === undefined) throw new CodedError('files.forgotten', { id: execution })
    return location
  }

  private recordOf(workspace: Workspace): FolderCopyIndex {
    // Discard the cached record if cleanup has deleted the folder copy.
    if (!existsSync(workspace.record)) this.dropRecord(workspace.place)
    const barrier = this.barriers.get(workspace.place) ?? new WriteBarrier()
    const record = this.records.get(workspace.place) ?? new FolderCopyIndex(workspace, barrier)
    this.barriers.set(workspace.place, barrier)
    this.records.set(workspace.place, record)
    if (this.records.size > LIMITS.cachedFoldersMax)
      this.dropRecord([...this.records.keys()].find((place) => this.workspaces.holders(place).length === 0))
    return record
  }

  private syncOf(workspace: Workspace): RunningCopySync {
    const record = this.recordOf(workspace)
    const sync = this.syncs.get(record) ?? new RunningCopySync(record.barrier)
    this.syncs.set(record, sync)
    return sync
  }

  private syncChanges(workspace: Workspace): Promise<void> {
    return this.syncOf(workspace).syncChanges(
      workspace,
      () => this.stateOf(workspace, this.recordOf(workspace).focus()).before,
    )
  }

  private dropRecord(place = ''): void {
    this.records.get(place)?.unwatch()
    this.records.delete(place)
  }

  private stateOf(
    workspace: Workspace,
    focus?: PartialScanScope,
  ): { before: CopyBaseline; about: TreeMetadata } {
    const record = this.recordOf(workspace)
    const beganMs = statIfExists(workspace.stateFile('filled'))?.mtimeMs
    const before = { ...readKeptPaths(workspace), ...record.list(focus?.paths), beganMs, focus }
    const unseen = record.missing().map(({ path }) => path)
    return {
      before,
      about: { basis: record.hash, unseen, folderTimes: [], isByRoot: process.getuid?.() === 0 },
    }
  }

  private withKnownModes(workspace: Workspace, results: Entry[]): Entry[] {
    this.ignoresModes ??= ignoresModes(this.root)
    if (!this.ignoresModes) return results
    const record = this.recordOf(workspace)
    return results.map((one) => withUploadedMode(one, record.entryAt(one.path)))
  }

  private workspaceOf(execution: string): Workspace {
    const workspace = this.workspaces.of(execution)
    if (workspace === undefined) throw new CodedError('files.forgotten', { id: execution })
    return workspace
  }

  private hold({ execution, hasExited, saving, isInterrupted }: FilesOpRequest<'collect'>): StoredFileTree {
    const workspace = this.workspaceOf(execution)
    const folder = this.held.treeFolderOf(execution)
    // In a shared copy, only the last array member to leave collects the results of all.
    if (existsSync(workspace.stateFile('filling')) || this.workspaces.holders(workspace.place).length > 1)
      return this.held.keep(execution, { folder, entries: [], deleted: [] })
    if (isOfAllAttempts(execution)) this.discardLatestSetup(workspace)
    const { before, about } = this.stateOf(workspace, this.recordOf(workspace).focus())
    if (discardInterruptedSetup(workspace, before))
      return this.held.keep(execution, { folder, entries: [], deleted: [] })
    const { ctimeMs, mtimeMs } = lstatSync(workspace.folder)
    const hasChmod = ctimeMs !== mtimeMs && ctimeMs > (before.beganMs ?? ctimeMs)
    const topMode = readTopMode(workspace.folder)
    const isUnsynced = isInterrupted === true && !this.recordOf(workspace).isTrusted
    const collected = collectResults(workspace.folder, before.placed, folder, { ...before, isUnsynced })
    const { stays, folderTimes } = collected
    // The files of a renamed folder look untouched, so they must not be deleted under their old names.
    const deleted = isUnsynced ? [] : collected.deleted
    const found = this.withKnownModes(workspace, collected.entries)
    const entries = isInterrupted ? trimLostAppends(folder, found, before) : found
    const hasTopMode = !this.ignoresModes && (hasChmod || entries.length + deleted.length > 0)
    const left = stays.filter(({ because }) => because === 'leads_out' || because === 'too_deep')
    const { keep, kept } = readKeptPaths(workspace)
    if (left.length > 0) writeKeptPaths(workspace, { keep, kept: [...kept, ...left.map(({ path }) => path)] })
    recordWhatSetupMade(workspace, entries, this.recordOf(workspace), before.beganMs)
    writeFileSync(workspace.stateFile('ended'), '')
    this.held.setPlace(execution, workspace.place)
    // The exit code does not show a save after TERM if a shell around the program has died of that signal.
    const hasSaved =
      saving !== undefined &&
      entries
        .filter(isFile)
        .some(
          ({ path, mtimeMs }) =>
            mtimeMs > saving.termUnixMs && isAtOrBelow(path, saving.below) && !LOG_FILE_PATTERN.test(path),
        )
    // The cutoff for judging checkpoints complete. A killed command may have been writing, and a power cut loses what was not synced.
    const completeUntilMs =
      hasExited || hasSaved
        ? Date.now() + LIMITS.checkpointSettledMs
        : Math.max(statIfExists(workspace.stateFile('synced'))?.mtimeMs ?? 0, saving?.termUnixMs ?? 0)
    const named = [
      ...(saving ? listRecentCheckpoints({ folder, entries }, saving.below, completeUntilMs) : []),
      ...writtenBeside(workspace, before.beganMs),
      ...stays,
      ...listLostProperties(folder, entries),
    ]
      .slice(0, LIMITS.placedNamesMax)
      .map((one) => ({ ...one, path: one.path.slice(0, LIMITS.fileNameBytesMax) }))
    return this.held.keep(execution, {
      folder,
      entries,
      deleted,
      about: { ...about, folderTimes, ...(hasTopMode && { topMode }) },
      completeUntilMs,
      stays: named,
      damaged: isInterrupted ? listBlankFiles(folder, entries, this.recordOf(workspace)) : [],
    })
  }

  /** Moves stored results into the copy if the new upload lists them unchanged. That proves their download, even before it is acknowledged. */
  private returnWanted(id: string, workspace: Workspace, wanted: TransferredTreeRecord): void {
    for (const name of listFolderIfExists(join(this.root, 'held'))) {
      const execution = decodeURIComponent(name)
      const place = this.held.placeOf(execution)
      const held =
        place !== undefined && this.workspaces.isCopyOf(place, id) ? this.held.find(execution) : undefined
      if (held === undefined) continue
      const files = held.entries.filter(isFile).filter((entry) => {
        const source = wanted.find(entry.path)?.source
        return source !== undefined && haveSameStamps(source, entry)
      })
      const moved = new Set<Entry>(restoreResultsToCopy(workspace, held.folder, files))
      if (moved.size > 0)
        this.held.keep(execution, { ...held, entries: held.entries.filter((entry) => !moved.has(entry)) })
    }
  }
}

/** The files of an interrupted command of which only the name or the size has reached the disk. */
function listBlankFiles(folder: string, entries: readonly Entry[], record: FolderCopyIndex): string[] {
  const wasFilled = (path: string): boolean =>
    record.hash === undefined || Boolean(record.find(path)?.local.size)
  return entries
    .filter(isFile)
    .flatMap(({ path, size }) => ((size === 0 ? wasFilled(path) : isBlank(`${folder}/${path}`)) ? path : []))
}

/** @param hasOtherVersion without one, what is left of a file stays, as it would at home. */
function withoutDamaged(left: StoredFileTree, hasOtherVersion: (path: string) => boolean): StoredFileTree {
  const damaged = findDamagedResults(left)
  const isLeftOut = (path: string): boolean => hasOtherVersion(path) || !existsSync(`${left.folder}/${path}`)
  return { ...left, entries: left.entries.filter(({ path }) => !damaged.has(path) || !isLeftOut(path)) }
}

/** The first checkpoint that was written too shortly before the end to count as complete. */
function listRecentCheckpoints(
  results: Pick<StoredFileTree, 'folder' | 'entries'>,
  below: string,
  nowMs: number,
): PathLeftOnWorker[] {
  const { withheld = [] } = buildCheckpointTree({
    ...results,
    deleted: [],
    below,
    nowMs,
    open: new Map(),
  }).about
  const path = withheld.find((one) => !LOG_FILE_PATTERN.test(one))
  return path === undefined ? [] : [{ path: `${below}/${path}`, because: 'recent' }]
}

/** Finds the paths that a command has written beside its folder, such as `../results`. */
function writtenBeside({ folder }: Workspace, beganMs = 0): PathLeftOnWorker[] {
  const own = [basename(folder), STATE_FOLDER_NAME, basename(setupFileOf(folder))]
  return listFolderIfExists(dirname(folder))
    .filter((name) => !own.includes(name))
    .filter((name) => (statIfExists(join(dirname(folder), name))?.ctimeMs ?? 0) >= beganMs)
    .map((name) => ({ path: `../${name}`, because: 'outside' }))
}
