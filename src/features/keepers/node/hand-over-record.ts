/** The record that a machine stores for a task that it has handed over. */

import { z } from 'zod'
import type { UnixMs } from '../../../base/index.ts'
import {
  type DownloadStateView,
  nodeIdField,
  number,
  optional,
  peerIdField,
  runRequestSchema,
  type TaskDetailView,
  type TaskView,
  taskIdField,
  taskSchema,
  text,
} from '../../../node/control/index.ts'
import { handOverOfferSchema } from './messages.ts'

const homeSchema = taskSchema.shape.folder.unwrap().in.unwrap().shape.home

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
  /** `copied`: this machine has the task's whole output. `gone`: the keeper had already discarded it. */
  output: optional(z.enum(['copied', 'gone'])),
  /** The task as the keeper last reported it. */
  task: taskSchema,
  folder: optional(
    z.object({
      path: text,
      /** Whether the keeper stores a snapshot for this task, rather than one copy of the folder as in version 0.3. */
      isSnapshot: optional(z.boolean()),
      /** The `resultsFingerprint` of the task when the last download began. `home` has the outcome of the downloads. */
      downloaded: optional(text),
      /** Results have come late, or will, and no command has told the user since. */
      isLate: optional(z.boolean()),
      home: homeSchema,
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
      home?.state === 'home' ? [home.atUnixMs, home.files, home.bytes] : 0,
    ),
  )

const NO_RESULTS = resultsFingerprint({} as TaskView)

export const hasNewResults = ({ folder, task }: HandOverRecord): boolean =>
  folder !== undefined && resultsFingerprint(task) !== (folder.downloaded ?? NO_RESULTS)

export const withLateResults = (entry: HandOverRecord, isLate: true | undefined): HandOverRecord => ({
  ...entry,
  folder: entry.folder && { ...entry.folder, isLate },
})

/** Adapts the keeper's view of a task for this machine: the folder is the local one, and results count only once downloaded. */
export function toLocalTaskView<View extends TaskView & Pick<TaskDetailView, 'earlierAttempts'>>(
  entry: HandOverRecord,
  reported: View,
): View {
  const { folder, keeper, request } = entry
  // Use the locally stored secret sources, not the keeper's: a retry reads them on this machine, so the keeper must not control them.
  const view = request?.secrets || reported.secrets ? { ...reported, secrets: request?.secrets } : reported
  const submitter = view.submitter ?? keeper.name
  if (view.folder === undefined) return { ...view, submitter }
  // A path that only the keeper names must never count as a folder of this machine.
  if (folder === undefined) return { ...view, submitter, folder: { ...view.folder, isCopy: true } }
  const there = view.folder.home
  const isHere =
    view.taskId === entry.taskId ? resultsFingerprint(view) === folder.downloaded : !hasNewResults(entry)
  const { refused, error } = folder.home ?? {}
  // Whether a path is this task's result, since one download covers several tasks. If `names` was truncated, assume that it is.
  const isOwn = ({ path }: { path: string }): boolean =>
    there !== undefined &&
    (there.files > there.names.length || there.names.some((name) => `${name}/`.startsWith(`${path}/`)))
  const ids: string[] = [entry, view, ...(view.members ?? [])].map(({ taskId }) => taskId)
  const conflicts = folder.home?.beside.filter((one) => ids.includes(one.task ?? entry.taskId)) ?? []
  const beside = conflicts.filter(isOwn)
  const merged = folder.home?.merged?.filter((path) => isOwn({ path }))
  const deduplicated = folder.home?.deduplicated?.filter((path) => isOwn({ path }))
  const stale = folder.home?.stale?.filter((path) => isOwn({ path }))
  const recreated = folder.home?.recreated?.filter((path) => isOwn({ path }))
  const setAside = folder.home?.setAside?.filter((path) => view.array || ids.some((id) => path.includes(id)))
  const home: DownloadStateView | undefined =
    there?.state !== 'home'
      ? there
      : isHere || there.files === 0
        ? {
            ...there,
            atUnixMs: folder.home?.atUnixMs ?? there.atUnixMs,
            beside: [...there.beside, ...beside],
            names: there.names.map((name) => {
              const moved = beside.findLast(
                ({ path }) => name.startsWith(`${path}/`) || (path === name && !view.array),
              )
              return moved ? moved.as + name.slice(moved.path.length) : name
            }),
            stayed: request?.folder?.deletes ? (folder.home?.stayed ?? []) : there.stayed,
            refused: refused ?? there.refused,
            ...(merged?.length && { merged }),
            ...(deduplicated?.length && { deduplicated }),
            ...(stale?.length && { stale }),
            ...(setAside?.length && { setAside }),
            ...(recreated?.length && { recreated }),
            ...(folder.home?.isFolderReplaced && { isFolderReplaced: true }),
          }
        : { ...there, state: 'waiting', error }
  return {
    ...view,
    submitter,
    ...(view.earlierAttempts && {
      earlierAttempts: view.earlierAttempts.map((one) => ({
        ...one,
        home: one.home && withLocalConflicts(one.home, conflicts),
      })),
    }),
    folder: { ...view.folder, path: folder.path, home, isCopy: home?.state === 'waiting' },
  }
}

/** The keeper does not know which files of an earlier attempt have got other names here. */
function withLocalConflicts(
  home: DownloadStateView,
  conflicts: DownloadStateView['beside'],
): DownloadStateView {
  const beside = conflicts.filter(({ path }) => home.names.includes(path))
  const names = home.names.map((name) => beside.findLast(({ path }) => path === name)?.as ?? name)
  return { ...home, names, beside: [...home.beside, ...beside] }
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
