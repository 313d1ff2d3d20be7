/** Follows the tasks in `--after`, and the tasks that replace them. */

import { LIMITS, rangesOfDependencies, type TaskId, toCodedError } from '../../base/index.ts'
import { isDiskError, type TaskRecord } from '../../task/index.ts'
import type { Submission } from './submission.ts'
import type { SubmitterContext } from './submitter-context.ts'
import { buildTaskView } from './task-views.ts'

type Dependency = NonNullable<TaskRecord['after']>[number]

interface Tasks {
  get(id: TaskId): Submission | undefined
  membersOf(id: TaskId): readonly Submission[]
}

/** Waits for one dependency and reports its outcome to the dependent task. */
export async function followDependency(
  context: SubmitterContext,
  later: Submission,
  { taskId, anyEnd }: Dependency,
  tasks: Tasks,
): Promise<void> {
  const earlier = tasks.get(taskId)
  await earlier?.ended
  const { state, successor } = earlier?.task.record ?? {}
  if (successor !== undefined) {
    later.handle({ type: 'dependency-replaced', taskId, by: successor })
    return followDependency(context, later, { taskId: successor, anyEnd }, tasks)
  }
  const failure =
    earlier === undefined
      ? `task ${taskId} is not known any more`
      : state === 'completed' || anyEnd
        ? await awaitResults(context, later, earlier, tasks)
        : `task ${taskId} ${state === 'failed' ? 'has failed' : 'was cancelled'}`
  later.handle({ type: 'dependency-ended', taskId, failure })
}

/** The dependent task usually needs the files of the earlier one. @returns why it cannot have them. */
async function awaitResults(
  { resultDownloads }: SubmitterContext,
  later: Submission,
  earlier: Submission,
  tasks: Tasks,
): Promise<string | undefined> {
  const { taskId } = earlier.task
  await earlier.home()
  const { folder } = later.task.record
  for (const { resultDownload, task } of [earlier, ...tasks.membersOf(taskId)]) {
    if (task.record.folder?.home?.state === 'kept' && task.record.folder.path === folder?.path)
      await resultDownload.try(true)
    while (resultDownload.isExpected && !later.isEnded)
      await new Promise<void>((resolve) => resultDownloads().later(resolve))
  }
  for (let tries = 1; ; tries++) {
    try {
      await addToFolder(resultDownloads(), later, earlier)
      return undefined
    } catch (thrown) {
      const { code, message } = toCodedError(thrown)
      // The old task of a server has stopped by now, so a passing fault must not end its successor.
      const mayPass = isDiskError(code) || code === 'files.process_lost'
      if (!mayPass || tries >= LIMITS.taskDiskErrorsMax)
        return `its folder cannot be uploaded after task ${taskId}: ${message}`
    }
    await new Promise<void>((resolve) => resultDownloads().later(resolve))
  }
}

async function addToFolder(
  downloads: ReturnType<SubmitterContext['resultDownloads']>,
  later: Submission,
  earlier: Submission,
): Promise<void> {
  const { folder } = later.task.record
  if (folder === undefined || later.isEnded) return
  const added = rangesOfDependencies([buildTaskView(earlier.task.record)])
  if (!added.every(([first]) => folder.after?.some(([known]) => known === first))) {
    await downloads.addDependencies(later.task.record, added)
    const now = later.task.record.folder ?? folder
    later.handle({
      type: 'folder-updated',
      change: { after: rangesOfDependencies([], [...(now.after ?? []), ...added]) },
    })
  }
  if (folder.followsChanges === true) await later.rescan()
}

/** The tasks that cannot start any more if this one does not complete, directly or indirectly. @param unfinished in any order. */
export function listDependents(taskId: TaskId, unfinished: readonly TaskRecord[]): TaskRecord[] {
  const waiting = Map.groupBy(
    unfinished.flatMap((record) =>
      (record.after ?? []).flatMap((one) => (one.anyEnd ? [] : { ...one, record })),
    ),
    (one) => one.taskId,
  )
  const found = new Set(waiting.get(taskId)?.map(({ record }) => record))
  for (const one of found) for (const { record } of waiting.get(one.taskId) ?? []) found.add(record)
  return [...found]
}

/** A task, and all that it still waits for, directly or indirectly. */
export function listAwaitedTasks(taskId: TaskId, tasks: Tasks): ReadonlySet<TaskId> {
  const found = new Set([taskId])
  for (const id of found) {
    const { successor, endedUnixMs, after = [] } = tasks.get(id)?.task.record ?? {}
    if (successor !== undefined) found.add(successor)
    else if (endedUnixMs === undefined) for (const one of after) found.add(one.taskId)
  }
  return found
}
