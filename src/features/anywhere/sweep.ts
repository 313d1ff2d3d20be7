/** A sweep is an array with its retries, and has the newest run of each member (ADR 0130). */

import { includesTask, LIMITS, MINUTE_MS, rangesOfTask, unixMs } from '../../base/index.ts'
import { formatGridValues } from '../../base/values/index.ts'
import type { SweepPart } from '../../cli/index.ts'
import type {
  Client,
  CoreClient,
  TaskPage,
  TaskQuery,
  TaskView,
  UnqueriedNode,
} from '../../node/control/index.ts'
import type { ANYWHERE_CALLS } from './spec.ts'

type Control = Pick<CoreClient, 'task'> & Pick<Client<typeof ANYWHERE_CALLS>, 'searchTasks'>

interface Sweep {
  /** The first array, and then its retries and those of single members, the oldest first. */
  readonly tasks: readonly TaskView[]
  /** The members that exist so far, in the order of the first array. */
  readonly members: readonly TaskView[]
  /** Each run that a later one has superseded, with the newest run of its member. */
  readonly superseded: readonly (readonly [TaskView, TaskView])[]
  /** The machines that have some of the members, and cannot be asked. */
  readonly unasked: readonly UnqueriedNode[]
}

/** A retry may have been made by another machine, with its own clock. */
const CLOCKS_APART_MS = 60 * MINUTE_MS

/** A retry that was cancelled before its start does not hide the run before it. */
export const hasTakenEffect = ({ state, node, array }: TaskView): boolean =>
  state !== 'cancelled' || node !== undefined || (array?.completed ?? 0) > 0

/** The number in a name such as `sweep[3]`, or the machine for `--everywhere`. */
export const readMemberLabel = ({ name = '' }: TaskView): string | undefined => /\[([^[]*)\]$/.exec(name)?.[1]

/** @param array any array of the sweep. */
export async function readSweep(control: Control, array: TaskView): Promise<Sweep> {
  const first = await findFirstArray(control, array)
  const retries = await listRetries(
    control,
    first.createdUnixMs - CLOCKS_APART_MS,
    first.submitter !== undefined,
  )
  const family = new Map([[first.taskId, first]])
  for (const parent of family.values())
    for (const one of retries)
      if (one.retryOf && includesTask(rangesOfTask(parent), one.retryOf)) family.set(one.taskId, one)
  const tasks = [
    first,
    ...[...family.values()].slice(1).sort((one, other) => one.createdUnixMs - other.createdUnixMs),
  ]
  const [newest, keys, unasked] = [
    new Map<string, TaskView>(),
    new Map<string, string>(),
    [] as UnqueriedNode[],
  ]
  const runs: TaskView[] = []
  for (const task of tasks) {
    const page =
      task.array && (await searchAll(control, { partOf: task.taskId, mesh: task.submitter !== undefined }))
    unasked.push(...(page?.unasked ?? []).filter(({ node }) => node === task.submitter))
    for (const run of page?.tasks.toSorted((one, other) => Number(one.taskId) - Number(other.taskId)) ?? [
      task,
    ]) {
      const key =
        keys.get(run.retryOf ?? '') ??
        (run.values ? formatGridValues(run.values) : (readMemberLabel(run) ?? run.taskId))
      // A grid may have the same values twice.
      const own = page && newest.get(key)?.partOf === task.taskId ? `${key} ${readMemberLabel(run)}` : key
      keys.set(run.taskId, own)
      runs.push(run)
      if (run.reason !== 'replaced' && (hasTakenEffect(run) || !newest.has(own))) newest.set(own, run)
    }
  }
  const superseded = runs.flatMap((run) => {
    const last = newest.get(keys.get(run.taskId) ?? '')
    return last === undefined || last === run ? [] : [[run, last] as const]
  })
  return { tasks, members: [...newest.values()], superseded, unasked }
}

const hasEndedBadly = ({ state }: TaskView): boolean => state === 'failed' || state === 'cancelled'

export function splitSweep({ tasks, superseded, unasked }: Sweep): SweepPart[] {
  if (unasked.length > 0) return []
  const byPart = Map.groupBy(superseded, ([{ partOf, taskId }]) =>
    tasks.some((one) => one.taskId === taskId) ? taskId : partOf,
  )
  const counted = tasks.filter((task, at) => task.reason !== 'replaced' && (at === 0 || hasTakenEffect(task)))
  return counted.map((task, at) => {
    const pairs = byPart.get(task.taskId) ?? []
    const { size = 1, completed = 0, failed = 1, unfinished = 0 } = task.array ?? {}
    const arrays = counted
      .slice(at + 1)
      .flatMap(({ array, retryOf }) => (retryOf === task.taskId && array) || [])
    // Members are made one by one, so a later array may have runs that do not exist yet, and this one may lack some.
    const isCovered =
      (size > completed + failed + unfinished ||
        arrays.some((one) => one.size > one.completed + one.failed)) &&
      arrays.some((one) => one.size >= size - completed)
    const repeated = pairs.filter(([run]) => hasEndedBadly(run)).length
    return {
      task,
      isRepeated: hasEndedBadly(task) && (isCovered || repeated >= size - completed),
      rerun: pairs
        .map(([run, last]) => ({ index: Number(readMemberLabel(run)), hasFailed: hasEndedBadly(last) }))
        .filter(({ index }) => Number.isInteger(index)),
    }
  })
}

/** The local list knows what a task at an older keeper repeats, and the keeper's what other machines have retried. */
export async function listRetries(
  control: Pick<Control, 'searchTasks'>,
  sinceUnixMs: number,
  mesh: boolean,
): Promise<readonly TaskView[]> {
  const query = { onlyRetries: true, sinceUnixMs: unixMs(Math.max(0, sinceUnixMs)) }
  const pages = await Promise.all(
    [query, ...(mesh ? [{ ...query, mesh }] : [])].map((one) => searchAll(control, one)),
  )
  return [
    ...new Map(
      pages.flatMap(({ tasks }) => tasks).flatMap((one) => (one.retryOf ? [[one.taskId, one] as const] : [])),
    ).values(),
  ]
}

async function findFirstArray(control: Control, array: TaskView): Promise<TaskView> {
  const chain = new Map([[array.taskId, array]])
  for (const { retryOf } of chain.values()) {
    // An array that has left the history has no members to show.
    const earlier = retryOf && (await control.task(retryOf).catch(() => undefined))
    if (earlier?.array !== undefined) chain.set(earlier.taskId, earlier)
  }
  return [...chain.values()].at(-1) ?? array
}

async function searchAll(
  control: Pick<Control, 'searchTasks'>,
  query: Omit<TaskQuery, 'limit'>,
): Promise<Omit<TaskPage, 'next'>> {
  const [tasks, unasked]: [TaskView[], UnqueriedNode[]] = [[], []]
  let before: TaskPage['next']
  do {
    const page = await control.searchTasks({ ...query, before, limit: LIMITS.taskPageMax })
    tasks.push(...page.tasks)
    unasked.push(...page.unasked)
    before = page.next
  } while (before !== undefined && tasks.length < LIMITS.historyTasksMax)
  return { tasks, unasked }
}
