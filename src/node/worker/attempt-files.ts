/**
 * The folder of an attempt. It is copied here before the command starts, while the lease is held and renewed. Once the command has
 * provably terminated, the files that it created or changed are stored for the submitter.
 */
import { type CodedError, isServer, toCodedError } from '../../base/index.ts'
import {
  type FilesProgress,
  type OfferRecord,
  type Outcome,
  type StopCause,
  uploadedFolderOf,
} from '../../task/index.ts'
import type { WorkerContext } from './worker-context.ts'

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
  /** See `ExecutionEnd.termUnixMs`. */
  private termUnixMs: number | undefined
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

  /** Releases the folder of an attempt whose command never started. */
  leave(): void {
    const { context, record } = this.init
    this.settled.resolve()
    context
      .files()
      .leave(record)
      .catch(() => undefined)
  }

  stop(cause: StopCause | 'stopped'): void {
    this.stopped ??= cause
    this.leaving.abort()
    if (!FINAL_STOP_CAUSES.has(cause)) this.unwanted.abort()
  }

  /** Adds the result files to the outcome. Skipped if processes may still be writing to the folder. */
  collect(outcome: Outcome, ended: (outcome: Outcome) => void, termUnixMs?: number): void {
    if (this.isKeptAfter(outcome)) {
      this.leave()
      return ended(outcome)
    }
    this.termUnixMs = termUnixMs
    // A command that ended by itself just before a stop keeps its result.
    const isWanted =
      outcome.cause === 'exited' || this.stopped === undefined || FINAL_STOP_CAUSES.has(this.stopped)
    const isResult = isWanted && outcome.cause !== 'lease-lost'
    const collected = isResult ? () => this.withFiles(outcome) : () => this.withLeftFiles(outcome)
    void (outcome.quiet ? collected() : Promise.resolve(outcome)).then((told) => {
      this.settled.resolve()
      ended(told)
    })
  }

  /** With `--restart always`, the copy stays as it is unless it is certain that no attempt follows. */
  private isKeptAfter({ cause }: Outcome): boolean {
    const isLast = cause === 'cancelled' && (this.stopped === 'cancelled' || this.stopped === 'deadline')
    return isServer(this.init.record.resources) && !isLast
  }

  private async withFiles(outcome: Outcome): Promise<Outcome> {
    const { context, record } = this.init
    try {
      const files = await context
        .files()
        .collect(record, { ...outcome, termUnixMs: this.termUnixMs }, this.unwanted.signal)
      return files === undefined ? outcome : { ...outcome, files }
    } catch (thrown) {
      const error = toCodedError(thrown)
      context.logger.error({ err: error }, 'the files of a task could not be kept')
      // Fail the attempt: if the task completed without its results, it would never be rerun.
      return { ...outcome, cause: 'files-missing', error: error.message, errorCode: error.code }
    }
  }

  private async withLeftFiles(outcome: Outcome): Promise<Outcome> {
    const files = await this.recover(outcome.exitCode)
    return files === undefined ? outcome : { ...outcome, files }
  }

  /** Stores the files of an interrupted command for the user to download, and frees the folder's copy for the next command. */
  async recover(exitCode?: number): Promise<Outcome['files']> {
    const { context, record } = this.init
    if (isServer(record.resources)) return undefined
    try {
      const files = await context
        .files()
        .collect(
          record,
          { cause: 'worker-restarted', exitCode, termUnixMs: this.termUnixMs },
          AbortSignal.abort(),
        )
      if (files !== undefined && files.files > 0) return files
    } catch (thrown) {
      context.logger.warn({ err: toCodedError(thrown) }, 'the files of an interrupted task could not be kept')
    }
    const warn = (thrown: unknown): void =>
      context.logger.warn({ err: toCodedError(thrown) }, 'the copy of a folder could not be given back')
    await context.files().leave(record).catch(warn)
    return undefined
  }
}
