/** Gets a copy ready for a command. Results that their submitter has downloaded are moved back into it, for the next command. */

import { existsSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { MiB, notice } from '../../../../base/index.ts'
import { type Entry, haveSameStamps, isAtOrBelow, isFile, STATE_FOLDER_NAME } from '../../core/index.ts'
import { removeTree, statIfExists, staysInsideFolder, toReadError } from '../disk.ts'
import type { FilesOpRequest, SyncedWorkspace, WorkspaceSyncRequest } from '../operations.ts'
import { copyTree } from '../transfer/copy.ts'
import type { Greeting } from '../transfer/greeting.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import type { TransferredTreeRecord } from '../transfer/tree-record.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import { LocalFilePreloader, saveFileForReuse } from './file-preloader.ts'
import { greetForCopy, type PrefetchedFileTaker, readKeptPaths, syncFolderCopy } from './fill.ts'
import { findDamagedResults, type HeldResults } from './held-results.ts'
import type { RecentResults } from './recent-results.ts'
import { listRememberedPaths } from './remembered-paths.ts'
import { restoreResultsToCopy } from './restored-results.ts'
import { restoreOtherFiles, restoreRecentCheckpoints } from './resumed-files.ts'
import { recordUploadedBlobs, updateServerCopy } from './server-copy.ts'
import { folderIdOf, type Workspace, type Workspaces } from './workspaces.ts'

export class WorkerCopies {
  private readonly local = new LocalFilePreloader()
  /** The executions that have sent their hello through the nodes, and wait for the reply. */
  private readonly greetings = new Map<string, Greeting>()
  private readonly workspaces: Workspaces
  private readonly baselines: CopyBaselines
  private readonly held: HeldResults
  private readonly recent: RecentResults

  constructor(workspaces: Workspaces, baselines: CopyBaselines, held: HeldResults, recent: RecentResults) {
    this.workspaces = workspaces
    this.baselines = baselines
    this.held = held
    this.recent = recent
  }

  greet(request: FilesOpRequest<'greet'>): Uint8Array {
    const workspace = this.workspaces.take(request)
    const record = this.baselines.indexOf(workspace)
    const greeting = greetForCopy(
      workspace,
      record,
      undefined,
      this.recent.listChangeTimes(folderIdOf(workspace)),
    )
    this.greetings.set(request.execution, greeting)
    return greeting.encode()
  }

  async fill(
    request: WorkspaceSyncRequest,
    running: FilesOperationContext,
    takePrefetched?: PrefetchedFileTaker,
  ): Promise<SyncedWorkspace> {
    const { workspace: id, execution, server, from, isMember = false, resumes, syncsLater = false } = request
    const workspace =
      (this.greetings.has(execution) && this.workspaces.of(execution)) || this.workspaces.take(request)
    try {
      const isUpdate = workspace.state.server !== undefined
      if (isUpdate) this.baselines.discardLatestSetup(workspace)
      const record = this.baselines.indexOf(workspace)
      const left = resumes && this.held.find(resumes.execution)
      const greeted = this.greetings.get(execution)
      // The reply to an earlier hello does not know the revision from which the last attempt began.
      const isAnswered =
        !resumes && from.opening !== undefined && greeted !== undefined && greeted.old === record.whole
      this.greetings.delete(execution)
      const filled = await (isUpdate ? updateServerCopy : syncFolderCopy)(
        {
          workspace,
          record,
          from: isAnswered ? from : { ...from, opening: undefined },
          greeting: isAnswered ? greeted : greetForCopy(workspace, record, left?.about?.basis, []),
          findContent: (entry) => this.recent.find(folderIdOf(workspace), entry),
          isMember,
          takePrefetched,
          onBlobs: (blobs) => server && recordUploadedBlobs(workspace, blobs),
          fetch: (wanted) => this.returnWanted(id, workspace, wanted),
          preload: (files) =>
            this.local.preload(workspace, this.workspaces.ofSameOwner(workspace), files, running),
        },
        running,
      )
      const atMs = workspace.touch()
      const isResumed = resumes && left && left.about?.basis === record.hash
      if (isResumed) {
        const isUploaded = (path: string): boolean => record.find(path) !== undefined
        await restoreOtherFiles(workspace.folder, withoutDamaged(left, isUploaded), resumes.checkpoint)
      }
      this.baselines.forgetSyncs(workspace)
      record.barrier.add(dirname(workspace.folder))
      // After a failure, the record is read again without its seal.
      if (syncsLater) record.barrier.syncLater(() => this.baselines.dropIndex(workspace))
      else await record.barrier.sync()
      workspace.apply({ type: 'filled', execution, atMs, git: filled.git, server })
      if (!request.startsLater) await this.start({ execution })
      const detail = `${resumes?.checkpoint ? ' with only its checkpoints' : ' afresh'}, because the files of its last attempt could not be put back`
      const lost = notice('files.restarted', { task: 'the task', detail }).map(({ text }) => text)
      const notices = resumes && !isResumed ? { notices: [...(filled.notices ?? []), ...lost] } : {}
      return { ...filled, ...notices, ...this.listNeighbours(workspace) }
    } catch (thrown) {
      this.baselines.dropIndex(workspace)
      throw thrown
    } finally {
      this.local.end(workspace)
    }
  }

  /** From here on the copy owes its results, also after a power cut. */
  async start({ execution }: FilesOpRequest<'start'>): Promise<null> {
    const workspace = this.workspaces.get(execution)
    workspace.apply({ type: 'start', execution })
    await workspace.syncState()
    return null
  }

  async reenter({
    workspace: id,
    execution,
  }: FilesOpRequest<'reenter'>): Promise<Pick<SyncedWorkspace, 'folder' | 'git'> | null> {
    const workspace = this.workspaces.findOrRuleOut(({ holders }) => holders.includes(execution), id)
    if (!workspace?.allows({ type: 'reenter', execution })) return null
    const {
      folder,
      state: { git, server },
    } = workspace
    if (statIfExists(folder) === undefined) {
      this.workspaces.delete(workspace, server === undefined ? { resultsOf: execution } : { dataOf: server })
      return null
    }
    this.baselines.discardLatestSetup(workspace)
    workspace.apply({ type: 'reenter', execution })
    await workspace.syncState()
    return { folder, ...(git && { git }), ...this.listNeighbours(workspace) }
  }

  join({ execution, beside }: FilesOpRequest<'join'>): Promise<boolean> {
    return this.workspaces.inTurn(beside, async () => {
      const workspace = this.workspaces.get(beside)
      if ((this.workspaces.of(execution) ?? workspace) !== workspace) return false
      workspace.apply({ type: 'join', execution })
      await workspace.syncState()
      return true
    })
  }

  release({ execution }: FilesOpRequest<'release'>): Promise<null> {
    this.greetings.delete(execution)
    return this.workspaces.inTurn(execution, async () => {
      const workspace = this.workspaces.of(execution)
      workspace?.apply({ type: 'release', execution })
      await workspace?.syncState()
      return null
    })
  }

  async restore(
    { execution, below, from }: FilesOpRequest<'restore'>,
    running: FilesOperationContext,
  ): Promise<null> {
    const workspace = this.workspaces.get(execution)
    const to = join(workspace.folder, below)
    if (!staysInsideFolder(workspace.folder, below))
      throw toReadError('it is a link, or lies behind one', below)
    // Clears the download's staging folder, because an earlier command may have left links in it.
    if (!isAtOrBelow(workspace.folder, to.replace(/\/$/, '')))
      removeTree(join(dirname(to), STATE_FOLDER_NAME))
    const { told } = await copyTree({ from, to, makesParents: true }, running)
    const { placed } = this.baselines.indexOf(workspace).list()
    for (const path of told.deleted)
      if (placed.has(`${below}/${path}`) && staysInsideFolder(to, dirname(path)))
        rmSync(`${to}/${path}`, { force: true })
    return null
  }

  async restoreRecent({ execution, below, previous }: FilesOpRequest<'restoreRecent'>): Promise<string[]> {
    const left = this.held.find(previous)
    if (left === undefined) return []
    const workspace = this.workspaces.get(execution)
    const warnings = await restoreRecentCheckpoints(workspace.folder, left, below, findDamagedResults(left))
    await this.baselines.syncChanges(workspace)
    return warnings
  }

  /** Does nothing once the execution has ended. */
  async saveCheckpoints({ execution, below }: FilesOpRequest<'saveCheckpoints'>): Promise<null> {
    const workspace = this.workspaces.of(execution)
    const event = { type: 'synced', execution, atMs: Date.now() } as const
    if (!workspace?.allows(event)) return null
    await this.baselines
      .syncOf(workspace)
      .syncCheckpoints(workspace, this.baselines.read(workspace).before, below)
    if (workspace.allows(event)) workspace.apply(event)
    return null
  }

  /** Deletes results that their submitter has downloaded, and keeps their files for the next command. */
  acknowledge({ execution }: FilesOpRequest<'acknowledge'>): null {
    // The submitter cannot have results that are not collected.
    if (this.workspaces.of(execution) !== undefined) return null
    const workspace = this.workspaces.at(this.held.placeOf(execution))
    const held = workspace && this.held.find(execution)
    if (workspace !== undefined && held !== undefined) {
      const files = held.entries.filter(isFile)
      // An execution that still waits for its whole list has not looked at the copy yet.
      const isUntouched = (holder: string): boolean =>
        this.greetings.has(holder) && this.greetings.get(holder)?.wishes.changes === undefined
      if (workspace.state.holders.every(isUntouched) && !workspace.state.server)
        restoreResultsToCopy(workspace, held.folder, files)
      else for (const entry of files) if (entry.size >= MiB) saveFileForReuse(workspace, held.folder, entry)
    }
    this.held.forget(execution)
    return null
  }

  private listNeighbours(workspace: Workspace): Pick<SyncedWorkspace, 'copies' | 'keep' | 'remembered'> {
    return {
      copies: this.workspaces.listOfFolder(workspace).map(({ folder }) => folder),
      keep: [...readKeptPaths(workspace).keep],
      remembered: listRememberedPaths(this.workspaces, workspace),
    }
  }

  /** Moves stored results into the copy if the new upload lists them unchanged. That proves their download, even before it is acknowledged. */
  private returnWanted(id: string, workspace: Workspace, wanted: TransferredTreeRecord): void {
    for (const execution of this.held.list()) {
      const place = this.held.placeOf(execution)
      const held =
        place !== undefined && this.workspaces.isCopyOf(place, id) ? this.held.find(execution) : undefined
      if (held === undefined || this.workspaces.of(execution) !== undefined) continue
      const files = held.entries.filter(isFile).filter((entry) => {
        const source = wanted.find(entry.path)?.source
        return source !== undefined && haveSameStamps(source, entry)
      })
      if (files.length === 0) continue
      // The list changes first, because a listed file that is missing counts as damaged.
      const moved = new Set<Entry>(files)
      this.held.keep(execution, { ...held, entries: held.entries.filter((entry) => !moved.has(entry)) })
      restoreResultsToCopy(workspace, held.folder, files)
    }
  }
}

/** @param hasOtherVersion without one, what is left of a file stays, as it would at home. */
function withoutDamaged(left: StoredFileTree, hasOtherVersion: (path: string) => boolean): StoredFileTree {
  const damaged = findDamagedResults(left)
  const isLeftOut = (path: string): boolean => hasOtherVersion(path) || !existsSync(`${left.folder}/${path}`)
  return { ...left, entries: left.entries.filter(({ path }) => !damaged.has(path) || !isLeftOut(path)) }
}
