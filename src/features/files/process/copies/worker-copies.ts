/** Gets a copy ready for a command. Results that their submitter has downloaded are moved back into it, for the next command. */

import { existsSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isAtOrBelow, MiB, notice, tryOrUndefined } from '../../../../base/index.ts'
import {
  type Entry,
  haveSameStamps,
  isFile,
  isLogPath,
  pathsOf,
  REPLACED_DATA_FOLDER,
  STATE_FOLDER_NAME,
} from '../../core/index.ts'
import { hideDatasets, keepResumedFiles } from '../datasets/installed-datasets.ts'
import { removeTree, statIfExists, staysInsideFolder, toReadError } from '../disk.ts'
import type { TransferSource } from '../protocol.ts'
import { copyTree } from '../transfer/copy.ts'
import type { Greeting } from '../transfer/greeting.ts'
import type { FilesOperationContext } from '../transfer/transfer.ts'
import type { TransferredTreeRecord } from '../transfer/tree-record.ts'
import type { StoredFileTree } from '../tree-manifests.ts'
import type { CheckpointFolder } from './checkpoint-watcher.ts'
import type { CopyBaselines } from './copy-baselines.ts'
import { LocalFilePreloader, saveFileForReuse } from './file-preloader.ts'
import {
  greetForCopy,
  type PrefetchedFileTaker,
  readKeptPaths,
  type SyncedCopy,
  syncFolderCopy,
} from './fill.ts'
import { type FolderCopies, type FolderCopy, folderIdOf, type WantedCopy } from './folder-copies.ts'
import { findDamagedResults, type HeldResults } from './held-results.ts'
import type { RecentResults } from './recent-results.ts'
import { listRememberedPaths } from './remembered-paths.ts'
import { restoreResultsToCopy } from './restored-results.ts'
import { downloadOtherFiles, restoreOtherFiles, restoreRecentCheckpoints } from './resumed-files.ts'
import { recordUploadedBlobs, updateServerCopy } from './server-copy.ts'

export interface FillRequest extends WantedCopy {
  readonly from: TransferSource
  readonly isMember?: boolean | undefined
  /** The `id` of a `prefetch` whose files are used. */
  readonly prefetched?: string | undefined
  /** The answer does not wait for the disk, because nothing is acknowledged yet. */
  readonly syncsLater?: boolean | undefined
  /** The copy is complete only after `restoreCheckpoints`, and `startCopy` follows that. */
  readonly startsLater?: boolean | undefined
  /** The files from which this attempt resumes: those of an earlier `execution` here, or the `others` that its submitter has stored. */
  readonly resumes?:
    | {
        readonly execution?: string
        readonly others?: TransferSource
        readonly checkpoint?: string | undefined
      }
    | undefined
}

type OfExecution = { readonly execution: string }
/** `below` is the folder of `--checkpoint`. */
type OfCheckpoints = OfExecution & { readonly below: string }

export class WorkerCopies {
  private readonly local = new LocalFilePreloader()
  /** The executions that have sent their hello through the nodes, and wait for the reply. */
  private readonly greetings = new Map<string, Greeting>()
  private readonly copies: FolderCopies
  private readonly baselines: CopyBaselines
  private readonly held: HeldResults
  private readonly recent: RecentResults

  constructor(copies: FolderCopies, baselines: CopyBaselines, held: HeldResults, recent: RecentResults) {
    this.copies = copies
    this.baselines = baselines
    this.held = held
    this.recent = recent
  }

  /** Takes a copy for `fill`. @returns the hello of its transfer, in base64. */
  take(request: WantedCopy): string {
    const copy = this.copies.take(request)
    const record = this.baselines.indexOf(copy)
    const greeting = greetForCopy(copy, record, undefined, this.recent.listChangeTimes(folderIdOf(copy)))
    this.greetings.set(request.execution, greeting)
    return Buffer.from(greeting.encode()).toString('base64')
  }

  /** Updates a copy to match the tree that the submitter serves. It can be repeated after `release`. */
  async fill(
    request: FillRequest,
    running: FilesOperationContext,
    takePrefetched?: PrefetchedFileTaker,
  ): Promise<SyncedCopy> {
    const { folderId, execution, server, from, isMember = false, resumes, syncsLater = false } = request
    const copy = (this.greetings.has(execution) && this.copies.of(execution)) || this.copies.take(request)
    try {
      await hideDatasets(copy)
      const isUpdate = copy.state.server !== undefined
      if (isUpdate) this.baselines.discardLatestSetup(copy)
      const record = this.baselines.indexOf(copy)
      const held = resumes?.execution === undefined ? undefined : this.held.find(resumes.execution)
      const left = resumes?.others ? await downloadOtherFiles(copy, resumes.others, running) : held
      const greeted = this.greetings.get(execution)
      // The reply to an earlier hello does not know the revision from which the last attempt began.
      const isAnswered =
        !resumes && from.opening !== undefined && greeted !== undefined && greeted.old === record.whole
      this.greetings.delete(execution)
      const filled = await (isUpdate ? updateServerCopy : syncFolderCopy)(
        {
          copy,
          record,
          from: isAnswered ? from : { ...from, opening: undefined },
          greeting: isAnswered ? greeted : greetForCopy(copy, record, left?.about?.basis, []),
          findContent: (entry) => this.recent.find(folderIdOf(copy), entry),
          isMember,
          takePrefetched,
          onBlobs: (blobs) => server && recordUploadedBlobs(copy, blobs),
          fetch: (wanted) => this.returnWanted(folderId, copy, wanted),
          preload: (files) => this.local.preload(copy, this.copies.ofSameOwner(copy), files, running),
        },
        running,
      )
      const atMs = copy.touch()
      const isResumed = resumes && left && left.about?.basis === record.hash
      if (isResumed) {
        const isUploaded = (path: string): boolean => record.find(path) !== undefined
        const files = held
          ? withoutDamaged(held, isUploaded)
          : { ...left, deleted: left.deleted.filter(isUploaded) }
        await restoreOtherFiles(copy.folder, files, held && resumes.checkpoint)
        keepResumedFiles(copy, pathsOf(left.entries.filter(({ kind }) => kind !== 'folder')))
      }
      this.baselines.forgetSyncs(copy)
      record.barrier.add(dirname(copy.folder))
      // After a failure, the record is read again without its seal.
      if (syncsLater) record.barrier.syncLater(() => this.baselines.dropIndex(copy))
      else await record.barrier.sync()
      copy.apply({ type: 'filled', execution, atMs, git: filled.git, server })
      if (!request.startsLater) await this.start({ execution })
      const detail = `${resumes?.checkpoint ? ' with only its checkpoints' : ' afresh'}, because the files of its last attempt could not be put back`
      const lost = notice('files.restarted', { task: 'the task', detail }).map(({ text }) => text)
      const notices = resumes && !isResumed ? { notices: [...(filled.notices ?? []), ...lost] } : {}
      return { ...filled, beganUnixMs: atMs, ...notices, ...this.listNeighbours(copy) }
    } catch (thrown) {
      this.baselines.dropIndex(copy)
      throw thrown
    } finally {
      this.local.end(copy)
      if (resumes?.others) tryOrUndefined(() => removeTree(copy.stateFile('others')))
    }
  }

  /** From here on the copy owes its results, also after a power cut. */
  async start({
    execution,
    checkpoints,
  }: OfExecution & { readonly checkpoints?: CheckpointFolder | undefined }): Promise<void> {
    const copy = this.copies.get(execution)
    this.baselines.checkpointsOf(copy).begin(checkpoints, () => this.baselines.read(copy).before)
    copy.apply({ type: 'start', execution })
    await copy.syncState()
  }

  /** The copy that an execution still holds with the files of earlier attempts or other array members, if there is one. */
  async reenter({
    folderId,
    execution,
  }: OfExecution & { readonly folderId?: string | undefined }): Promise<Omit<
    SyncedCopy,
    'files' | 'bytes' | 'notices'
  > | null> {
    const copy = this.copies.findOrRuleOut(({ holders }) => holders.includes(execution), folderId)
    if (!copy?.allows({ type: 'reenter', execution })) return null
    const {
      folder,
      state: { git, server, filledMs },
    } = copy
    if (statIfExists(folder) === undefined) {
      this.copies.delete(copy, server === undefined ? { resultsOf: execution } : { dataOf: server })
    }
    this.baselines.discardLatestSetup(copy)
    copy.apply({ type: 'reenter', execution })
    await copy.syncState()
    return { folder, beganUnixMs: filledMs ?? Date.now(), ...(git && { git }), ...this.listNeighbours(copy) }
  }

  /** Lets `execution` share the copy of the execution `beside`, unless it still holds another one from a failed try. */
  share({ execution, beside }: OfExecution & { readonly beside: string }): Promise<boolean> {
    return this.copies.inTurn(beside, async () => {
      const copy = this.copies.get(beside)
      if ((this.copies.of(execution) ?? copy) !== copy) return false
      copy.apply({ type: 'join', execution })
      await copy.syncState()
      return true
    })
  }

  /** Releases the copy of an execution whose command has not started. */
  release({ execution }: OfExecution): Promise<void> {
    this.greetings.delete(execution)
    return this.copies.inTurn(execution, async () => {
      const copy = this.copies.of(execution)
      copy?.apply({ type: 'release', execution })
      await copy?.syncState()
    })
  }

  /** Restores the checkpoints of earlier attempts. */
  async restore(
    { execution, below, from }: OfCheckpoints & { readonly from: TransferSource },
    running: FilesOperationContext,
  ): Promise<void> {
    const copy = this.copies.get(execution)
    const to = join(copy.folder, below)
    if (!staysInsideFolder(copy.folder, below)) throw toReadError('it is a link, or lies behind one', below)
    // Clears the download's staging folder, because an earlier command may have left links in it.
    if (!isAtOrBelow(copy.folder, to.replace(/\/$/, ''))) removeTree(join(dirname(to), STATE_FOLDER_NAME))
    const { told } = await copyTree({ from, to, makesParents: true }, running)
    this.baselines.checkpointsOf(copy).restored = told.placed.entries
    const { placed } = this.baselines.indexOf(copy).list()
    for (const path of told.deleted)
      if (placed.has(`${below}/${path}`) && staysInsideFolder(to, dirname(path)))
        rmSync(`${to}/${path}`, { force: true })
  }

  /** Completes `restore` with what the attempt `previous` wrote last on this machine. @returns warnings for the user. */
  async restoreRecent({
    execution,
    below,
    previous,
  }: OfCheckpoints & { readonly previous: string }): Promise<string[]> {
    const left = this.held.find(previous)
    if (left === undefined) return []
    const copy = this.copies.get(execution)
    const warnings = await restoreRecentCheckpoints(copy.folder, left, below)
    await this.baselines.syncChanges(copy)
    return warnings
  }

  /** Syncs and judges the checkpoints that a running command has written. Does nothing once the execution has ended. */
  async saveCheckpoints({ execution, below }: OfCheckpoints): Promise<{ savedUnixMs?: number }> {
    const copy = this.copies.of(execution)
    const isRunning = (): boolean => copy?.state.phase === 'in_use' && copy.state.holders.includes(execution)
    if (copy === undefined || !isRunning()) return {}
    await this.baselines.syncOf(copy).syncCheckpoints(copy, this.baselines.read(copy).before, below)
    if (!isRunning()) return {}
    const { entries } = this.baselines.pollCheckpoints(copy, below)
    const saves = entries.filter(isFile).filter(({ path }) => !isLogPath(path))
    return { savedUnixMs: saves.reduce((newest, { mtimeMs }) => Math.max(newest, mtimeMs), 0) }
  }

  /** Deletes results that their submitter has downloaded, and keeps their files for the next command. */
  acknowledge({ execution }: OfExecution): void {
    // The submitter cannot have results that are not collected.
    if (this.copies.of(execution) !== undefined) return
    const copy = this.copies.at(this.held.copyIdOf(execution))
    const held = copy && this.held.find(execution)
    if (copy !== undefined && held !== undefined) {
      const incomplete = new Set(held.checkpoints?.incomplete)
      const files = held.entries
        .filter(isFile)
        .filter(({ path }) => !incomplete.has(path) && !isAtOrBelow(path, REPLACED_DATA_FOLDER))
      // An execution that still waits for its whole list has not looked at the copy yet.
      const isUntouched = (holder: string): boolean =>
        this.greetings.has(holder) && this.greetings.get(holder)?.wishes.changes === undefined
      if (copy.state.holders.every(isUntouched) && !copy.state.server)
        restoreResultsToCopy(copy, held.folder, files)
      else for (const entry of files) if (entry.size >= MiB) saveFileForReuse(copy, held.folder, entry)
    }
    this.held.forget(execution)
  }

  private listNeighbours(copy: FolderCopy): Pick<SyncedCopy, 'copies' | 'keep' | 'remembered'> {
    return {
      copies: this.copies.listOfFolder(copy).map(({ folder }) => folder),
      keep: [...readKeptPaths(copy).keep],
      remembered: listRememberedPaths(this.copies, copy),
    }
  }

  /** Moves stored results into the copy if the new upload lists them unchanged. That proves their download, even before it is acknowledged. */
  private returnWanted(folderId: string, copy: FolderCopy, wanted: TransferredTreeRecord): void {
    for (const execution of this.held.list()) {
      const id = this.held.copyIdOf(execution)
      const held =
        id !== undefined && this.copies.isCopyOf(id, folderId) ? this.held.find(execution) : undefined
      if (held === undefined || this.copies.of(execution) !== undefined) continue
      const files = held.entries.filter(isFile).filter((entry) => {
        const source = wanted.find(entry.path)?.source
        return source !== undefined && haveSameStamps(source, entry)
      })
      if (files.length === 0) continue
      // The list changes first, because a listed file that is missing counts as damaged.
      const moved = new Set<Entry>(files)
      this.held.keep(execution, { ...held, entries: held.entries.filter((entry) => !moved.has(entry)) })
      restoreResultsToCopy(copy, held.folder, files)
    }
  }
}

/** @param hasOtherVersion without one, what is left of a file stays, as it would at home. */
function withoutDamaged(left: StoredFileTree, hasOtherVersion: (path: string) => boolean): StoredFileTree {
  const damaged = findDamagedResults(left)
  const isLeftOut = (path: string): boolean => hasOtherVersion(path) || !existsSync(`${left.folder}/${path}`)
  return { ...left, entries: left.entries.filter(({ path }) => !damaged.has(path) || !isLeftOut(path)) }
}
