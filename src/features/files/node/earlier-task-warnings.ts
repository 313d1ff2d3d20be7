/** Warnings about what a task gets, or lacks, from earlier tasks of its folder. */

import { restartsAlways, type TaskId } from '../../../base/index.ts'
import type { RunRequest, TaskView } from '../../../node/control/index.ts'

/** An earlier task of a folder, and why the user may not have seen all its results there. */
export interface OpenTask {
  readonly taskId: TaskId
  readonly path: string
  readonly createdUnixMs: number
  readonly isServer?: boolean
  /** Its keeper was lost before its files had arrived. */
  readonly orphaned?: { readonly worker: string | undefined } | undefined
  /** It has ended, and its results are not in its folder yet. */
  readonly isArriving?: boolean
  /** It is a shell or a server that has not ended, so its changes are still in its own copy. */
  readonly running?: 'shell' | 'server' | undefined
  readonly isUnfinishedArray?: boolean
  readonly checkpoint?: string | undefined
  /** It was cancelled, so its worker may keep more files than the checkpoints that came home. */
  readonly cancelled?:
    | {
        readonly checkpoint: string | undefined
        readonly folder:
          | Partial<Pick<NonNullable<TaskView['folder']>, 'home' | 'unfetched' | 'checkpoint' | 'stays'>>
          | undefined
      }
    | undefined
}

/** A cancel does not download the checkpoints of the last seconds, which may be all that there are. */
const hasOnlyLeftCheckpoints = ({ cancelled }: OpenTask): boolean =>
  cancelled?.checkpoint !== undefined && !cancelled.folder?.checkpoint?.home?.files

function hasLeftFiles({ cancelled }: OpenTask): boolean {
  const { unfetched, home, checkpoint, stays = [] } = cancelled?.folder ?? {}
  const left = unfetched ?? (home?.state === 'kept' ? home : undefined)
  if (left !== undefined && stays.some(({ because }) => because === 'recent')) return true
  return (left?.files ?? 0) > (checkpoint?.home?.files ?? 0)
}

/**
 * At home, deleting the files of an earlier run starts afresh. That has no effect on files which have not arrived yet.
 * @param resumes whether the new task finds checkpoints.
 */
export function warnAboutOpenTasks(
  { array, demand, folder, retryOf }: RunRequest,
  open: readonly OpenTask[],
  resumes: boolean,
): string[] {
  const { checkpoint, snapshot } = folder ?? {}
  // A single command after a sweep is often its report. Another sweep or a pool's worker is not.
  const isSingle = array === undefined && snapshot === undefined
  const sweep = open.findLast((one) => isSingle && one.isUnfinishedArray)?.taskId
  const sharing = open.findLast((one) => checkpoint !== undefined && one.checkpoint === checkpoint)?.taskId
  const inOrder = open.toSorted((one, other) => one.createdUnixMs - other.createdUnixMs)
  const newest = inOrder.at(-1)
  const lastServer = inOrder.findLast((one) => one.isServer && restartsAlways(demand?.resources))
  const retried = open.find(({ taskId }) => taskId === retryOf)
  const orphan = [retried, lastServer, newest].find((one) => one?.orphaned)
  // `populi retry` has a warning of its own for the task that it repeats.
  const resumed = open
    .filter(({ taskId }) => taskId !== retryOf)
    .findLast(
      (one) =>
        hasLeftFiles(one) &&
        (checkpoint !== undefined && one.cancelled?.checkpoint === checkpoint
          ? resumes || hasOnlyLeftCheckpoints(one)
          : one === newest),
    )?.taskId
  return [
    warnAboutRunning(
      open.filter(({ running }) => running === 'shell'),
      'this command',
    ),
    orphan &&
      `the keeper of task ${orphan.taskId} was lost, so this task gets only those of its files that you have fetched or copied here; if its worker still exists and you need the rest, cancel this one, copy them as \`populi files ${orphan.taskId} --on ${orphan.orphaned?.worker ?? 'WORKER'}\` says, and start it again`,
    resumed &&
      `the task starts without the files that task ${resumed} has left on its worker${resumes ? ', except the checkpoints in this folder, which may be older' : ''}; to continue from them, cancel this one, type \`populi files ${resumed} --get\`, and submit it again; \`populi files ${resumed} --delete\` discards them`,
    sweep &&
      `the array ${sweep} from this folder has not ended, so this task may see only a part of its results; \`populi submit --after ${sweep}\` waits for all`,
    sharing &&
      `task ${sharing} also saves into ${checkpoint}, so this task may resume from its checkpoints, even if you have cancelled it and deleted ${checkpoint} here; to start from the beginning, use another folder for the checkpoints`,
  ].flatMap((warning) => warning ?? [])
}

function warnAboutRunning(open: readonly OpenTask[], reader: string): string | undefined {
  const { taskId, running } = open.findLast((one) => one.running) ?? {}
  return (
    running &&
    `the ${running} of task ${taskId} works in another copy of this folder, so ${reader} has only those of its changes that \`populi files ${taskId} --get\` has fetched`
  )
}

/** @param unasked the tasks whose keeper could not be reached. */
export function warnAboutMissingResults(open: readonly OpenTask[], unasked: readonly string[]): string[] {
  const late = open.findLast(({ isArriving }) => isArriving)?.taskId ?? unasked.at(-1)
  return [
    late &&
      `the copy may lack results of task ${late}, which had not arrived when it began; copy again after \`populi wait ${late}\``,
    warnAboutRunning(open, 'the new copy'),
  ].flatMap((warning) => warning ?? [])
}

/** Warns of the tasks in `--after` whose files are still on their worker, as after a cancel or a reboot. */
export const warnAboutLeftFiles = (before: readonly TaskView[], path: string | undefined): string[] =>
  before
    .filter(({ state }) => state === 'failed' || state === 'cancelled')
    .filter(({ folder }) => folder?.path === path && (folder?.unfetched || folder?.home?.state === 'kept'))
    .map(
      ({ taskId }) =>
        `the command starts without the files that task ${taskId} in --after has left on its worker; \`populi files ${taskId} --get\` fetches them`,
    )
