/**
 * Downloads the files that a task has created or changed. The download begins when the result is final and survives restarts. While the
 * worker is unreachable, it is retried periodically, and at once when a user waits for the task. Files of earlier attempts are downloaded
 * only on request.
 */

import {
  CodedError,
  hasExitedItself,
  keepsCopy,
  LIMITS,
  type Receipt,
  serverKeyOf,
  toCodedError,
} from '../../base/index.ts'
import { SerialQueue } from '../../os/index.ts'
import {
  buildDownloadState,
  type DownloadState,
  downloadsAfterCancel,
  type EarlierAttempt,
  type FilesProgress,
  hasEndlessAttempts,
  isFinal,
  type ResultSummary,
  type TaskRecord,
  uploadedFolderOf,
} from '../../task/index.ts'
import type { SubmitterContext } from './submitter-context.ts'

interface ResultDownloadInit {
  readonly context: Pick<SubmitterContext, 'resultDownloads' | 'isStopped'>
  readonly record: () => TaskRecord
  readonly report: (progress: FilesProgress) => void
  /** Called after each download, successful or not. @param attempt set if the files belong to an earlier attempt. */
  readonly told: (home: DownloadState, attempt?: number) => void
  readonly onCollected: (files: ResultSummary) => void
  readonly onCheckpoint: (change: Pick<NonNullable<TaskRecord['folder']>, 'checkpoint'>) => void
}

/** Whether the folder is scanned again before the task is placed. */
export const needsFolderRescan = ({ folder, attempts }: TaskRecord): boolean =>
  folder?.followsChanges === true && attempts > 0

/** A task with `--restart always` that has ended between two attempts has files at its worker, although no outcome counts them. */
const hasUncountedFiles = (record: TaskRecord): boolean =>
  hasEndlessAttempts(record) &&
  isFinal(record.state) &&
  record.folder !== undefined &&
  record.outcome?.files === undefined

/** The data of a server with a key never waits for a download: it stays on its machine, and a download is a copy. */
const keepsData = ({ demand }: TaskRecord): boolean => serverKeyOf(demand.resources) !== undefined

const mayHaveFiles = ({ outcome, home }: EarlierAttempt): boolean =>
  home === undefined && (outcome === undefined || (outcome.files?.files ?? 0) > 0)

const isOutOfReach = (code: string): boolean => code.startsWith('net.') || code === 'operation.timeout'

export class ResultDownload {
  private readonly init: ResultDownloadInit
  private trying: Promise<void> | undefined
  private placingCheckpoints: Promise<DownloadState | undefined> | undefined
  /** Downloads run one at a time because they write to the same folder. */
  private readonly downloads = new SerialQueue()

  constructor(init: ResultDownloadInit) {
    this.init = init
  }

  /** Whether the worker has result files that still need to be downloaded. */
  get isExpected(): boolean {
    const { outcome, folder } = this.init.record()
    const isMissing = folder !== undefined && (folder.home === undefined || folder.home.state === 'waiting')
    return isMissing && (outcome?.files !== undefined || hasUncountedFiles(this.init.record()))
  }

  /** Earlier attempts whose files may include other array members' results, because they may have been the last users of a shared folder copy. */
  get sharedAttempts(): readonly EarlierAttempt[] {
    const { work, earlier = [] } = this.init.record()
    if (uploadedFolderOf(work)?.shared === undefined) return []
    return earlier.filter(mayHaveFiles)
  }

  /** Downloads the files of `sharedAttempts`. Attempts whose download fails stay in that list. @returns whether a reachable worker still has some. */
  async getShared(): Promise<boolean> {
    let isPending = false
    for (const { number } of this.sharedAttempts)
      await this.getEarlier(number).catch((thrown: unknown) => {
        const { code } = toCodedError(thrown)
        if (code === 'files.forgotten') this.init.told(buildDownloadState({ state: 'home' }), number)
        else isPending ||= !isOutOfReach(code)
      })
    return isPending
  }

  /** Runs the automatic downloads after the task has ended. A failure is stored in the task's record. */
  async afterEnd(): Promise<void> {
    if (this.sharedAttempts.length > 0) await this.getShared()
    if (this.isExpected) await this.try()
    await this.checkpoints(false).catch(() => undefined)
  }

  /**
   * Puts the fetched checkpoints into the folder, unless it already has the task's results, which are newer.
   * @param isAsked a user requested them, so check even if the record lists none: version 0.2 did not record fetched checkpoints.
   */
  checkpoints(isAsked: boolean): Promise<DownloadState | undefined> {
    const { context, record, onCheckpoint } = this.init
    const { folder, work, state, earlier = [] } = record()
    const { checkpoint, home } = folder ?? {}
    const mayHaveAny =
      isAsked || checkpoint !== undefined || [...earlier, record()].some(({ outcome }) => outcome?.files)
    const isOutdated = home?.state === 'home' || checkpoint?.home !== undefined || state === 'completed'
    if (uploadedFolderOf(work)?.checkpoint === undefined || !isFinal(state) || !mayHaveAny || isOutdated)
      return this.placingCheckpoints ?? Promise.resolve(undefined)
    this.placingCheckpoints ??= context
      .resultDownloads()
      .bringCheckpoints(record())
      .then((placed) => {
        const [path = ''] = placed?.names ?? []
        const { endedUnixMs, createdUnixMs: atUnixMs, attempts: attempt } = record()
        if (placed !== undefined)
          onCheckpoint({
            checkpoint: { path, atUnixMs: endedUnixMs ?? atUnixMs, attempt, ...checkpoint, home: placed },
          })
        return placed
      })
      .finally(() => {
        this.placingCheckpoints = undefined
      })
    return this.placingCheckpoints
  }

  readonly listCheckpoints = (folder: string, taskId: string): Promise<readonly string[]> =>
    this.init.context.resultDownloads().listCheckpoints(folder, taskId)

  /** Downloads the result files; resolves on success or failure. @param isAsked also download files that stay on the worker unless a user asks. */
  async try(isAsked = false): Promise<void> {
    // A download that nobody has asked for may take only the small files.
    while (isAsked && this.trying !== undefined) await this.trying
    this.trying ??= this.bring(isAsked).finally(() => {
      this.trying = undefined
    })
    await this.trying
  }

  /**
   * Downloads files at a user's request.
   * @returns the download state, unless the task's record holds it.
   * @throws CodedError `task.files_absent`, `task.files_unreported`, `net.*`
   */
  async get(attempt?: number): Promise<DownloadState | undefined> {
    const { state, attempt: newest, folder, demand } = this.init.record()
    const isInUse = keepsCopy(demand.resources)
      ? newest !== undefined && (!isFinal(state) || keepsData(this.init.record()))
      : state === 'running' && (attempt ?? newest?.number) === newest?.number
    if (isInUse && folder !== undefined) return (await this.soFar()) ?? buildDownloadState({ state: 'home' })
    const meant = this.selectAttempt(attempt)
    if (meant === undefined && (await this.getSilent(attempt))) return undefined
    if (meant === undefined) return await this.getUnreported(attempt)
    if (meant !== 'result') await this.getEarlier(meant.number)
    else if (folder?.home?.state !== 'home') await this.try(true)
    // The copy can be read even while nothing can be written there.
    const isInCopy =
      meant === 'result' && this.init.record().folder?.home?.error?.code === 'files.uncollected'
    return isInCopy ? await this.soFar() : undefined
  }

  /** Downloads from the last attempt of a task that has ended without a report from its worker, if that worker answers now. */
  async getIfWorkerWasLost(): Promise<void> {
    const { state, outcome, earlier } = this.init.record()
    const last = earlier?.at(-1)
    if (isFinal(state) && outcome?.files === undefined && last !== undefined)
      await this.getSilent(last.number)
  }

  /** Downloads the data of a server without a key, which its retry uploads again. A failure is stored in the task's record. */
  async getServerFiles(): Promise<void> {
    const record = this.init.record()
    if (!hasEndlessAttempts(record) || keepsData(record) || record.folder?.home?.state === 'home') return
    await this.try(true)
  }

  /** Deletes the files at the worker. @throws CodedError `task.files_absent`, `net.*` */
  async drop(attempt?: number): Promise<undefined> {
    const { context, record, told } = this.init
    if (keepsData(record())) return void (await context.resultDownloads().dropServerData(record()))
    const meant = this.selectAttempt(attempt)
    if (meant === undefined) throw this.noFilesError(attempt)
    const earlier = meant === 'result' ? undefined : meant
    if ((earlier ?? record().folder)?.home?.state === 'home') return
    await context.resultDownloads().drop(record(), earlier)
    told(buildDownloadState({ state: 'home' }), earlier?.number)
  }

  /** Finds the attempt whose files to download or delete. Defaults to the final result, or else the newest earlier attempt that has files. */
  private selectAttempt(attempt: number | undefined): EarlierAttempt | 'result' | undefined {
    const record = this.init.record()
    const { outcome, attempt: newest, earlier = [], folder, state } = record
    // All attempts have worked in the same copy.
    if (hasEndlessAttempts(record)) return folder && isFinal(state) ? 'result' : undefined
    if ((attempt === undefined || attempt === newest?.number) && outcome?.files !== undefined) return 'result'
    return earlier.findLast(
      ({ number, outcome }) => outcome?.files !== undefined && (attempt ?? number) === number,
    )
  }

  /** Downloads from an attempt without an outcome: a worker that crashed right after the start never reports, but still has the files. */
  private async getSilent(attempt: number | undefined): Promise<boolean> {
    const silent = this.findUnreported(attempt)
    if (silent === undefined) return false
    try {
      await this.getEarlier(silent.number)
      return true
    } catch (thrown) {
      const { code } = toCodedError(thrown)
      if (code === 'files.forgotten' || isOutOfReach(code)) return false
      throw thrown
    }
  }

  /** Gets files when no worker has reported any: already fetched checkpoints, or the files of a command whose termination was never confirmed. */
  private async getUnreported(attempt: number | undefined): Promise<DownloadState> {
    const { attempt: newest, folder, state } = this.init.record()
    const absence = this.noFilesError(attempt)
    if (folder === undefined || !isFinal(state) || (attempt ?? newest?.number) !== newest?.number)
      throw absence
    const checkpoints = (await this.checkpoints(true)) ?? folder.checkpoint?.home
    const mayHaveLeft = newest?.started === true && absence.code === 'task.files_absent'
    const home = (mayHaveLeft ? await this.soFar() : undefined) ?? checkpoints
    if (home === undefined) throw absence
    return home
  }

  /** The given or the newest earlier attempt that has a folder but never reported an outcome. */
  private findUnreported(attempt: number | undefined): EarlierAttempt | undefined {
    const { earlier = [], folder } = this.init.record()
    if (folder === undefined) return undefined
    return earlier.findLast(({ outcome, number }) => outcome === undefined && (attempt ?? number) === number)
  }

  private noFilesError(attempt: number | undefined): CodedError {
    const { taskId } = this.init.record()
    const away = this.findUnreported(attempt)
    if (away === undefined) return new CodedError('task.files_absent', { taskId })
    return new CodedError('task.files_unreported', { taskId, node: away.nodeId })
  }

  private soFar(): Promise<DownloadState | undefined> {
    const { context, record, report } = this.init
    return this.enqueue(() => context.resultDownloads().bringSoFar(record(), report))
  }

  private getEarlier(number: number): Promise<void> {
    const { context, record, report, told } = this.init
    return this.enqueue(async () => {
      const earlier = record().earlier?.find((one) => one.number === number)
      if (earlier !== undefined && mayHaveFiles(earlier))
        told(await context.resultDownloads().bringHome(record(), report, earlier), number)
    })
  }

  private enqueue<Result>(bring: () => Promise<Result>): Promise<Result> {
    return this.downloads.run(bring)
  }

  /** Releases the worker's result files. Call only once the download state is on disk, or this node would request them again after a crash. */
  recorded(attempt?: number): void {
    const { context } = this.init
    const record = this.init.record()
    const earlier = record.earlier?.find(({ number }) => number === attempt)
    if (earlier !== undefined) context.resultDownloads().release(record, earlier)
    else if (record.folder?.home?.state === 'home') context.resultDownloads().forget(record)
  }

  private async bring(isAsked: boolean): Promise<void> {
    const { context, record, report, told, onCollected } = this.init
    if (record().outcome?.files === undefined && !hasUncountedFiles(record())) return
    if (record().folder?.home?.state === 'home') return
    const left = (small = record().folder?.home?.small): Partial<DownloadState> => {
      const { files = 0, bytes = 0, isUncollected } = record().outcome?.files ?? {}
      return { files, bytes, ...(isUncollected && { isUncollected }), ...(small && { small }) }
    }
    const bringSmall = (): Promise<Receipt> =>
      this.enqueue(() => context.resultDownloads().bringSmall(record(), report))
    const isReplaced = keepsData(record()) && record().replacedBy !== undefined
    try {
      if (left().isUncollected && !isReplaced) onCollected(await context.resultDownloads().collect(record()))
      const state = chooseStateWithoutDownload(record(), isAsked)
      if (isReplaced || (keepsData(record()) && state !== undefined))
        return told(buildDownloadState({ state: 'home' }))
      const { outcome } = record()
      const isWanted =
        outcome?.cause !== 'cancelled' || (downloadsAfterCancel(record()) && !hasEndlessAttempts(record()))
      const isTooLarge = state === 'kept' && outcome?.files !== undefined && isWanted
      if (state !== undefined && !isTooLarge) return told(buildDownloadState({ state, ...left() }))
      await this.placingCheckpoints?.catch(() => undefined)
      if (isTooLarge) told(buildDownloadState({ state: 'kept', ...left(await bringSmall()) }))
      else told(await this.enqueue(() => context.resultDownloads().bringHome(record(), report)))
    } catch (thrown) {
      const error = toCodedError(thrown)
      // The server's next task has taken its data over.
      if (keepsData(record()) && error.code === 'files.forgotten')
        return told(buildDownloadState({ state: 'home' }))
      const mayFitSome = error.code === 'files.no_room_here' && left().small === undefined
      const small = mayFitSome ? await bringSmall().catch(() => undefined) : undefined
      // The user may have deleted the results meanwhile.
      if (context.isStopped() || record().folder?.home?.state === 'home') return
      told(buildDownloadState({ state: 'waiting', ...left(small), error: shapeOf(error) }))
      context.resultDownloads().later(() => {
        if (this.isExpected && !context.isStopped()) void this.try(isAsked)
      })
    }
  }
}

/** @returns `undefined` if the files are to be downloaded now. */
function chooseStateWithoutDownload(record: TaskRecord, isAsked: boolean): 'home' | 'kept' | undefined {
  const { outcome, isInterrupted, work } = record
  if (outcome?.files === undefined) return isAsked ? undefined : 'kept'
  const { files, bytes, deleted, folders = 0 } = outcome.files
  if (files + deleted + folders === 0) return 'home'
  // A cancel skips the download, so that the prompt returns at once. Small results still come after Ctrl-C, because the command may have saved its work, and from a task that usually ends in no other way.
  const cancelledMax =
    isInterrupted === true || downloadsAfterCancel(record) ? LIMITS.interruptedResultsBytesMax : -1
  // A command with checkpoints that handles SIGTERM has saved its work, and its logs belong to those checkpoints.
  const hasSaved = hasExitedItself(outcome) && uploadedFolderOf(work)?.checkpoint !== undefined
  const isKept =
    bytes > (outcome.cause === 'cancelled' && !hasSaved ? cancelledMax : LIMITS.resultDownloadBytesMax)
  return isKept && !isAsked && uploadedFolderOf(work)?.shared === undefined ? 'kept' : undefined
}

function shapeOf(error: CodedError): NonNullable<DownloadState['error']> {
  const { code, message, hint } = error.toShape()
  return { code, message, hint }
}
