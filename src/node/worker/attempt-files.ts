/**
 * The folder of an attempt. It is copied here before the command starts, while the lease is held and renewed. Once the command has
 * provably terminated, the files that it created or changed are stored for the submitter.
 */
import { type CodedError, isServer, toCodedError } from '../../base/index.ts'
import type { ExecutionEnd } from '../../exec/index.ts'
import { readProcess } from '../../os/index.ts'
import {
  type FilesProgress,
  type OfferRecord,
  type Outcome,
  type StopCause,
  UNCOLLECTED_RESULTS,
  uploadedFolderOf,
} from '../../task/index.ts'
import type { TaskFiles, WorkerContext } from './worker-context.ts'

/** Stop causes after which the task never runs again. After other causes it may rerun elsewhere, so saving its files does not wait for disk space. */
const FINAL_STOP_CAUSES: ReadonlySet<StopCause | 'stopped'> = new Set([
  'cancelled',
  'timeout',
  'deadline',
  'member-ended',
  'member-silent',
])

/** Folder copy errors that would recur on any worker, so trying another worker is pointless. */
const PERMANENT_FOLDER_ERRORS: ReadonlySet<string> = new Set([
  'files.changed',
  'files.damaged',
  'files.forgotten',
  'files.no_same_path',
  'files.same_name',
  'files.unreadable',
])

type End = Omit<Parameters<TaskFiles['collect']>[1], 'cause'>

interface AttemptFilesInit {
  readonly context: Pick<WorkerContext, 'files' | 'logger'>
  readonly record: OfferRecord
  readonly report: (progress: FilesProgress) => void
}

/** @returns `undefined` for a task without files. */
export function createAttemptFiles(
  context: AttemptFilesInit['context'],
  record: OfferRecord,
  report: AttemptFilesInit['report'],
): AttemptFiles | undefined {
  const hasFiles = record.work !== undefined && uploadedFolderOf(record.work) !== undefined
  return hasFiles ? new AttemptFiles({ context, record, report }) : undefined
}

export class AttemptFiles {
  private readonly init: AttemptFilesInit
  private readonly leaving = new AbortController()
  private readonly unwanted = new AbortController()
  private readonly settled = Promise.withResolvers<void>()
  /** Notices about the copy that the user sees before the output of the command. */
  notices = ''
  private isBrought = false
  private stopped: StopCause | 'stopped' | undefined

  constructor(init: AttemptFilesInit) {
    this.init = init
  }

  /** Resolves when the result of the attempt is known. */
  get over(): Promise<void> {
    return this.settled.promise
  }

  /** Copies the task's folder from the submitter, then calls `ready`. @param failed called on any error, including a stop during the copy. */
  bring(ready: () => void, failed: (error: CodedError, isAboutTheTask: boolean) => void): void {
    const { context, record, report } = this.init
    const { signal } = this.leaving
    this.isBrought = true
    context
      .files()
      .bring(record, report, signal)
      .then((notices) => {
        this.notices = notices.map((notice) => `populi: ${notice}\n`).join('')
        signal.throwIfAborted()
        ready()
      })
      .catch((thrown: unknown) => {
        const error = toCodedError(thrown)
        failed(error, PERMANENT_FOLDER_ERRORS.has(error.code))
      })
  }

  /** Ends an attempt whose command never started. In a shared copy, it may have to take the results of other members. */
  leave(outcome: Outcome, ended: (outcome: Outcome) => void): void {
    const { work } = this.init.record
    if (this.isBrought && work && uploadedFolderOf(work)?.shared !== undefined)
      this.report(this.withLeftFiles(outcome, {}), ended)
    else this.release(outcome, ended)
  }

  stop(cause: StopCause | 'stopped'): void {
    this.stopped ??= cause
    this.leaving.abort()
    if (!FINAL_STOP_CAUSES.has(cause)) this.unwanted.abort()
  }

  /** Adds the result files to the outcome. */
  collect(
    outcome: Outcome,
    ended: (outcome: Outcome) => void,
    { termUnixMs, isGpuHeld, remaining }: Partial<ExecutionEnd> = {},
  ): void {
    if (this.isKeptAfter(outcome)) return this.release(outcome, ended)
    const mayStillWrite = (): boolean => remaining?.some(({ pid }) => readProcess(pid) !== undefined) ?? true
    const end = { termUnixMs, ...(!outcome.quiet && !isGpuHeld && { mayStillWrite }) }
    // A command that ended by itself just before a stop keeps its result.
    const isWanted =
      outcome.cause === 'exited' || this.stopped === undefined || FINAL_STOP_CAUSES.has(this.stopped)
    const isResult = isWanted && outcome.cause !== 'lease-lost'
    this.report(isResult ? this.withFiles(outcome, end) : this.withLeftFiles(outcome, end), ended)
  }

  /** Stores the files of a command that has ended while no node ran. Without a proof of its end, that waits until they are needed. */
  async recover(isTerminated: boolean): Promise<Outcome['files']> {
    if (isServer(this.init.record.resources)) return undefined
    return isTerminated ? await this.collectLeftFiles({}) : UNCOLLECTED_RESULTS
  }

  private report(collected: Promise<Outcome>, ended: (outcome: Outcome) => void): void {
    void collected.then((outcome) => {
      this.settled.resolve()
      ended(outcome)
    })
  }

  private release(outcome: Outcome, ended: (outcome: Outcome) => void): void {
    const { context, record } = this.init
    this.settled.resolve()
    context
      .files()
      .leave(record)
      .catch((err: unknown) => context.logger.warn({ err }, 'the copy of a folder could not be released yet'))
    ended(outcome)
  }

  /** With `--restart always`, the copy stays as it is unless it is certain that no attempt follows. */
  private isKeptAfter({ cause }: Outcome): boolean {
    const isLast = cause === 'cancelled' && (this.stopped === 'cancelled' || this.stopped === 'deadline')
    return isServer(this.init.record.resources) && !isLast
  }

  private async withFiles(outcome: Outcome, end: End): Promise<Outcome> {
    const { context, record } = this.init
    try {
      const files = await context.files().collect(record, { ...outcome, ...end }, this.unwanted.signal)
      return files === undefined ? outcome : { ...outcome, files }
    } catch (thrown) {
      const error = toCodedError(thrown)
      context.logger.error({ err: error }, 'the files of a task are gone with its copy')
      // Fail the attempt: if the task completed without its results, it would never be rerun.
      return { ...outcome, cause: 'files-missing', error: error.message, errorCode: error.code }
    }
  }

  private async withLeftFiles(outcome: Outcome, end: End): Promise<Outcome> {
    const files = await this.collectLeftFiles({ ...end, exitCode: outcome.exitCode })
    return files === undefined ? outcome : { ...outcome, files }
  }

  /** Stores the files of an interrupted command for the user to download. */
  private async collectLeftFiles(end: End): Promise<Outcome['files']> {
    const { context, record } = this.init
    try {
      const files = await context
        .files()
        .collect(record, { ...end, cause: 'worker-restarted' }, AbortSignal.abort())
      return files?.files ? files : undefined
    } catch (thrown) {
      return toCodedError(thrown).code === 'files.forgotten' ? undefined : UNCOLLECTED_RESULTS
    }
  }
}
