/** The name of an array means its whole sweep, and an id only that array (ADR 0130). */

import type { TaskId } from '../base/index.ts'
import type { TaskView } from '../node/control/index.ts'
import type { Cli, SweepPart } from './command.ts'
import { isOlderNode } from './older-node.ts'

/** @returns nothing for a task that is no array, or that has no retries. */
export async function listSweepParts(cli: Cli, task: TaskView): Promise<readonly SweepPart[]> {
  if (task.array === undefined || (await isOlderNode(cli, '0.6'))) return []
  const parts = (await cli.features.find((one) => one.listSweepParts)?.listSweepParts?.(cli, task)) ?? []
  return parts.length > 1 || parts[0]?.task.taskId !== task.taskId ? parts : []
}

/** @param id the task that `typed` has selected. */
export async function listNamedParts(cli: Cli, typed: string, id: TaskId): Promise<readonly SweepPart[]> {
  if (id.startsWith(typed)) return []
  // The command itself reports a task that cannot be reached.
  const task = await cli.client.task(id).catch(() => undefined)
  return task === undefined ? [] : listSweepParts(cli, task)
}

export const isUnfinished = ({ task }: SweepPart): boolean => task.endedUnixMs === undefined

/** Whether it has ended with a failure that no later run has taken up. */
export const isOpenFailure = (part: SweepPart): boolean =>
  !isUnfinished(part) && part.task.state !== 'completed' && !part.isRepeated
