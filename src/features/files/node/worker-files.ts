/** The worker's side: receives the folders of commands, and collects their results. */

import { addAbortListener } from 'node:events'
import { dirname, join } from 'node:path'
import {
  type CodedError,
  type ExecutionId,
  hasExitedItself,
  isServer,
  LIMITS,
  type Logger,
  type PeerId,
  present,
  serverKeyOf,
  toCodedError,
} from '../../../base/index.ts'
import { executionIdOf, type Scheduler, type StopTimer, sleep, type TaskFiles } from '../../../node/index.ts'
import {
  type Command,
  commandOf,
  type FilesProgress,
  type OfferRecord,
  type Outcome,
  type ReattachState,
  uploadedFolderOf,
} from '../../../task/index.ts'
import { ALL_ATTEMPTS_LABEL } from '../core/index.ts'
import { type FilesClient, type SyncedWorkspace, staysInsideFolder } from '../process/index.ts'
import type { LastCheckpoints } from './last-checkpoints.ts'
import { buildResultsId, resultsIdOf } from './results-id.ts'
import { ensureSetupFile, wrapWithSetup } from './setup.ts'
import { SharedCopies } from './shared-copies.ts'
import {
  type FileTransferNetwork,
  isTransientTransferError,
  type ReportProgress,
  releaseFiles,
  requestFileTree,
  unlessForgotten,
} from './tree-requests.ts'

/** If an upload receives no data for this long, the lease is released. The received data is kept for the next attempt. */
const SILENCE_MS_MAX = 600_000
/** How long to retry when the disk is full. That often clears quickly, but otherwise the user should get the error soon. */
const FULL_MS_MAX = 10_000
const RETRY_MS = 2000
/** How often to try an upload whose source changes. A file that is not in the snapshot can shrink while it is read. */
const CHANGED_TRIES_MAX = 3
const SAVE_EVERY_MS = 5000
/** The interval of progress reports to the submitter. */
const REPORT_MS = 250

interface WorkerFilesInit extends FileTransferNetwork {
  readonly client: FilesClient
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** Frees disk space by deleting unused folder copies. @returns whether anything was deleted. */
  readonly makeSpace: () => Promise<boolean>
  readonly onEnded: () => void
  readonly lastCheckpoints?: LastCheckpoints
  readonly isAdmin?: (peer: PeerId) => boolean
}

interface Watched {
  readonly copy: string
  readonly below: string
  /** The execution's submitter is not an admin. */
  readonly isOfGuest: boolean
  readonly stop: StopTimer
}

export class WorkerFiles implements TaskFiles {
  private readonly init: WorkerFilesInit
  /** The folder copy of each running execution. */
  private readonly folders = new Map<
    ExecutionId,
    Pick<SyncedWorkspace, 'folder' | 'git' | 'keep' | 'copies'>
  >()
  /** Maps results ids to workspace ids, for executions that have a folder copy or are receiving one. */
  private readonly taking = new Map<string, string>()
  /** Maps the key of each running server to its results id. */
  private readonly servers = new Map<string, string>()
  /** The checkpoint folder of each running execution, keyed by results id. */
  private readonly checkpoints = new Map<string, Watched>()

  /** Results that the submitter has not acknowledged and may not know about yet: results id → submitter and workspace. */
  readonly unreleased = new Map<string, string>()
  private readonly shared: SharedCopies

  constructor(init: WorkerFilesInit) {
    this.shared = new SharedCopies(init)
    this.init = init
  }

  /** The executions and workspaces in use, which cleanup must not delete. */
  needs(): { readonly executions: readonly string[]; readonly workspaces: readonly string[] } {
    return { executions: [...this.taking.keys()], workspaces: [...this.taking.values()] }
  }

  inFolder(record: OfferRecord, around: OfferRecord | undefined, command: Command): Command {
    const { folder: root, git } = this.folders.get(executionIdOf(around ?? record)) ?? {}
    if (root === undefined || command.cwd !== undefined) return command
    if (around === undefined) this.shared.started(record)
    const env = {
      // Git must not find a repository above the copy, such as one for the home folder.
      GIT_CEILING_DIRECTORIES: dirname(root),
      ...(git && { POPULI_GIT_COMMIT: git.commit, POPULI_GIT_DIRTY: git.isDirty ? '1' : '0' }),
      ...command.env,
    }
    const uploaded = uploadedFolderOf(present((around ?? record).work, 'the work of what runs'))
    const inside = { ...command, env, cwd: join(root, uploaded?.inside ?? ''), at_home: false }
    return around === undefined && uploaded?.setup !== undefined
      ? wrapWithSetup(inside, root, uploaded.setup)
      : inside
  }

  foldersOf(record: OfferRecord): { path: string }[] {
    const root = this.folders.get(executionIdOf(record))?.folder
    if (root === undefined) return []
    const hasSetup = record.work !== undefined && uploadedFolderOf(record.work)?.setup !== undefined
    return (hasSetup ? [root, ensureSetupFile(root)] : [root]).map((path) => ({ path }))
  }

  async bring(record: OfferRecord, report: ReportProgress, signal: AbortSignal): Promise<readonly string[]> {
    const { scheduler, logger, transport } = this.init
    await this.untilAlone(record, signal)
    let changes = 0
    let heardAt = scheduler.now()
    // Delay an array member's first progress report: its upload usually finishes before anyone could read the report.
    let toldAt = isArrayMember(record) ? heardAt : Number.NEGATIVE_INFINITY
    const hear = (progress: FilesProgress): void => {
      heardAt = scheduler.now()
      if (heardAt - toldAt < REPORT_MS) return
      toldAt = heardAt
      report(progress)
    }
    for (;;) {
      try {
        return await this.fill(record, hear, signal)
      } catch (thrown) {
        const error = toCodedError(thrown)
        if (error.code === 'files.no_room' && !signal.aborted && (await this.init.makeSpace())) continue
        if (error.code === 'files.changed' && !signal.aborted && ++changes < CHANGED_TRIES_MAX) continue
        const timeoutMs = retryTimeoutMs(error)
        if (signal.aborted || scheduler.now() - heardAt >= timeoutMs) {
          this.forget(record)
          throw error
        }
        logger.info({ err: error, task: record.taskId }, 'the upload of a task was interrupted')
      }
      transport.want(record.submitter, RETRY_MS * 2)
      await sleep(this.init.scheduler, RETRY_MS)
    }
  }

  /** The key of a server. Another machine's data may stay for ever only if that is an admin. */
  private serverOf({ submitter, resources }: OfferRecord): string | undefined {
    return this.init.isAdmin?.(submitter) ? serverKeyOf(resources) : undefined
  }

  /** @returns the results id of the task that uses the copy of this server. */
  findRunningServer(key: string): string | undefined {
    return this.servers.get(key)
  }

  /** Two tasks of one server meet only if different machines keep them, or if the older one was given up. */
  private async untilAlone(record: OfferRecord, signal: AbortSignal): Promise<void> {
    const [key, own] = [this.serverOf(record), resultsIdOf(record, record)]
    if (key === undefined) return
    while ((this.servers.get(key) ?? own) !== own)
      await untilAborted(sleep(this.init.scheduler, REPORT_MS), signal)
    this.servers.set(key, own)
  }

  async collect(
    record: OfferRecord,
    end: Parameters<TaskFiles['collect']>[1],
    signal: AbortSignal,
  ): Promise<Outcome['files']> {
    const { client, scheduler, logger } = this.init
    const results = resultsIdOf(record, record)
    const keptMs = end.cause === 'cancelled' ? LIMITS.cancelledResultsKeptMs : LIMITS.resultsKeptMs
    const hasExited = hasExitedItself(end)
    const below = this.checkpoints.get(results)?.below
    const { termUnixMs } = end
    const saving = below === undefined || termUnixMs === undefined ? undefined : { below, termUnixMs }
    // The node has lost sight of the command, as after a power cut.
    const isInterrupted = !this.folders.has(executionIdOf(record))
    const request = { execution: results, keptMs, hasExited, saving, isInterrupted }
    this.endCheckpoints(results)
    const since = scheduler.now()
    try {
      for (;;) {
        try {
          const { deleted, ...held } = await this.shared.leave(record, async () => {
            const collected = await client.call('collect', {
              ...request,
              hasCheckpoints: below !== undefined,
            })
            if (collected.files > 0) this.unreleased.set(results, originOf(record))
            for (const old of [...this.unreleased.keys()].slice(0, -LIMITS.workspaceCopiesMax))
              this.unreleased.delete(old)
            return collected
          })
          if (below !== undefined && held.files > 0)
            await this.init.lastCheckpoints?.untilFetched(results, record.submitter)
          return { ...held, deleted: deleted.length }
        } catch (thrown) {
          const error = toCodedError(thrown)
          // Retry a full disk for longer than during the upload, because the results of finished work are at stake.
          const mayPass = retryTimeoutMs(error) > 0
          if (!mayPass || signal.aborted || scheduler.now() - since > SILENCE_MS_MAX) throw error
          logger.info({ err: error, task: record.taskId }, 'the results of a task could not be collected yet')
        }
        await sleep(this.init.scheduler, RETRY_MS)
      }
    } finally {
      this.forget(record)
    }
  }

  async leave(record: OfferRecord): Promise<void> {
    if (!isServer(record.resources))
      await this.init.client.call('forget', { execution: resultsIdOf(record, record) })
    this.forget(record)
  }

  async releaseCopy(task: Pick<OfferRecord, 'taskId' | 'idempotencyKey'>): Promise<void> {
    const execution = buildResultsId(task, ALL_ATTEMPTS_LABEL)
    await this.init.client.call('collect', { execution }).catch(unlessForgotten)
    this.init.onEnded()
  }

  private forget(record: OfferRecord): void {
    this.folders.delete(executionIdOf(record))
    const results = resultsIdOf(record, record)
    this.taking.delete(results)
    for (const [key, user] of this.servers) if (user === results) this.servers.delete(key)
    this.shared.forget(record)
    this.endCheckpoints(results)
    this.init.onEnded()
  }

  readonly checkpointsOf = (execution: string): string | undefined => {
    const watched = this.checkpoints.get(execution)
    if (watched === undefined) return undefined
    const { copy, below, isOfGuest } = watched
    return isOfGuest && !staysInsideFolder(copy, below) ? undefined : join(copy, below)
  }

  /** The copy of a running execution whose submitter is no admin, and may read only inside it. */
  readonly guestCopyOf = (execution: string): string | undefined => {
    const watched = this.checkpoints.get(execution)
    return watched?.isOfGuest === true ? watched.copy : undefined
  }

  /** Registers the checkpoint folder and syncs it periodically, also while no submitter asks for it. */
  private watchCheckpoints(execution: string, copy: string, below: string, isOfGuest: boolean): void {
    const { client, scheduler, logger } = this.init
    let isSaving = false
    const stop = scheduler.every(SAVE_EVERY_MS, () => {
      if (isSaving) return
      isSaving = true
      void client
        .call('saveCheckpoints', { execution, below })
        .catch((thrown: unknown) =>
          logger.info({ err: toCodedError(thrown) }, 'checkpoints could not be synced yet'),
        )
        .finally(() => {
          isSaving = false
        })
    })
    this.endCheckpoints(execution)
    this.checkpoints.set(execution, { copy, below, isOfGuest, stop })
  }

  private endCheckpoints(execution: string): void {
    this.checkpoints.get(execution)?.stop()
    this.checkpoints.delete(execution)
  }

  /** Restores the checkpoints of a lost attempt into the folder copy. */
  private async restore(
    record: OfferRecord,
    below: string,
    report: ReportProgress,
    signal: AbortSignal,
  ): Promise<void> {
    const tree = { kind: 'checkpoints', task: String(record.taskId) } as const
    const { from } = await requestFileTree(this.init, record.submitter, tree)
    const execution = resultsIdOf(record, record)
    await this.init.client.call('restore', { execution, below, from }, { report, signal })
    releaseFiles(this.init, record.submitter, tree)
  }

  private async fill(
    record: OfferRecord,
    report: ReportProgress,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { client } = this.init
    const { name, checkpoint, shared } = present(record.work && uploadedFolderOf(record.work), 'the folder')
    const id = this.reserve(record)
    const results = resultsIdOf(record, record)
    const filled = await this.shared.enter(record, signal, async () => {
      const kept = isServer(record.resources) && (await client.call('reenter', { execution: results }))
      if (kept) return { ...kept, files: 0, bytes: 0 }
      const ended = [...this.unreleased].flatMap(([execution, origin]) =>
        origin === originOf(record) ? execution : [],
      )
      const tree = { kind: 'sent', task: String(record.taskId), ended } as const
      // With checkpoints, the hello depends on the answer, which names the attempt that is resumed.
      const copyRequest = { workspace: id, name, execution: results, server: this.serverOf(record) }
      const greeting = checkpoint === undefined && (await client.call('greet', copyRequest))
      const hello = greeting ? Buffer.from(greeting, 'base64') : undefined
      const answer = await untilAborted(requestFileTree(this.init, record.submitter, tree, hello), signal)
      const { from, warnings = [], resumes: execution } = answer
      const resumes = execution && checkpoint ? { execution, checkpoint } : undefined
      const isMember = isArrayMember(record)
      // After a power cut, any other task begins again with a copy that is compared with its snapshot.
      const syncsLater = (checkpoint ?? shared) === undefined && !isServer(record.resources)
      const request = { ...copyRequest, from, isMember, resumes, syncsLater }
      const copy = await client.call('fill', request, { report, signal })
      releaseFiles(this.init, record.submitter, tree)
      if (checkpoint !== undefined)
        await this.restore(record, checkpoint, report, signal).catch(unlessForgotten)
      const recent = resumes
        ? await client.call('restoreRecent', {
            execution: results,
            below: resumes.checkpoint,
            previous: resumes.execution,
          })
        : []
      return { ...copy, notices: [...warnings, ...(copy.notices ?? []), ...recent] }
    })
    this.runIn(record, filled)
    return filled.notices ?? []
  }

  copyOf(record: OfferRecord): ReattachState['copy'] {
    const copy = this.folders.get(executionIdOf(record))
    return copy && { folder: copy.folder, git: copy.git }
  }

  resume(record: OfferRecord, copy: NonNullable<ReattachState['copy']>): void {
    this.reserve(record)
    const key = this.serverOf(record)
    if (key !== undefined) this.servers.set(key, resultsIdOf(record, record))
    this.shared.resume(record, { ...copy, files: 0, bytes: 0 })
    this.runIn(record, copy)
  }

  /** The copy of a task that has one, all copies of the same folder, and the paths that stay on this machine. */
  describe(
    record: OfferRecord,
  ): { copy: string; copies: readonly string[]; keep: readonly string[] } | undefined {
    const { folder: copy, copies, keep = [] } = this.folders.get(executionIdOf(record)) ?? {}
    return copy === undefined ? undefined : { copy, copies: copies ?? [copy], keep }
  }

  /** Reserves one copy for the task's next `bring`. @returns false while a task has it whose copy this one does not share. */
  async claim(record: OfferRecord, copy: string): Promise<boolean> {
    const request = { workspace: this.reserve(record), execution: resultsIdOf(record, record), copy }
    return this.shared.hasMembers(record) || (await this.init.client.call('claim', request))
  }

  /** Protects the task's workspace from eviction. @returns its id. */
  private reserve(record: OfferRecord): string {
    const { workspace, owner } = present(record.work && uploadedFolderOf(record.work), 'the folder')
    // Trust `owner` only from an admin: only keepers submit on behalf of another machine, and keepers are admins.
    const id = qualifyWorkspaceId(
      owner && this.init.isAdmin?.(record.submitter) ? owner : record.submitter,
      workspace,
    )
    this.taking.set(resultsIdOf(record, record), id)
    return id
  }

  private runIn(record: OfferRecord, copy: NonNullable<ReattachState['copy']>): void {
    const checkpoint = record.work && uploadedFolderOf(record.work)?.checkpoint
    const isOfGuest = this.init.isAdmin?.(record.submitter) === false
    if (checkpoint !== undefined)
      this.watchCheckpoints(resultsIdOf(record, record), copy.folder, checkpoint, isOfGuest)
    this.folders.set(executionIdOf(record), copy)
  }
}

const isArrayMember = ({ work }: OfferRecord): boolean =>
  (work && commandOf(work))?.env['POPULI_ARRAY_INDEX'] !== undefined

const originOf = ({ submitter, work }: OfferRecord): string =>
  `${submitter} ${work && uploadedFolderOf(work)?.workspace}`

/** Awaits `asking`, but rejects as soon as `signal` aborts. A submitter that is waiting for other results must not delay a cancellation. */
async function untilAborted<Value>(asking: Promise<Value>, signal: AbortSignal): Promise<Value> {
  const aborted = Promise.withResolvers<never>()
  using _listener = addAbortListener(signal, () => aborted.reject(signal.reason))
  return await Promise.race([asking, aborted.promise])
}

/** How long to keep retrying after this error. 0 means that the attempt fails at once. */
function retryTimeoutMs(error: CodedError): number {
  if (isTransientTransferError(error)) return SILENCE_MS_MAX
  return error.code === 'files.disk_full' ? FULL_MS_MAX : 0
}

/** Prefixes the workspace id with its submitter, because two machines may have a folder of the same name. */
export const qualifyWorkspaceId = (submitter: PeerId, workspace: string): string =>
  `${ownerMark(submitter)}-${workspace}`
const ownerMark = (submitter: PeerId): string => submitter.slice(-12)

/** Finds the node that owns a workspace's original folder. */
export const findWorkspaceOwner = (workspace: string, peers: readonly PeerId[]): PeerId | undefined =>
  peers.find((peer) => workspace.startsWith(`${ownerMark(peer)}-`))
