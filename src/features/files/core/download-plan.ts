/** Decides which files of a task are downloaded when (ADR 0140). `../node/task-download.ts` carries the plans out. */

import { CodedError, hasExitedItself, keepsCopy, LIMITS, serverKeyOf } from '../../../base/index.ts'
import {
  buildDownloadState,
  type DownloadState,
  downloadsAfterCancel,
  type EarlierAttempt,
  hasEndlessAttempts,
  hasResultFiles,
  isDownloadExpected,
  isFinal,
  type TaskRecord,
  uploadedFolderOf,
} from '../../../task/index.ts'

export type DownloadTrigger =
  /** Nobody has asked: the task has ended. `need` asks for its results, whatever their size. */
  | { readonly type: 'end' | 'need' }
  /** `populi files --get` and `--delete`. */
  | { readonly type: 'get' | 'delete'; readonly attempt?: number | undefined }
  /** `populi retry` of the task, or `--get` of the array of which it is a member. */
  | { readonly type: 'retry' | 'get-array' }
  /** A task in `folder` names this one in `--after`. */
  | { readonly type: 'dependent'; readonly folder: string | undefined }
  /** Fetched checkpoints could go into the folder. */
  | { readonly type: 'checkpoints'; readonly isAsked: boolean }

export type DownloadPlan =
  | { readonly type: 'none' | 'place-checkpoints' | 'delete-server-data' }
  /** Download the final results: all, the small ones, or none and only record `home`. They may have to be collected first. */
  | { readonly type: 'all' | 'small'; readonly collects: boolean }
  | { readonly type: 'skip'; readonly collects: boolean; readonly home: DownloadState }
  /** Download what is in a copy that is in use. The worker keeps it. */
  | { readonly type: 'interim' }
  | { readonly type: 'earlier'; readonly attempt: number }
  /** A worker that crashed right after the start never reports, but may still have the files. */
  | { readonly type: 'unreported'; readonly attempt: number; readonly otherwise: DownloadPlan }
  /** Take the fetched checkpoints, and the files of a command whose termination was never confirmed. Fail if there are neither. */
  | { readonly type: 'salvage'; readonly readsCopy: boolean; readonly error: CodedError }
  | { readonly type: 'delete'; readonly earlier: EarlierAttempt | undefined }
  | { readonly type: 'refuse'; readonly error: CodedError }

const NONE = { type: 'none' } as const

export function planDownload(record: TaskRecord, trigger: DownloadTrigger): DownloadPlan {
  const { folder, state, outcome, earlier } = record
  switch (trigger.type) {
    case 'end':
      return isDownloadExpected(record) ? planResults(record, false) : NONE
    case 'need':
      return planResults(record, true)
    case 'dependent':
      return folder?.home?.state === 'kept' && folder.path === trigger.folder
        ? planResults(record, true)
        : NONE
    case 'retry':
      // The retry of a server without a key uploads its data again.
      return hasEndlessAttempts(record) && !keepsData(record) ? planResults(record, true) : NONE
    case 'get':
      return planGet(record, trigger.attempt)
    case 'get-array': {
      const last = isFinal(state) && outcome?.files === undefined ? earlier?.at(-1) : undefined
      const lost = last && findUnreported(record, last.number)
      return lost ? { type: 'unreported', attempt: lost.number, otherwise: NONE } : NONE
    }
    case 'delete':
      return planDelete(record, trigger.attempt)
    case 'checkpoints':
      return planCheckpoints(record, trigger.isAsked)
  }
}

/** The data of a server with a key never waits for a download: it stays on its machine, and a download is a copy. */
export const keepsData = ({ demand }: TaskRecord): boolean => serverKeyOf(demand.resources) !== undefined

/** The results that stay on the worker. @param small those that were downloaded anyway. */
export function describeLeftFiles(
  record: TaskRecord,
  small = record.folder?.home?.small,
): Partial<DownloadState> {
  const { files = 0, bytes = 0, isUncollected } = record.outcome?.files ?? {}
  return { files, bytes, ...(isUncollected && { isUncollected }), ...(small && { small }) }
}

function planResults(record: TaskRecord, isAsked: boolean): DownloadPlan {
  const { outcome, folder, replacedBy } = record
  if (!hasResultFiles(record) || folder?.home?.state === 'home') return NONE
  const isReplaced = keepsData(record) && replacedBy !== undefined
  const collects = outcome?.files?.isUncollected === true && !isReplaced
  const state = isReplaced ? 'home' : chooseStateWithoutDownload(record, isAsked)
  if (state === undefined) return { type: 'all', collects }
  if (keepsData(record)) return { type: 'skip', collects, home: buildDownloadState({ state: 'home' }) }
  const isWanted =
    outcome?.cause !== 'cancelled' || (downloadsAfterCancel(record) && !hasEndlessAttempts(record))
  if (state === 'kept' && outcome?.files !== undefined && isWanted) return { type: 'small', collects }
  return { type: 'skip', collects, home: buildDownloadState({ state, ...describeLeftFiles(record) }) }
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

function planGet(record: TaskRecord, attempt: number | undefined): DownloadPlan {
  const { state, attempt: newest, folder, demand } = record
  const meansNewest = (attempt ?? newest?.number) === newest?.number
  const isInUse = keepsCopy(demand.resources)
    ? newest !== undefined && (!isFinal(state) || keepsData(record))
    : state === 'running' && meansNewest
  if (isInUse && folder !== undefined) return { type: 'interim' }
  const meant = selectAttempt(record, attempt)
  if (meant === 'result') return planResults(record, true)
  if (meant !== undefined) return { type: 'earlier', attempt: meant.number }
  const lost = findUnreported(record, attempt)
  const error = createNoFilesError(record, attempt)
  const otherwise: DownloadPlan =
    folder !== undefined && isFinal(state) && meansNewest
      ? { type: 'salvage', readsCopy: newest?.started === true && lost === undefined, error }
      : { type: 'refuse', error }
  return lost ? { type: 'unreported', attempt: lost.number, otherwise } : otherwise
}

function planDelete(record: TaskRecord, attempt: number | undefined): DownloadPlan {
  if (keepsData(record)) return { type: 'delete-server-data' }
  const meant = selectAttempt(record, attempt)
  if (meant === undefined) return { type: 'refuse', error: createNoFilesError(record, attempt) }
  const earlier = meant === 'result' ? undefined : meant
  return (earlier ?? record.folder)?.home?.state === 'home' ? NONE : { type: 'delete', earlier }
}

function planCheckpoints(record: TaskRecord, isAsked: boolean): DownloadPlan {
  const { folder: { checkpoint, home } = {}, work, state, earlier = [] } = record
  if (uploadedFolderOf(work)?.checkpoint === undefined || !isFinal(state)) return NONE
  // A crash can come between the fetch of a checkpoint and its record, so a request checks even if the record lists none.
  const mayHaveAny =
    isAsked || checkpoint !== undefined || [...earlier, record].some((one) => one.outcome?.files)
  // The task's results are newer than its checkpoints.
  const isOutdated = home?.state === 'home' || checkpoint?.home !== undefined || state === 'completed'
  return mayHaveAny && !isOutdated ? { type: 'place-checkpoints' } : NONE
}

/** Finds the attempt whose files to download or delete. Defaults to the final result, or else the newest earlier attempt that has files. */
function selectAttempt(
  record: TaskRecord,
  attempt: number | undefined,
): EarlierAttempt | 'result' | undefined {
  const { outcome, attempt: newest, earlier = [], folder, state } = record
  // All attempts have worked in the same copy.
  if (hasEndlessAttempts(record)) return folder && isFinal(state) ? 'result' : undefined
  if ((attempt === undefined || attempt === newest?.number) && outcome?.files !== undefined) return 'result'
  return earlier.findLast(
    ({ number, outcome }) => outcome?.files !== undefined && (attempt ?? number) === number,
  )
}

/** The given or the newest earlier attempt that has a folder but never reported an outcome. */
const findUnreported = ({ earlier, folder }: TaskRecord, attempt: number | undefined) =>
  folder &&
  earlier?.findLast(({ outcome, number }) => outcome === undefined && (attempt ?? number) === number)

function createNoFilesError(record: TaskRecord, attempt: number | undefined): CodedError {
  const { taskId } = record
  const lost = findUnreported(record, attempt)
  if (lost === undefined) return new CodedError('task.files_absent', { taskId })
  return new CodedError('task.files_unreported', { taskId, node: lost.nodeId })
}
