/** The worker's side: receives the folders of commands, and collects their results. */

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  CodedError,
  type ExecutionId,
  hasExitedItself,
  keepsCopy,
  LIMITS,
  type PeerId,
  present,
  serverKeyOf,
  toCodedError,
} from '../../../base/index.ts'
import type { ExecutionEnd } from '../../../exec/index.ts'
import {
  executionIdOf,
  type Scheduler,
  type StepInit,
  type StopTimer,
  sleep,
  untilAborted,
} from '../../../node/index.ts'
import {
  type Command,
  commandOf,
  type FilesProgress,
  isDiskError,
  type Outcome,
  type ReattachState,
  type ResultSummary,
  UNCOLLECTED_RESULTS,
  type UploadedFolder,
  uploadedFolderOf,
  type WorkerTask,
} from '../../../task/index.ts'
import { ALL_ATTEMPTS_LABEL } from '../core/index.ts'
import type { SyncedCopy } from '../process/index.ts'
import { EarlySetups } from './early-setups.ts'
import type { LastCheckpoints } from './last-checkpoints.ts'
import { OwedResults, type OwedResultsInit } from './owed-results.ts'
import { Prefetcher } from './prefetcher.ts'
import { buildResultsId, resultsIdOf } from './results-id.ts'
import { ensureSetupFile, wrapWithSetup } from './setup.ts'
import { SharedCopies } from './shared-copies.ts'
import {
  isTransientTransferError,
  type ReportProgress,
  releaseFiles,
  requestFileTree,
  unlessForgotten,
} from './tree-requests.ts'

/** If an upload receives no data for this long, the lease is released. The received data is kept for the next attempt. */
const SILENCE_MS_MAX = 600_000
const RETRY_MS = 2000
/** How often to try an upload whose source changes. A file that is not in the snapshot can shrink while it is read. */
const CHANGED_TRIES_MAX = 3
const SAVE_EVERY_MS = 5000
/** The interval of progress reports to the submitter. */
const REPORT_MS = 250

interface WorkerFilesInit extends OwedResultsInit {
  readonly onEnded: () => void
  /** Its timers also run while the node stops, which waits for the results of its commands. */
  readonly lastingScheduler: Scheduler
  readonly lastCheckpoints: LastCheckpoints
}

/** How a command has ended, as far as its results depend on it. */
export interface CommandEnd extends Pick<Outcome, 'cause' | 'exitCode'> {
  readonly termUnixMs?: number | undefined
  readonly openAtSignal?: ExecutionEnd['openAtSignal']
  readonly hasRaised?: boolean | undefined
  readonly mayStillWrite?: (() => boolean) | undefined
}

/** An attempt that has a copy or is receiving one. Who holds a copy is decided by its record in the files process. */
interface Attempt {
  readonly results: string
  readonly folderId: string
  /** The key of its server. */
  readonly server: string | undefined
  readonly checkpoint: string | undefined
  copy?: Pick<SyncedCopy, 'folder' | 'git' | 'keep' | 'copies' | 'remembered' | 'beganUnixMs'>
  stopSaving?: StopTimer
  /** The time of its newest checkpoint. */
  savedUnixMs?: number | undefined
  /** Set while the next task of its folder has to wait for its results. */
  collecting?: Promise<unknown>
}

export class WorkerFiles {
  private readonly init: WorkerFilesInit
  private readonly attempts = new Map<ExecutionId, Attempt>()
  /** Results that the submitter has not acknowledged and may not know about yet: results id → submitter and folder. */
  private readonly unreleased = new Map<string, string>()
  private readonly shared: SharedCopies
  private readonly owed: OwedResults
  private readonly prefetcher: Prefetcher
  private readonly earlySetups = new EarlySetups()
  /** For each folder, the copy in which a setup has run ahead. */
  private readonly setUpCopies = new Map<string, string>()

  constructor(init: WorkerFilesInit) {
    this.shared = new SharedCopies({ client: init.client, scheduler: init.lastingScheduler })
    this.owed = new OwedResults(init)
    this.prefetcher = new Prefetcher(init)
    this.init = init
  }

  /** The executions and folders in use, which cleanup must leave alone. */
  needs(): { readonly executions: readonly string[]; readonly folderIds: readonly string[] } {
    const attempts = [...this.attempts.values()]
    return {
      executions: [...attempts.map(({ results }) => results), ...this.owed.list()],
      folderIds: attempts.map(({ folderId }) => folderId),
    }
  }

  isRunning(results: string): boolean {
    return this.findAttempt(results) !== undefined
  }

  findCopy(record: WorkerTask): Attempt['copy'] {
    return this.attempts.get(executionIdOf(record))?.copy
  }

  /** Gives the command its working folder in the copy, and the setup that is due. */
  moveIntoCopy({ purpose, record, around, command: submitted }: StepInit, command: Command): Command {
    const { folder: root, git, copies } = this.findCopy(around ?? record) ?? {}
    if (root === undefined || command.cwd !== undefined) return command
    if (around === undefined) this.shared.started(record)
    const env = {
      // Git must not find a repository above the copy, such as one for the home folder.
      GIT_CEILING_DIRECTORIES: dirname(root),
      ...(git && { POPULI_GIT_COMMIT: git.commit, POPULI_GIT_DIRTY: git.isDirty ? '1' : '0' }),
      ...command.env,
    }
    const uploaded = folderOf(around ?? record)
    const inside = { ...command, env, cwd: join(root, uploaded.inside ?? '') }
    if (around !== undefined || uploaded.setup === undefined) return inside
    const variables = JSON.stringify(
      Object.entries(submitted?.env ?? {})
        .filter(([name]) => !name.startsWith('POPULI_'))
        .sort(),
    )
    const isAhead = purpose === 'preparation'
    const wrapped = wrapWithSetup(
      inside,
      root,
      uploaded.setup,
      copies,
      this.earlySetups.isOutdated(root, variables, isAhead),
    )
    this.earlySetups.record(root, variables, isAhead, wrapped.argv !== inside.argv)
    return wrapped
  }

  /** The folders that the command must be able to write: its copy, and the state of its setup. */
  listMounts(record: WorkerTask): { path: string }[] {
    const root = this.findCopy(record)?.folder
    if (root === undefined) return []
    return (folderOf(record).setup ? [root, ensureSetupFile(root)] : [root]).map((path) => ({ path }))
  }

  /** Fetches what `bring` would have to transfer, and touches no copy. @throws CodedError */
  prefetch({ record, report, signal }: StepInit): Promise<void> {
    const folder = {
      id: this.prefetchIdOf(record),
      folderId: this.folderIdOf(record),
      name: folderOf(record).name,
    }
    return this.prefetcher.fetch(record, folder, report, signal)
  }

  /** Syncs a copy with the submitter's folder. @returns warnings about remaining differences. @throws CodedError */
  async bring(step: StepInit): Promise<readonly string[]> {
    const { purpose, record, report, signal } = step
    const { scheduler, logger, transport } = this.init
    await this.untilAlone(record, signal)
    if (record.resources?.gpus || purpose === 'preparation') await this.followEarlierTasks(record, signal)
    let changes = 0
    let diskFailedAt: number | undefined
    let heardAt = scheduler.now()
    // Delay an array member's first progress report: its upload usually finishes before anyone could read the report.
    let toldAt = isArrayMember(record) ? heardAt : Number.NEGATIVE_INFINITY
    const hear = (progress: FilesProgress): void => {
      heardAt = scheduler.now()
      if (heardAt - toldAt < REPORT_MS) return
      toldAt = heardAt
      report(progress)
    }
    for (let isRetry = false; ; isRetry = true) {
      try {
        if (isRetry) await this.release(record)
        return await this.fill(step, hear)
      } catch (thrown) {
        const error = toCodedError(thrown)
        if (
          ['files.no_room', 'files.disk_full'].includes(error.code) &&
          !signal.aborted &&
          (await this.init.makeSpace().catch(() => false))
        )
          continue
        if (error.code === 'files.changed' && !signal.aborted && ++changes < CHANGED_TRIES_MAX) continue
        // A transfer reports progress before it fails to write, so the time of a disk error counts from the first one.
        if (isDiskError(error.code)) diskFailedAt ??= scheduler.now()
        const mayPass = isTransientTransferError(error)
          ? scheduler.now() - heardAt < SILENCE_MS_MAX
          : isDiskError(error.code) && scheduler.now() - (diskFailedAt ?? 0) < LIMITS.attemptDiskErrorMsMax
        if (signal.aborted || !mayPass) throw error
        logger.info({ err: error, task: record.taskId }, 'the upload of a task was interrupted')
      }
      transport.want(record.submitter, RETRY_MS * 2)
      await untilAborted(sleep(scheduler, RETRY_MS), signal)
    }
  }

  /** A task can get the GPUs of one whose results are still being collected, and has to see those (promise P12). */
  private async followEarlierTasks(record: WorkerTask, signal: AbortSignal): Promise<void> {
    const folderId = this.folderIdOf(record)
    const earlier = [...this.attempts.values()].filter((one) => one.folderId === folderId)
    await untilAborted(Promise.allSettled(earlier.map(({ collecting }) => collecting)), signal)
    const copy = this.setUpCopies.get(folderId)
    this.setUpCopies.delete(folderId)
    // Any other copy runs the setup again.
    if (copy !== undefined && !keepsCopy(record.resources))
      await this.reserveCopy(record, copy).catch(() => undefined)
  }

  /** The key of a server. Another machine's data may stay for ever only if that is an admin. */
  private serverOf({ submitter, resources }: WorkerTask): string | undefined {
    return this.init.registry.isAdmin(submitter) ? serverKeyOf(resources) : undefined
  }

  /** @returns the results id of the task that uses the copy of this server. */
  findRunningServer(key: string): string | undefined {
    return [...this.attempts.values()].find(({ server }) => server === key)?.results
  }

  /** Two tasks of one server meet only if different machines keep them, or if the older one was given up. */
  private async untilAlone(record: WorkerTask, signal: AbortSignal): Promise<void> {
    const [key, own] = [this.serverOf(record), resultsIdOf(record, record)]
    if (key === undefined) return
    while ((this.findRunningServer(key) ?? own) !== own)
      await untilAborted(sleep(this.init.scheduler, REPORT_MS), signal)
    this.track(record)
  }

  /**
   * Keeps the files that the command created or changed until the submitter has them.
   * @param signal stops retries, because the task may run elsewhere.
   * @returns `UNCOLLECTED_RESULTS` if that has to be done later.
   * @throws CodedError `files.forgotten` if the attempt has no copy.
   */
  collect(record: WorkerTask, end: CommandEnd, signal: AbortSignal): Promise<Outcome['files']> {
    const attempt = this.attempts.get(executionIdOf(record))
    const collecting = this.collectResults(record, end, signal)
    if (attempt && record.resources?.gpus) attempt.collecting = collecting
    return collecting
  }

  /** Takes the place of `collect` in a preparation. */
  finishSetup(record: WorkerTask): Promise<undefined> {
    const collecting = this.discardSetupResults(record)
    this.track(record).collecting = collecting
    return collecting
  }

  /** A setup that has made results runs again in the attempt, which delivers them. */
  private async discardSetupResults(record: WorkerTask): Promise<undefined> {
    const { folderId, results: execution, copy } = this.track(record)
    try {
      await this.init.client.call('collect', { execution, isEarlySetup: true })
      if (copy === undefined) return
      if (this.setUpCopies.size >= LIMITS.workerPreparationsMax) this.setUpCopies.clear()
      this.setUpCopies.set(folderId, copy.folder)
    } finally {
      await this.init.client.call('deleteResults', { execution }).finally(() => this.forget(record))
    }
  }

  private async collectResults(
    record: WorkerTask,
    end: CommandEnd,
    signal: AbortSignal,
  ): Promise<Outcome['files']> {
    const { lastingScheduler: scheduler, logger, lastCheckpoints } = this.init
    const execution = resultsIdOf(record, record)
    const { copy, checkpoint } = this.attempts.get(executionIdOf(record)) ?? {}
    const below = copy && checkpoint
    const { termUnixMs, openAtSignal, hasRaised, mayStillWrite } = end
    const request = {
      execution,
      keptMs: end.cause === 'cancelled' ? LIMITS.cancelledResultsKeptMs : LIMITS.resultsKeptMs,
      below,
      hasSucceeded: end.cause === 'exited' && end.exitCode === 0,
      hasExited: hasExitedItself(end),
      hasRaised,
      signalUnixMs: termUnixMs,
      openAtSignal: below === undefined ? undefined : openAtSignal,
      origin: record.work && uploadedFolderOf(record.work)?.origin,
      // The node has lost sight of the command, as after a power cut.
      isInterrupted: copy === undefined,
    }
    const collect = async (): Promise<ResultSummary> => {
      this.owed.add({ request, mayStillWrite })
      const collected = await this.owed.collect(execution)
      if (collected.files > 0) this.addUnreleased(execution, record)
      return collected
    }
    const untilMs = scheduler.now() + LIMITS.attemptDiskErrorMsMax
    try {
      for (let isRetry = false; ; isRetry = true) {
        try {
          const collected = await this.shared.leave(record, collect)
          if (below !== undefined && collected.files > 0)
            await lastCheckpoints.untilFetched(execution, record.submitter)
          return collected
        } catch (err) {
          if (toCodedError(err).code === 'files.forgotten') throw err
          // The first retry comes at once, because a files process that has died needs no more.
          if (!isRetry) continue
          logger.warn({ err, task: record.taskId }, 'the results of a task could not be collected yet')
          if (signal.aborted || mayStillWrite !== undefined || scheduler.now() >= untilMs) break
        }
        await sleep(scheduler, RETRY_MS)
      }
      this.addUnreleased(execution, record)
      return UNCOLLECTED_RESULTS
    } finally {
      this.forget(record)
    }
  }

  /** Collects results that their submitter asks for. @throws CodedError `files.forgotten`, `files.uncollected` */
  async requireCollected(execution: string): Promise<ResultSummary> {
    if (this.isRunning(execution))
      throw new CodedError('files.uncollected', { reason: 'the command still runs' })
    return await this.owed.collect(execution)
  }

  /** @param isHome the submitter has downloaded the results. Otherwise its user does not want them. */
  async deleteResults(execution: string, isHome: boolean): Promise<void> {
    this.unreleased.delete(execution)
    if (isHome) await this.init.client.call('acknowledgeResults', { execution })
    else if (!this.isRunning(execution)) await this.owed.delete(execution)
  }

  /** Takes the place of `collect` if the command has not started, or starts again in the same copy. */
  async leave(record: WorkerTask): Promise<void> {
    try {
      await this.release(record)
    } catch (thrown) {
      // A collection frees the copy too.
      if (!keepsCopy(record.resources)) this.owed.add({ request: { execution: resultsIdOf(record, record) } })
      throw thrown
    } finally {
      this.forget(record)
    }
  }

  async releaseCopy(task: Pick<WorkerTask, 'taskId' | 'idempotencyKey'>): Promise<void> {
    const execution = buildResultsId(task, ALL_ATTEMPTS_LABEL)
    await this.init.client.call('collect', { execution }).catch(unlessForgotten)
    this.init.onEnded()
  }

  private async release(record: WorkerTask): Promise<void> {
    await this.init.client
      .call('releaseCopy', { execution: resultsIdOf(record, record) })
      .finally(() => this.shared.forget(record))
  }

  private forget(record: WorkerTask): void {
    this.attempts.get(executionIdOf(record))?.stopSaving?.()
    this.attempts.delete(executionIdOf(record))
    this.init.onEnded()
  }

  private addUnreleased(execution: string, record: WorkerTask): void {
    this.unreleased.set(execution, originOf(record))
    for (const old of [...this.unreleased.keys()].slice(0, -LIMITS.folderCopiesMax))
      this.unreleased.delete(old)
  }

  private findAttempt(results: string): Attempt | undefined {
    return [...this.attempts.values()].find((one) => one.results === results)
  }

  readSavedUnixMs(record: WorkerTask): number | undefined {
    return this.attempts.get(executionIdOf(record))?.savedUnixMs
  }

  /** Syncs the checkpoint folder periodically, also while no submitter asks for it. */
  private saveCheckpoints(attempt: Attempt, below: string): StopTimer {
    const { client, scheduler, logger } = this.init
    let isSaving = false
    return scheduler.every(SAVE_EVERY_MS, () => {
      if (isSaving) return
      isSaving = true
      void client
        .call('saveCheckpoints', { execution: attempt.results, below })
        .then(({ savedUnixMs }) => Object.assign(attempt, { savedUnixMs }))
        .catch((thrown: unknown) =>
          logger.info({ err: toCodedError(thrown) }, 'checkpoints could not be synced yet'),
        )
        .finally(() => {
          isSaving = false
        })
    })
  }

  /** Restores the checkpoints of a lost attempt into the folder copy. */
  private async restore(
    record: WorkerTask,
    below: string,
    report: ReportProgress,
    signal: AbortSignal,
  ): Promise<void> {
    const tree = { kind: 'checkpoints', task: String(record.taskId) } as const
    const { from } = await requestFileTree(this.init, record.submitter, tree)
    const execution = resultsIdOf(record, record)
    await this.init.client.call('restoreCheckpoints', { execution, below, from }, { report, signal })
    releaseFiles(this.init, record.submitter, tree)
  }

  private async fill(
    { purpose, record, signal }: StepInit,
    report: ReportProgress,
  ): Promise<readonly string[]> {
    const { client } = this.init
    const { name, checkpoint, shared } = folderOf(record)
    const { folderId, results } = this.track(record)
    const filled = await this.shared.enter(record, signal, async () => {
      const kept =
        (shared !== undefined || keepsCopy(record.resources)) &&
        (await client.call('reenterCopy', { folderId, execution: results }))
      if (kept) return { ...kept, files: 0, bytes: 0 }
      const ended = [...this.unreleased].flatMap(([execution, origin]) =>
        origin === originOf(record) ? execution : [],
      )
      const task = String(record.taskId)
      const tree =
        purpose === 'preparation'
          ? ({ kind: 'ahead', task } as const)
          : ({ kind: 'sent', task, ended } as const)
      // With checkpoints, the hello depends on the answer, which names the attempt that is resumed.
      const copyRequest = { folderId, name, execution: results, server: this.serverOf(record) }
      const greeting = checkpoint === undefined && (await client.call('takeCopy', copyRequest))
      const hello = greeting ? Buffer.from(greeting, 'base64') : undefined
      const answer = await untilAborted(requestFileTree(this.init, record.submitter, tree, hello), signal)
      const { from, warnings = [], resumes: execution, hasOthers } = answer
      const stored = { kind: 'checkpoints', task, others: true } as const
      const others =
        hasOthers && (await untilAborted(requestFileTree(this.init, record.submitter, stored), signal)).from
      const resumes = execution ? { execution, checkpoint } : others && { others, checkpoint }
      if (execution && !keepsCopy(record.resources))
        await this.requireCollected(execution).catch(unlessForgotten)
      const isMember = isArrayMember(record)
      // After a power cut, any other task begins again with a copy that is compared with its snapshot.
      const syncsLater = (checkpoint ?? shared) === undefined && !keepsCopy(record.resources)
      const request = {
        ...copyRequest,
        from,
        isMember,
        prefetched: this.prefetchIdOf(record),
        resumes,
        syncsLater,
        startsLater: checkpoint !== undefined,
      }
      const copy = await client.call('fill', request, { report, signal })
      releaseFiles(this.init, record.submitter, tree)
      if (others) releaseFiles(this.init, record.submitter, stored)
      if (checkpoint !== undefined)
        await this.restore(record, checkpoint, report, signal).catch(unlessForgotten)
      const recent =
        execution && checkpoint
          ? await client.call('restoreRecentCheckpoints', {
              execution: results,
              below: checkpoint,
              previous: execution,
            })
          : []
      if (checkpoint !== undefined)
        await client.call('startCopy', { execution: results, checkpoints: { below: checkpoint, isMember } })
      return { ...copy, notices: [...warnings, ...(copy.notices ?? []), ...recent] }
    })
    // git obeys the settings in a repository, so it must not run in that of a guest.
    if (!this.init.node.isGuest(record.submitter) && existsSync(join(filled.folder, '.git/HEAD')))
      await client.call('recordRefs', { execution: results })
    this.runIn(record, filled)
    return filled.notices ?? []
  }

  /** Takes the place of `bring` for a command that kept running while the node restarted. */
  resume(record: WorkerTask, copy: NonNullable<ReattachState['copy']>): void {
    this.shared.resume(record, { ...copy, files: 0, bytes: 0 })
    this.runIn(record, copy)
  }

  /** Reserves one copy for the task's next `bring`. @returns false while a task has it whose copy this one does not share. */
  async reserveCopy(record: WorkerTask, copy: string): Promise<boolean> {
    const request = {
      folderId: this.track(record).folderId,
      execution: resultsIdOf(record, record),
      copy,
    }
    return this.shared.hasMembers(record) || (await this.init.client.call('reserveCopy', request))
  }

  private folderIdOf(record: WorkerTask): string {
    const { workspace: folderId, owner } = folderOf(record)
    // Trust `owner` only from an admin: only keepers submit on behalf of another machine, and keepers are admins.
    return qualifyFolderId(
      owner && this.init.registry.isAdmin(record.submitter) ? owner : record.submitter,
      folderId,
    )
  }

  /** A keeper and the folder's owner can each have a task prepared. */
  private prefetchIdOf(record: WorkerTask): string {
    return `${this.folderIdOf(record)}-from-${ownerMark(record.submitter)}`
  }

  /** Protects the task's copies from eviction. */
  private track(record: WorkerTask): Attempt {
    const { checkpoint } = folderOf(record)
    const attempt = this.attempts.get(executionIdOf(record)) ?? {
      results: resultsIdOf(record, record),
      folderId: this.folderIdOf(record),
      server: this.serverOf(record),
      checkpoint,
    }
    this.attempts.set(executionIdOf(record), attempt)
    return attempt
  }

  private runIn(record: WorkerTask, copy: NonNullable<ReattachState['copy']>): void {
    const attempt = this.track(record)
    attempt.copy = copy
    if (attempt.checkpoint !== undefined)
      attempt.stopSaving ??= this.saveCheckpoints(attempt, attempt.checkpoint)
  }
}

const folderOf = ({ work }: WorkerTask): UploadedFolder =>
  present(work && uploadedFolderOf(work), 'the folder')

const isArrayMember = ({ work }: WorkerTask): boolean =>
  (work && commandOf(work))?.env['POPULI_ARRAY_INDEX'] !== undefined

const originOf = ({ submitter, work }: WorkerTask): string =>
  `${submitter} ${work && uploadedFolderOf(work)?.workspace}`

/** Prefixes the id of a folder with its submitter, because two machines may have a folder of the same name. */
export const qualifyFolderId = (submitter: PeerId, folderId: string): string =>
  `${ownerMark(submitter)}-${folderId}`
const ownerMark = (submitter: PeerId): string => submitter.slice(-12)

/** Finds the node that owns the original folder of a copy. */
export const findFolderOwner = (folderId: string, peers: readonly PeerId[]): PeerId | undefined =>
  peers.find((peer) => folderId.startsWith(`${ownerMark(peer)}-`))
