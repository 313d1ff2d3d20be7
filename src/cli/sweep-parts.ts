/** The name of an array means its whole sweep, and an id only that array (ADR 0130). */

import { formatFirstFew, type TaskId } from '../base/index.ts'
import type { TaskUse, TaskView } from '../node/control/index.ts'
import type { Cli, SweepPart, SweepRun } from './command.ts'

/** @returns nothing for a task that is no array. */
export async function listSweepParts(cli: Cli, task: TaskView): Promise<readonly SweepPart[]> {
  if (task.array === undefined) return []
  return (await cli.features.find((one) => one.listSweepParts)?.listSweepParts?.(cli, task)) ?? []
}

/** @param id the task that `typed` has selected. @returns nothing unless `typed` names an array with retries. */
export async function listNamedParts(cli: Cli, typed: string, id: TaskId): Promise<readonly SweepPart[]> {
  if (id.startsWith(typed)) return []
  // The command itself reports a task that cannot be reached.
  const task = await cli.client.task(id).catch(() => undefined)
  const parts = task === undefined ? [] : await listSweepParts(cli, task)
  return parts.every((part) => part.task.taskId === id) ? [] : parts
}

/** For a command that takes one array, although the name means several. */
export async function mentionOtherParts(cli: Cli, typed: string, id: TaskId): Promise<void> {
  const others = (await listNamedParts(cli, typed, id)).flatMap(({ task }) =>
    task.taskId === id ? [] : task.taskId,
  )
  if (others.length > 0)
    await cli.tell(
      `this is only task ${id}, the newest array of the sweep; an id selects another part: ${formatFirstFew(others)}`,
    )
}

/** The run that counts for each member, in the order of the members. */
export const listSweepRuns = (parts: readonly SweepPart[]): readonly (SweepRun & { part: SweepPart })[] =>
  parts
    .flatMap((part) => part.runs.map((run) => ({ ...run, part })))
    .sort((one, other) => one.position - other.position)

/** Some commands show one task. For a sweep, they take a task whose state is that of the whole. */
export async function findDecidingTask(
  cli: Cli,
  typed: string,
  use: TaskUse,
): Promise<{ readonly id: TaskId; readonly parts: readonly SweepPart[] }> {
  const named = await cli.task(typed, use)
  const parts = await listNamedParts(cli, typed, named)
  const part =
    parts.findLast(isUnfinished) ?? parts.findLast(isOpenFailure) ?? parts.findLast((one) => !isRepeated(one))
  return { id: part?.task.taskId ?? named, parts }
}

export const isUnfinished = ({ task }: SweepPart): boolean => task.endedUnixMs === undefined

/** Whether it has ended without success, but all that it lacks has another run that counts. */
export const isRepeated = (part: SweepPart): boolean =>
  !isUnfinished(part) && part.incomplete.length > 0 && part.open.length === 0

/** Whether it has ended with a failure that no later run has taken up. */
export const isOpenFailure = (part: SweepPart): boolean => !isUnfinished(part) && part.open.length > 0
