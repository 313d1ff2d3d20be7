/**
 * Brings the files home that a task has made or changed. It begins when the result is final, and goes on over restarts. While the worker cannot be
 * reached, it tries again now and then, and at once when a user waits for the task. The files of earlier attempts come only on request.
 */
import { CodedError, LIMITS, toCodedError } from '../../base/index.ts'
import {
  type ComeHome,
  type EarlierAttempt,
  type FilesProgress,
  type TaskRecord,
  withUnfetchedFiles,
} from '../../task/index.ts'
import type { SubmitterContext } from './submitter-context.ts'

interface TaskHomecomingInit {
  readonly context: Pick<SubmitterContext, 'homecomings' | 'isStopped'>
  readonly record: () => TaskRecord
  readonly report: (progress: FilesProgress) => void
  /** Called after each try. @param attempt the number of the earlier attempt whose files are meant. */
  readonly told: (home: ComeHome, attempt?: number) => void
}

/** Whether the folder is looked at again before the task is placed. */
export const needsNewLook = ({ folder, attempts }: TaskRecord): boolean =>
  folder?.followsChanges === true && attempts > 0

export class TaskHomecoming {
  private readonly init: TaskHomecomingInit
  private trying: Promise<void> | undefined
  /** One download at a time, because they share the folder. */
  private earlierTry: Promise<unknown> = Promise.resolve()

  constructor(init: TaskHomecomingInit) {
    this.init = init
  }

  /** Whether files wait at the worker that are meant to come home. */
  get isExpected(): boolean {
    const { outcome, folder } = this.init.record()
    const isMissing = folder !== undefined && (folder.home === undefined || folder.home.state === 'waiting')
    return isMissing && outcome?.files !== undefined
  }

  /** Resolves when the files are home, or when this try has failed. @param isAsked a user wants files that would stay at the worker. */
  try(isAsked = false): Promise<void> {
    this.trying ??= this.bring(isAsked).finally(() => {
      this.trying = undefined
    })
    return this.trying
  }

  /** For a user who wants files that would stay at the worker. @throws CodedError `task.files_absent`, and `net.*` for an earlier attempt */
  async get(attempt?: number): Promise<void> {
    const earlier = this.earlierMeant(attempt)
    if (earlier !== undefined) return await this.getEarlier(earlier.number)
    if (this.init.record().folder?.home?.state !== 'home') await this.try(true)
  }

  /** Deletes the files at the worker. @throws CodedError `task.files_absent`, `net.*` */
  async drop(attempt?: number): Promise<void> {
    const { context, record, told } = this.init
    const earlier = this.earlierMeant(attempt)
    if ((earlier ?? record().folder)?.home?.state === 'home') return
    await context.homecomings.drop(record(), earlier)
    told(homeWith({ state: 'home' }), earlier?.number)
  }

  /** Without a number: the files of the result, or else the newest ones that an earlier attempt has left. */
  private earlierMeant(attempt: number | undefined): EarlierAttempt | undefined {
    const record = this.init.record()
    const { outcome, taskId, earlier = [] } = record
    const isOfResult = attempt === undefined || attempt === record.attempt?.number
    if (isOfResult && outcome?.files !== undefined) return undefined
    const withFiles = earlier.filter((one) => one.outcome?.files !== undefined)
    const meant = withFiles.findLast(({ number }) => attempt === undefined || number === attempt)
    if (meant !== undefined) return meant
    const away = earlier.findLast(
      (one) => one.outcome === undefined && (attempt ?? one.number) === one.number,
    )
    if (away === undefined || record.folder === undefined)
      throw new CodedError('task.files_absent', { taskId })
    throw new CodedError('task.files_unreported', { taskId, node: away.nodeId })
  }

  private getEarlier(number: number): Promise<void> {
    const { context, record, report, told } = this.init
    const bring = async (): Promise<void> => {
      const earlier = withUnfetchedFiles(record()).find((one) => one.number === number)
      if (earlier !== undefined) told(await context.homecomings.bringHome(record(), report, earlier), number)
    }
    const done = this.earlierTry.then(bring)
    this.earlierTry = done.catch(() => undefined)
    return done
  }

  /** The record on disk says what became of the files. Until then a crash would make this node ask for them again. */
  recorded(attempt?: number): void {
    const { context } = this.init
    const record = this.init.record()
    const earlier = record.earlier?.find(({ number }) => number === attempt)
    if (earlier !== undefined) context.homecomings.release(record, earlier)
    else if (record.folder?.home?.state === 'home') context.homecomings.forget(record)
  }

  private async bring(isAsked: boolean): Promise<void> {
    const { context, record, report, told } = this.init
    const { outcome } = record()
    const files = outcome?.files
    if (files === undefined) return
    const { files: count, bytes } = files
    if (count === 0 && files.deleted === 0) return told(homeWith({ state: 'home' }))
    // After a cancel the prompt comes back at once.
    const isKept = outcome?.cause === 'cancelled' || bytes > LIMITS.homecomingBytesMax
    if (isKept && !isAsked) return told(homeWith({ state: 'kept', files: count, bytes }))
    try {
      told(await context.homecomings.bringHome(record(), report))
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (context.isStopped()) return
      told(homeWith({ state: 'waiting', files: count, bytes, error: shapeOf(error) }))
      context.homecomings.later(() => {
        if (this.isExpected && !context.isStopped()) void this.try(isAsked)
      })
    }
  }
}

function shapeOf(error: CodedError): NonNullable<ComeHome['error']> {
  const { code, message, hint } = error.toShape()
  return { code, message, hint }
}

const homeWith = (known: Partial<ComeHome> & Pick<ComeHome, 'state'>): ComeHome => ({
  ...{ files: 0, bytes: 0, names: [], beside: [], stayed: [] },
  ...known,
})
