/** The record that a machine stores for a task that it has handed over. */

import { z } from 'zod'
import {
  abridgeReceipt,
  combineReceipts,
  type DownloadState,
  downloadStateSchema,
  type Receipt,
  type UnixMs,
} from '../../../base/index.ts'
import {
  list,
  nodeIdField,
  number,
  optional,
  peerIdField,
  runRequestSchema,
  type TaskView,
  taskIdField,
  taskSchema,
  text,
} from '../../../node/control/index.ts'
import { handOverOfferSchema } from './messages.ts'

export const handOverSchema = z.object({
  taskId: taskIdField,
  atUnixMs: number,
  keeper: z.object({ peer: peerIdField, name: nodeIdField }),
  /**
   * `offered`: the keeper may or may not have the task. `withdrawn`: the same, but the user has cancelled the task. `kept`: the keeper
   * has the task. `over`: the task has ended, and its results are downloaded.
   */
  state: z.enum(['offered', 'withdrawn', 'kept', 'over']),
  /** `cancel --force` has ended the task locally, and the keeper has not been notified yet. */
  isGivenUp: optional(z.boolean()),
  /** The keeper was lost before it had delivered the task's files, so only a worker can still have them. */
  isOrphaned: optional(z.boolean()),
  /** The user cancelled the task while the keeper was unreachable. */
  isCancelPending: optional(z.boolean()),
  /** The stored secrets of the task that were set or removed since the keeper got their values. */
  changedSecrets: optional(z.array(text)),
  /** The offer was never sent because no keeper was reachable, so another machine can still take the task. */
  isUnsent: optional(z.boolean()),
  /** The offer to send to the keeper. Removed once the keeper has answered. */
  offer: optional(handOverOfferSchema),
  /** The user's original request. Absent for a task that a retry at the keeper created. */
  request: optional(runRequestSchema),
  retryOf: optional(taskIdField),
  /** The tasks that `--after` has named, for this task or the one that it repeats. */
  submittedAfter: optional(list(z.object({ taskId: taskIdField, anyEnd: z.boolean() }))),
  /** `copied`: this machine has the task's whole output. `gone`: the keeper had already discarded it. */
  output: optional(z.enum(['copied', 'gone'])),
  /** The task as the keeper last reported it. */
  task: taskSchema,
  folder: optional(
    z.object({
      path: text,
      /** The `resultsFingerprint` of the task when the last download began. `home` has the outcome of the downloads. */
      downloaded: optional(text),
      /** The newest result of the log that `home` covers. */
      revision: optional(number),
      home: optional(downloadStateSchema),
    }),
  ),
})
export type HandOverRecord = z.infer<typeof handOverSchema>

export const isAwaitingKeeperReply = ({ state }: HandOverRecord): boolean =>
  state === 'offered' || state === 'withdrawn'

export const isHandOverAbandoned = (entry: HandOverRecord): boolean => entry.isGivenUp === true

/** A string that changes whenever the keeper receives more results of the task. Used to detect that a download is due. */
export const resultsFingerprint = ({ folder }: TaskView): string =>
  JSON.stringify(
    [folder?.home, folder?.checkpoint?.home].map((home) =>
      home?.state === 'home' ? [home.atUnixMs, home.files, home.bytes] : (home?.small?.files ?? 0),
    ),
  )

const NO_RESULTS = resultsFingerprint({} as TaskView)

export const hasNewResults = ({ folder, task }: HandOverRecord): boolean =>
  folder !== undefined && resultsFingerprint(task) !== (folder.downloaded ?? NO_RESULTS)

/**
 * Adapts the keeper's view of a task for this machine: the folder is the local one, and results count only once downloaded.
 * @param receipt what has happened to the task's results here. Defaults to that of the whole hand-over.
 */
export function toLocalTaskView<View extends TaskView>(
  entry: HandOverRecord,
  reported: View,
  receipt: Receipt | undefined = entry.folder?.home,
): View {
  const { folder, keeper, request, retryOf } = entry
  const isWhole = reported.taskId === entry.taskId
  const view = {
    ...reported,
    submitter: reported.submitter ?? keeper.name,
    // Use the locally stored secret sources, not the keeper's: a retry reads them on this machine, so the keeper must not control them.
    ...((request?.secrets || reported.secrets) && { secrets: request?.secrets }),
    ...(isWhole && retryOf && { retryOf }),
  }
  if (view.folder === undefined) return view
  // A path that only the keeper names must never count as a folder of this machine.
  if (folder === undefined) return { ...view, folder: { ...view.folder, isCopy: true } }
  const there = view.folder.home
  const isHere = isWhole ? resultsFingerprint(view) === folder.downloaded : !hasNewResults(entry)
  const localize = (): DownloadState | undefined => {
    if (there?.state !== 'home')
      return there?.small
        ? { ...there, small: isHere ? withReceipt(there.small, receipt) : undefined }
        : there
    if (!isHere && there.files > 0) return { ...there, state: 'waiting', error: folder.home?.error }
    return { ...withReceipt(there, receipt), atUnixMs: folder.home?.atUnixMs ?? there.atUnixMs }
  }
  const home = localize()
  return { ...view, folder: { ...view.folder, path: folder.path, home, isCopy: home?.state === 'waiting' } }
}

/** The keeper has counted the files. Which names they have got is known only here. */
export function withReceipt<There extends Receipt>(there: There, here: Receipt | undefined): There {
  if (here === undefined) return there
  const { files, bytes } = there
  const both = combineReceipts([here, { ...there, stayed: [] }])
  return {
    ...there,
    ...abridgeReceipt(both),
    files,
    bytes,
    names: here.names.length > 0 ? here.names : there.names,
  }
}

/** Marks a task as ended locally, without a report from its keeper. */
export const markEndedLocally = (
  entry: HandOverRecord,
  state: 'failed' | 'cancelled',
  error: string,
  now: UnixMs,
): HandOverRecord => ({
  ...entry,
  state: 'over',
  offer: undefined,
  task: { ...entry.task, state, error, endedUnixMs: now, waits: undefined, needsThisNode: undefined },
})
