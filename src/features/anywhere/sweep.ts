/** A sweep is an array with its retries, and has the newest run of each member (ADR 0130). */

import { includesTask, LIMITS, MINUTE_MS, rangesOfTask, unixMs } from '../../base/index.ts'
import { expandRanges, formatGridValues } from '../../base/values/index.ts'
import type { SweepPart } from '../../cli/index.ts'
import type {
  Client,
  CoreClient,
  TaskPage,
  TaskQuery,
  TaskView,
  UnqueriedNode,
} from '../../node/control/index.ts'
import { arrayMemberPosition } from '../../task/index.ts'
import type { ANYWHERE_CALLS } from './spec.ts'

type Control = Pick<CoreClient, 'task'> & Pick<Client<typeof ANYWHERE_CALLS>, 'searchTasks'>

interface Sweep {
  /** The first array, and then its retries and those of single members, the oldest first. */
  readonly tasks: readonly TaskView[]
  /** The members that exist so far, in the order of the first array. */
  readonly members: readonly TaskView[]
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

const hasEndedBadly = ({ state }: TaskView): boolean => state === 'failed' || state === 'cancelled'

/** @param array any array of the sweep. @returns the first array, and then all retries, the oldest first. */
export async function listSweepTasks(control: Control, array: TaskView): Promise<readonly TaskView[]> {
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
  return [
    first,
    ...[...family.values()].slice(1).sort((one, other) => one.createdUnixMs - other.createdUnixMs),
  ]
}

/** @param array any array of the sweep. */
export async function readSweep(control: Control, array: TaskView): Promise<Sweep> {
  const tasks = await listSweepTasks(control, array)
  const newest = new Map<string, TaskView>()
  /** The key in `newest` of each run, and of each number. */
  const [keys, numbered] = [new Map<string, string>(), new Map<string | undefined, string>()]
  const unasked: UnqueriedNode[] = []
  for (const task of tasks) {
    const page =
      task.array && (await searchAll(control, { partOf: task.taskId, mesh: task.submitter !== undefined }))
    unasked.push(...(page?.unasked ?? []).filter(({ node }) => node === task.submitter))
    for (const run of page?.tasks.toSorted((one, other) => Number(one.taskId) - Number(other.taskId)) ?? [
      task,
    ]) {
      const label = readMemberLabel(run)
      const key =
        keys.get(run.retryOf ?? '') ?? (run.values ? formatGridValues(run.values) : (label ?? run.taskId))
      // A grid may have the same values twice.
      const own = page && newest.get(key)?.partOf === task.taskId ? `${key} ${label}` : key
      keys.set(run.taskId, own)
      const before = newest.get(own)
      const isVoid = !hasTakenEffect(run) || (run.state === 'cancelled' && before?.state === 'completed')
      if (run.reason === 'replaced' || (isVoid && before)) continue
      // `retry --failed --grid` gives a failed member other values.
      const earlier = (page && numbered.get(label)) ?? own
      if (earlier !== own && hasEndedBadly(newest.get(earlier) ?? run)) newest.delete(earlier)
      numbered.set(label, own)
      newest.set(own, run)
    }
  }
  return { tasks, members: [...newest.values()], unasked }
}

/** Tells by the numbers of the members what each task of a sweep still lacks. @returns nothing if an array does not list them. */
export function splitSweep(tasks: readonly TaskView[]): SweepPart[] {
  if (tasks.some(({ array, numbers }) => array && !numbers)) return []
  const numbersOf = new Map<string, readonly number[]>()
  for (const { taskId, numbers, retryOf = taskId } of tasks) {
    const whole = tasks.find((one) => includesTask(rangesOfTask(one), retryOf))
    const position = whole?.array ? arrayMemberPosition(whole.taskId, retryOf) : 0
    const repeated = numbersOf.get(whole?.taskId ?? '')?.slice(position, position + 1)
    numbersOf.set(taskId, numbers ? expandRanges(numbers.all) : (repeated ?? []))
  }
  const later = new Set<number>()
  return tasks
    .filter((task, at) => task.reason !== 'replaced' && (at === 0 || hasTakenEffect(task)))
    .reverse()
    .map((task) => {
      const { taskId, array, numbers } = task
      const all = numbersOf.get(taskId) ?? []
      const made = array ? array.completed + array.failed + array.unfinished : 0
      const incomplete = hasEndedBadly(task)
        ? [...expandRanges(numbers?.failed ?? []), ...all.slice(made)]
        : []
      const open = incomplete.filter((index) => !later.has(index))
      for (const index of all) later.add(index)
      return { task, incomplete, open }
    })
    .reverse()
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
