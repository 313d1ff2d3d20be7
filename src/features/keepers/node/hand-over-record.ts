/** All that a machine keeps of a task that it has handed over. */

import { z } from 'zod'
import type { UnixMs } from '../../../base/index.ts'
import {
  type DownloadStateView,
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
import { offerSchema } from './messages.ts'

const homeSchema = taskSchema.shape.folder.unwrap().in.unwrap().shape.home

export const handOverSchema = z.object({
  taskId: taskIdField,
  atUnixMs: number,
  keeper: z.object({ peer: peerIdField, name: nodeIdField }),
  /**
   * `offered`: the keeper may or may not have it. `withdrawn`: the same, and the user has cancelled it. `kept`: the keeper has it.
   * `over`: it has ended, and its results are here.
   */
  state: z.enum(['offered', 'withdrawn', 'kept', 'over']),
  /** `cancel --force` has ended it here, and the keeper has not heard of that. */
  isGivenUp: optional(z.boolean()),
  /** The user has cancelled it while the keeper was away. */
  isCancelPending: optional(z.boolean()),
  /** No keeper was in reach, and none has heard of the task, so another machine can still have it. */
  isUnsent: optional(z.boolean()),
  /** While the keeper has not answered. */
  offer: optional(offerSchema),
  /** As it was typed. Absent for a task that was repeated at the keeper. */
  request: optional(runRequestSchema),
  /** Whether this machine has a copy of the whole output, or the keeper had dropped it. */
  output: optional(z.enum(['copied', 'gone'])),
  /** The newest view of the keeper. */
  task: taskSchema,
  folder: optional(
    z.object({
      path: text,
      /** The keeper has a snapshot, and not a copy of the folder as in version 0.3. */
      isSnapshot: optional(z.boolean()),
      /** `resultsMark` of the view that the last download began with, and the outcome of the downloads. */
      downloaded: optional(text),
      home: homeSchema,
    }),
  ),
})
export type HandOverRecord = z.infer<typeof handOverSchema>

export const isUnanswered = ({ state }: HandOverRecord): boolean =>
  state === 'offered' || state === 'withdrawn'

export const isGivenUp = (entry: HandOverRecord): boolean => entry.isGivenUp === true

/** Changes whenever results of the task reach the keeper. */
export const resultsMark = ({ folder }: TaskView): string =>
  JSON.stringify(
    [folder?.home, folder?.checkpoint?.home].map((home) =>
      home?.state === 'home' ? [home.atUnixMs, home.files, home.bytes] : 0,
    ),
  )

const NO_RESULTS = resultsMark({} as TaskView)

export const hasNewResults = ({ folder, task }: HandOverRecord): boolean =>
  folder !== undefined && resultsMark(task) !== (folder.downloaded ?? NO_RESULTS)

/** A view of the keeper as this machine shows it: with its own folder, in which results are only after the download. */
export function seenHere<View extends TaskView>(entry: HandOverRecord, reported: View): View {
  const { folder, keeper, request } = entry
  // A retry reads the sources of secrets on this machine, so the keeper must not choose them.
  const view = request?.secrets || reported.secrets ? { ...reported, secrets: request?.secrets } : reported
  const submitter = view.submitter ?? keeper.name
  if (folder === undefined || view.folder === undefined) return { ...view, submitter }
  const there = view.folder.home
  const isHere =
    view.taskId === entry.taskId ? resultsMark(view) === folder.downloaded : !hasNewResults(entry)
  const { refused, error } = folder.home ?? {}
  // A download has the results of several tasks. The names of a task are complete unless it has many.
  const isOwn = ({ path }: { path: string }): boolean =>
    there !== undefined &&
    (there.files > there.names.length || there.names.some((name) => `${name}/`.startsWith(`${path}/`)))
  const beside = folder.home?.beside.filter(isOwn) ?? []
  const merged = folder.home?.merged?.filter((path) => isOwn({ path }))
  const home: DownloadStateView | undefined =
    there?.state !== 'home'
      ? there
      : isHere || there.files === 0
        ? {
            ...there,
            beside: [...there.beside, ...beside],
            names: there.names.map(
              (name) => (view.array ? undefined : beside.find(({ path }) => path === name)?.as) ?? name,
            ),
            stayed: request?.folder?.deletes ? (folder.home?.stayed ?? []) : there.stayed,
            refused: refused ?? there.refused,
            ...(merged?.length && { merged }),
          }
        : { ...there, state: 'waiting', error }
  return {
    ...view,
    submitter,
    folder: { ...view.folder, path: folder.path, home, isCopy: home?.state === 'waiting' },
  }
}

/** The end of a task that no keeper reports. */
export const endedHere = (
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
