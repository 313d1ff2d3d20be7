/**
 * The stored format of a set of tasks: inclusive ranges of ids. It works because the members of an array and the ranks of a group have
 * the ids that follow its own. Other code uses a set only through these functions.
 */
import type { TaskId } from './ids.ts'
import { LIMITS } from './limits.ts'

export type TaskRanges = readonly (readonly number[])[]

interface Task {
  readonly taskId: string
  readonly array?: { readonly size: number } | undefined
  readonly members?: readonly { readonly taskId: string }[] | undefined
}

const rangeOf = (id: string, followers = 0): [number, number] => [Number(id), Number(id) + followers]

/** A task with its array members, or its present ranks. */
export const rangesOfTask = ({ taskId, array, members = [] }: Task): [number, number][] => [
  rangeOf(taskId, array?.size),
  ...members.map((one) => rangeOf(one.taskId)),
]

/** Each round of a group gives its ranks the next ids, and it is not known beforehand which round will deliver the results. */
const GROUP_IDS_MAX = (LIMITS.groupRoundsMax + LIMITS.taskAttemptsMax) * LIMITS.groupMachinesMax

/** The tasks in `--after`, with all that can make results for them, and with their own dependencies. @param known an earlier such set. */
export function rangesOfDependencies(
  tasks: readonly (Task & {
    readonly endedUnixMs?: number | undefined
    readonly folder?: { readonly after?: readonly (readonly [number, number])[] | undefined } | undefined
  })[],
  known: readonly (readonly [number, number])[] = [],
): [number, number][] {
  const ranges = tasks.flatMap((task) => [
    ...(task.folder?.after ?? []),
    ...rangesOfTask(task),
    ...(task.members && task.endedUnixMs === undefined ? [rangeOf(task.taskId, GROUP_IDS_MAX)] : []),
  ])
  return [...new Map([...known, ...ranges])].slice(-LIMITS.resultsNeededTasksMax)
}

export const includesTask = (ranges: TaskRanges, id: string): boolean =>
  ranges.some(([first = 0, last = 0]) => first <= Number(id) && Number(id) <= last)

/** The tasks of a set, without the members of its arrays. */
export const listTasksOfRanges = (ranges: TaskRanges = []): TaskId[] =>
  ranges.map(([id]) => `${id}` as TaskId)
