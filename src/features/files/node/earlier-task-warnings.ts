/** Warnings about what a task gets, or lacks, from earlier tasks of its folder. */

import { restartsAlways } from '../../../base/index.ts'
import type { RunRequest, TaskView } from '../../../node/control/index.ts'

/** A task that was submitted on this machine from a folder, whether it or a keeper has it. */
export interface FolderTask extends TaskView {
  /** The folder of `--checkpoint`. */
  readonly checkpoint?: string | undefined
  /** Its keeper was lost before its files had arrived. */
  readonly isOrphaned?: boolean | undefined
}

const isArriving = ({ folder }: TaskView): boolean =>
  Boolean(folder?.isArriving || folder?.home?.state === 'waiting' || folder?.unfetched?.expected)

function hasLeftFiles(task: TaskView): boolean {
  const { unfetched, home, checkpoint, stays = [] } = task.folder ?? {}
  const left = unfetched ?? (home?.state === 'kept' ? home : undefined)
  if (left === undefined || task.state !== 'cancelled' || isArriving(task)) return false
  return stays.some(({ because }) => because === 'recent') || left.files > (checkpoint?.home?.files ?? 0)
}

/** @param resumes whether the new task finds checkpoints. */
export function warnAboutOpenTasks(
  { demand, folder, retryOf }: RunRequest,
  open: readonly FolderTask[],
  resumes: boolean,
): string[] {
  const checkpoint = folder?.checkpoint
  const inOrder = open.toSorted((one, other) => one.createdUnixMs - other.createdUnixMs)
  const newest = inOrder.at(-1)
  const lastServer = inOrder.findLast((one) => one.restartsAlways && restartsAlways(demand?.resources))
  const retried = open.find(({ taskId }) => taskId === retryOf)
  const orphan = [retried, lastServer, newest].find((one) => one?.isOrphaned)
  // `populi retry` has a warning of its own for the task that it repeats.
  const resumed = open.findLast((one) => {
    if (one.taskId === retryOf || !hasLeftFiles(one)) return false
    // A cancel does not download the checkpoints of the last seconds, which may be all that there are.
    const continues = resumes || !one.folder?.checkpoint?.home?.files
    return checkpoint !== undefined && one.checkpoint === checkpoint ? continues : one === newest
  })?.taskId
  const shells = open.filter(({ restartsAlways }) => !restartsAlways)
  return [
    warnAboutRunning(shells, 'this command'),
    orphan &&
      `the keeper of task ${orphan.taskId} was lost, so this task gets only those of its files that you have fetched or copied here; if its worker still exists and you need the rest, cancel this one, copy them as \`populi files ${orphan.taskId} --on ${orphan.node ?? 'WORKER'}\` says, and start it again`,
    resumed &&
      `the task starts without the files that task ${resumed} has left on its worker${resumes ? ', except the checkpoints in this folder, which may be older' : ''}; to continue from them, cancel this one, type \`populi files ${resumed} --get\`, and submit it again; \`populi files ${resumed} --delete\` discards them`,
  ].flatMap((warning) => warning ?? [])
}

function warnAboutRunning(open: readonly FolderTask[], reader: string): string | undefined {
  const task = open.findLast((one) => one.endedUnixMs === undefined && (one.restartsAlways || one.terminal))
  return (
    task &&
    `the ${task.restartsAlways ? 'server' : 'shell'} of task ${task.taskId} works in another copy of this folder, so ${reader} has only those of its changes that \`populi files ${task.taskId} --get\` has fetched`
  )
}

/** @param unasked the tasks whose keeper could not be reached. */
export function warnAboutMissingResults(open: readonly FolderTask[], unasked: readonly string[]): string[] {
  const late = open.findLast(isArriving)?.taskId ?? unasked.at(-1)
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
