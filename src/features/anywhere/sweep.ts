/** A sweep is an array with its retries, and has the newest run of each member (ADR 0130). */

import { includesTask, LIMITS, MINUTE_MS, rangesOfTask, type TaskId, unixMs } from '../../base/index.ts'
import { expandRanges, formatGridValues } from '../../base/values/index.ts'
import type { SweepPart, SweepRun } from '../../cli/index.ts'
import type {
  Client,
  CoreClient,
  TaskPage,
  TaskQuery,
  TaskView,
  UnqueriedNode,
} from '../../node/control/index.ts'
import { arrayMemberPosition, deriveMemberTaskId } from '../../task/index.ts'
import type { ANYWHERE_CALLS } from './spec.ts'

type Control = Pick<CoreClient, 'task'> & Pick<Client<typeof ANYWHERE_CALLS>, 'searchTasks'>

interface Sweep {
  /** The first array, and then its retries and those of single members, the oldest first. */
  readonly tasks: readonly TaskView[]
  /** The tasks that have taken effect, with their runs. Empty if an array does not list its numbers. */
  readonly parts: readonly SweepPart[]
  /** The members that exist so far, in the order of the first array. */
  readonly members: readonly TaskView[]
  /** The machines that have some of the members, and cannot be asked. */
  readonly unasked: readonly UnqueriedNode[]
}

/** A run of a member. The numbers of its array tell how it has ended also when it has no `view`. */
interface Run extends Omit<SweepRun, 'position'> {
  readonly task: TaskView
  /** Whether it has ended without success, and its array has counted that. */
  readonly hasFailed: boolean
}

interface Member {
  /** Its values, its machine or its number. */
  key: string | undefined
  readonly runs: Run[]
}

/** A retry may have been made by another machine, with its own clock. */
const CLOCKS_APART_MS = 60 * MINUTE_MS

/** A retry that was cancelled before its start does not hide the run before it. */
export const hasTakenEffect = ({ state, node, array }: TaskView): boolean =>
  state !== 'cancelled' || node !== undefined || (array?.completed ?? 0) > 0

/** The number in a name such as `sweep[3]`, or the machine for `--everywhere`. */
export const readMemberLabel = ({ name = '' }: TaskView): string | undefined => /\[([^[]*)\]$/.exec(name)?.[1]

const hasEndedBadly = ({ state }: Pick<TaskView, 'state'>): boolean =>
  state === 'failed' || state === 'cancelled'

/** @param array any array of the sweep. @returns the first array, and then all retries, the oldest first. */
async function listSweepTasks(control: Control, array: TaskView): Promise<readonly TaskView[]> {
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

/** @param array any array of the sweep. @param needsMembers false saves the search for the members of an array without retries. */
export async function readSweep(
  control: Control,
  array: TaskView,
  needsMembers = true,
  listMembers = (one: TaskView) => searchMembers(control, one),
): Promise<Sweep> {
  const tasks = await listSweepTasks(control, array)
  const table = new MemberTable()
  const unasked: UnqueriedNode[] = []
  for (const task of tasks) {
    const page = task.array && (needsMembers || tasks.length > 1) ? await listMembers(task) : undefined
    unasked.push(...(page?.unasked ?? []).filter(({ node }) => node === task.submitter))
    if (task.array === undefined) table.addSingleRun(task)
    else if (task.reason !== 'replaced') for (const run of listRuns(task, page?.tasks)) table.addArrayRun(run)
  }
  // A member that is still to be made, or was cancelled before its start, shows its run before.
  const isShown = ({ view, state }: Run): boolean =>
    view ? hasTakenEffect(view) : state === 'completed' || state === 'failed'
  const shown = table.members.flatMap(({ runs }) => findCountingRun(runs, isShown) ?? [])
  // Only the members of a cancelled array tell whether it had started.
  const started = new Set(shown.filter(isShown).map(({ task }) => task))
  const effective = new Set(tasks.filter((task, at) => at === 0 || hasTakenEffect(task) || started.has(task)))
  const members = shown.flatMap(({ task, view }) => (effective.has(task) && view) || [])
  const hasNumbers = tasks.every(({ array, numbers }) => !array || numbers)
  return { tasks, parts: hasNumbers ? buildParts([...effective], table.members) : [], members, unasked }
}

function listRuns(task: TaskView, listed: readonly TaskView[] = []): Run[] {
  const { taskId, array: { completed = 0, failed = 0, unfinished = 0 } = {}, numbers, endedUnixMs } = task
  const views = new Map(listed.map((view) => [arrayMemberPosition(taskId, view.taskId), view]))
  if (numbers === undefined)
    return [...views]
      .sort(([one], [other]) => one - other)
      .map(([, view]) => buildRun(task, view, Number(readMemberLabel(view))))
  const failures = new Set(expandRanges(numbers.failed))
  return expandRanges(numbers.all).map((number, position) => {
    const view = views.get(position)
    const isMade = position < completed + failed + unfinished
    const hasFailed = failures.has(number) || (!isMade && endedUnixMs !== undefined)
    const states = isMade ? (['completed', 'failed'] as const) : (['queued', 'cancelled'] as const)
    const state = view?.state ?? states[hasFailed ? 1 : 0]
    return {
      task,
      number,
      taskId: view?.taskId ?? deriveMemberTaskId(taskId, position),
      view,
      state,
      hasFailed,
    }
  })
}

function buildRun(task: TaskView, view: TaskView, number: number): Run {
  return { task, number, taskId: view.taskId, view, state: view.state, hasFailed: hasEndedBadly(view) }
}

/** The newest run that `passes`, or else the first. A cancel does not undo a run that has completed. */
function findCountingRun([first, ...later]: readonly Run[], passes: (run: Run) => boolean): Run | undefined {
  return later.reduce(
    (before, run) =>
      passes(run) && !(run.state === 'cancelled' && before?.state === 'completed') ? run : before,
    first,
  )
}

/** Finds the member of each run. The runs come in the order of their submission. */
class MemberTable {
  readonly members: Member[] = []
  private readonly byNumber = new Map<number, Member>()
  private readonly byKey = new Map<string | undefined, Member>()
  private readonly byRun = new Map<TaskId | undefined, Member>()

  addSingleRun(task: TaskView): void {
    const member = this.byRun.get(task.retryOf) ?? this.create()
    this.byRun.set(task.taskId, member)
    const number = member.runs.at(-1)?.number ?? Number(readMemberLabel(task))
    if (task.reason !== 'replaced') member.runs.push(buildRun(task, task, number))
  }

  addArrayRun(run: Run): void {
    const { view, number, taskId } = run
    const key = view && (view.values ? formatGridValues(view.values) : (readMemberLabel(view) ?? taskId))
    const member = this.find(run, key) ?? this.create()
    member.key = key ?? member.key
    member.runs.push(run)
    this.byNumber.set(number, member)
    this.byKey.set(key, member)
    this.byRun.set(taskId, member)
  }

  private find({ task, number, view }: Run, key: string | undefined): Member | undefined {
    // A grid may have the same values twice.
    const [numbered, same] = [this.byNumber.get(number), this.byKey.get(key)].map((one) =>
      one?.runs.at(-1)?.task === task ? undefined : one,
    )
    if (key === undefined || (numbered && (numbered.key ?? key) === key)) return numbered
    if (same?.key === key) return same
    // `retry --failed --grid` gives a failed member other values.
    const last = numbered && findCountingRun(numbered.runs, () => true)
    return view?.values && last && hasEndedBadly(last) ? numbered : undefined
  }

  private create(): Member {
    const member = { key: undefined, runs: [] }
    this.members.push(member)
    return member
  }
}

function buildParts(tasks: readonly TaskView[], members: readonly Member[]): SweepPart[] {
  const parts = new Map(
    tasks
      .filter((task) => task.reason !== 'replaced')
      .map((task) => [
        task,
        { task, incomplete: [] as number[], open: [] as number[], runs: [] as SweepRun[] },
      ]),
  )
  for (const [position, { runs }] of members.entries()) {
    for (const { task, number, hasFailed } of runs) if (hasFailed) parts.get(task)?.incomplete.push(number)
    const counting = findCountingRun(runs, ({ task }) => parts.has(task))
    if (counting === undefined) continue
    const { task, hasFailed, ...run } = counting
    parts.get(task)?.runs.push({ ...run, position })
    if (hasFailed) parts.get(task)?.open.push(run.number)
  }
  return [...parts.values()]
}

/** The local list has the retries from this machine also while their keeper is away, and the keeper's what other machines have retried. */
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

export const searchMembers = (control: Control, { taskId, submitter }: TaskView) =>
  searchAll(control, { partOf: taskId, mesh: submitter !== undefined })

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
