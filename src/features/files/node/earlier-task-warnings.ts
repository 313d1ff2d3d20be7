/** Warnings about what a task gets, or lacks, from earlier tasks of its folder. */

import { keepsCopy, type Notice, notice } from '../../../base/index.ts'
import type { RunRequest, TaskView } from '../../../node/control/index.ts'

/** A task that was submitted on this machine from a folder, whether it or a keeper has it. */
export interface FolderTask extends TaskView {
  /** The folder of `--checkpoint`. */
  readonly checkpoint?: string | undefined
  /** Its keeper was lost before its files had arrived. */
  readonly isOrphaned?: boolean | undefined
  /** The keeper that was out of reach when the task was given up, and has not answered since. */
  readonly unaskedKeeper?: string | undefined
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
): Notice[] {
  const checkpoint = folder?.checkpoint
  const inOrder = open.toSorted((one, other) => one.createdUnixMs - other.createdUnixMs)
  const newest = inOrder.at(-1)
  const lastServer = inOrder.findLast((one) => one.restartsAlways && keepsCopy(demand?.resources))
  const retried = open.find(({ taskId }) => taskId === retryOf)
  const orphan = [retried, lastServer, newest].find((one) => one?.isOrphaned)
  // `populi retry` has a warning of its own for the task that it repeats.
  const resumed = open.findLast((one) => {
    if (one.taskId === retryOf || !hasLeftFiles(one)) return false
    // A cancel does not download the checkpoints of the last seconds, which may be all that there are.
    const continues = resumes || !one.folder?.checkpoint?.home?.files
    return checkpoint !== undefined && one.checkpoint === checkpoint ? continues : one === newest
  })?.taskId
  const keptBy =
    orphan && `\`populi files ${orphan.taskId} --on ${orphan.node ?? 'WORKER'}\` says how to copy them`
  return [
    ...warnAboutRunning(
      open.filter(({ restartsAlways }) => !restartsAlways),
      'this command',
    ),
    ...notice('files.results_missing', {
      reader: 'this task',
      files: orphan && `the files of task ${orphan.taskId}, whose keeper was lost`,
      advice: keptBy,
    }),
    ...warnAboutUnfetched(resumed),
  ]
}

/** Warns only the first task after the loss, because the keeper may never return. `populi retry` has a warning of its own. */
export function warnAboutGivenUp(
  { keeper, retryOf, sameCodeAs }: RunRequest,
  tasks: readonly FolderTask[],
): Notice[] {
  const lost = tasks.findLast(
    ({ unaskedKeeper, taskId, endedUnixMs = 0 }) =>
      unaskedKeeper !== undefined &&
      unaskedKeeper !== keeper &&
      taskId !== retryOf &&
      tasks.every(({ createdUnixMs }) => createdUnixMs <= endedUnixMs),
  )
  if (lost === undefined || sameCodeAs !== undefined) return []
  return notice('files.results_missing', {
    reader: 'this task',
    files: `any results that ${lost.unaskedKeeper} has of task ${lost.taskId}, which was given up`,
    advice: `\`populi submit\` with \`--keeper ${lost.unaskedKeeper}\` waits for them`,
  })
}

export const warnAboutUnfetched = (task: string | undefined): Notice[] =>
  notice('files.results_missing', {
    reader: 'this task',
    files: task && `the files that task ${task} has left on its worker`,
    advice: `\`populi files ${task} --get\` downloads them, and \`--delete\` instead discards them`,
  })

export function warnAboutRunning(open: readonly TaskView[], reader: string): Notice[] {
  const task = open.findLast((one) => one.endedUnixMs === undefined && (one.restartsAlways || one.terminal))
  return notice('files.results_missing', {
    reader,
    files:
      task &&
      `the changes of the ${task.restartsAlways ? 'server' : 'shell'} of task ${task.taskId}, which works in another copy of this folder`,
    advice: `\`populi files ${task?.taskId} --get\` downloads them`,
  })
}

/** @param unasked the tasks whose keeper could not be reached. */
export function warnAboutMissingResults(open: readonly FolderTask[], unasked: readonly string[]): Notice[] {
  const late = open.findLast(isArriving)?.taskId ?? unasked.at(-1)
  const files = late && `the results of task ${late} that had not arrived`
  const missing = notice('files.results_missing', {
    reader: 'the copy',
    files,
    advice: `copy again after \`populi wait ${late}\``,
  })
  return [...missing, ...warnAboutRunning(open, 'the copy')]
}

/** Warns of the tasks in `--after` whose files are still on their worker, as after a cancel or a reboot. */
export const warnAboutLeftFiles = (before: readonly TaskView[], path: string | undefined): Notice[] =>
  before
    .filter(({ state }) => state === 'failed' || state === 'cancelled')
    .filter(({ folder }) => folder?.path === path && (folder?.unfetched || folder?.home?.state === 'kept'))
    .flatMap(({ taskId }) => warnAboutUnfetched(taskId))
