/** The one resolver of `last`, names and id prefixes. A user's own tasks are those typed on this machine, whoever keeps them (ADR 0136). */

import { CodedError, type NodeId, TASK_STATES, type TaskId, traitsOfView } from '../../../base/index.ts'
import type {
  FoundTask,
  TaskLookupRequest,
  TaskPage,
  TaskQuery,
  TaskUse,
  TaskView,
} from '../../../node/control/index.ts'
import { isFinal } from '../../../task/index.ts'
import {
  compareTasksNewestFirst,
  formatUnqueriedNodes,
  mergeTaskPages,
  nameOfTask,
  originOfTask,
} from '../listing.ts'
import { isFullTaskId } from '../spec.ts'

const LISTED_MAX = 10
const PAGE_SIZE = 100
const UNFINISHED = TASK_STATES.filter((state) => !isFinal(state))

interface NameSources {
  readonly self: NodeId
  /** Whether this machine is allowed to search the tasks of other machines. */
  readonly mesh: boolean
  search(query: TaskQuery): Promise<TaskPage>
  /** The task with this whole id, if this machine knows it. */
  get(id: TaskId): TaskView | undefined
  /** Asks the mesh for a whole id. Unlike a search, it does not wait for other machines once the submitter has answered. */
  locate(id: TaskId): Promise<TaskView | undefined>
}

type Query = Omit<TaskQuery, 'limit'>
type Found = Omit<FoundTask, 'self'>

/** @throws CodedError `task.not_found`, `task.ambiguous` */
export async function findTask(sources: NameSources, request: TaskLookupRequest): Promise<FoundTask> {
  const { typed, use } = request
  const byId = /^\d{1,16}$/.test(typed) ? await findById(sources, typed) : undefined
  const found = byId ?? (await (typed === 'last' ? findLast(sources, use) : findByName(sources, typed, use)))
  return { ...found, self: sources.self }
}

async function findLast(sources: NameSources, use: TaskUse): Promise<Found> {
  const isLast = (task: TaskView): boolean => isOwn(sources, task) && traitsOfView(task).isLast
  const own = (await readUntil(sources, { onlyListed: true }, 1, isLast)).find(isLast)
  if (own !== undefined) return { task: own, unasked: [] }
  const query = { mesh: sources.mesh, onlyListed: true, limit: LISTED_MAX }
  const [{ tasks, unasked }, unfinished] = await Promise.all([
    sources.search(query),
    use === 'end' ? sources.search({ ...query, states: UNFINISHED }) : undefined,
  ])
  return pickOne('last', narrow(use, tasks, unfinished?.tasks ?? []), { unasked })
}

/** @returns `undefined` if the digits begin no id, or are a name. A whole id comes before both. */
async function findById(sources: NameSources, typed: string): Promise<Found | undefined> {
  const id = typed as TaskId
  const known = sources.get(id) ?? (isFullTaskId(id) ? await sources.locate(id) : undefined)
  if (known !== undefined) return { task: known, unasked: [] }
  const query = { mesh: sources.mesh, limit: LISTED_MAX }
  const [{ tasks, unasked }, all, named] = await Promise.all([
    sources.search({ ...query, idPrefix: typed }),
    // Even a short number may be the whole id of a member.
    sources.search({ ...query, idPrefix: typed, members: 'all' }),
    sources.search({ ...query, name: typed }),
  ])
  const whole = [...tasks, ...all.tasks].find(({ taskId }) => taskId === typed)
  if (whole !== undefined) return { task: whole, unasked }
  return tasks.length === 0 || named.tasks.length > 0 ? undefined : pickOne(typed, tasks, { unasked })
}

async function findByName(sources: NameSources, name: string, use: TaskUse): Promise<Found> {
  const arrayName = /^(.*)\[[^[]*\]$/s.exec(name)?.[1]
  const query: Query = { name, mesh: sources.mesh, members: arrayName === undefined ? 'folded' : 'all' }
  const isMine = (task: TaskView): boolean => isOwn(sources, task)
  const [{ tasks: newest, unasked }, unfinished, older] = await Promise.all([
    sources.search({ ...query, limit: LISTED_MAX }),
    readUntil(sources, { ...query, states: UNFINISHED }, LISTED_MAX, isMine),
    // Newer tasks of others must not hide the own ones. This machine has a record of each, except for the members that a keeper has.
    readUntil(sources, { ...query, mesh: query.mesh && arrayName !== undefined }, LISTED_MAX, isMine),
  ])
  const { tasks: all } = mergeTaskPages(
    [{ tasks: [...unfinished, ...newest, ...older], next: undefined }],
    Number.POSITIVE_INFINITY,
  )
  const [own, others] = [all.filter(isMine), all.filter((task) => !isMine(task))]
  // The record of a kept task can be some seconds old, so only the search of the mesh says what is unfinished.
  const openIds = new Set(unfinished.map(({ taskId }) => taskId))
  const isOpen = ({ taskId }: TaskView): boolean => openIds.has(taskId)
  const choose = (tasks: readonly TaskView[], other?: TaskView): Found =>
    pickOne(name, narrow(use, tasks, tasks.filter(isOpen)), { unasked, other }, sources.self, all)

  const [[mine], [theirs]] = [own, others]
  if (theirs === undefined) return choose(own)
  if (mine === undefined) {
    // The own array may be smaller, or may not have made this member yet.
    const hasOwnArray =
      use !== 'read' && arrayName && (await readUntil(sources, { name: arrayName }, 1, isMine)).some(isMine)
    return hasOwnArray ? choose([], theirs) : choose(others)
  }
  if (use !== 'read') return choose(own, others.find(isOpen) ?? theirs)
  if (compareTasksNewestFirst(mine, theirs) < 0) return choose(own)
  return isOpen(mine) ? choose(own, theirs) : choose(others, mine)
}

const isOwn = ({ self }: NameSources, task: TaskView): boolean => originOfTask(task, self) === self

/** The tasks that a use can mean. Several are refused, unless they are one server or sweep. */
function narrow(
  use: TaskUse,
  all: readonly TaskView[],
  unfinished: readonly TaskView[],
): readonly TaskView[] {
  const tasks = (use === 'end' || use === 'restart') && unfinished.length > 0 ? unfinished : all
  return tasks.slice(0, use === 'end' ? LISTED_MAX : 1)
}

/** Reads pages until `count` tasks have passed `test`. @returns all tasks of these pages. */
async function readUntil(
  sources: NameSources,
  query: Query,
  count: number,
  test: (task: TaskView) => boolean,
): Promise<readonly TaskView[]> {
  const read: TaskView[] = []
  let before: TaskPage['next']
  let passed = 0
  do {
    const page = await sources.search({ ...query, before, limit: PAGE_SIZE })
    read.push(...page.tasks)
    passed += page.tasks.filter(test).length
    before = page.next
  } while (before !== undefined && passed < count)
  return read
}

/** @param known has the ended tasks too, through which two arrays can belong to one sweep. */
function pickOne(
  typed: string,
  tasks: readonly TaskView[],
  rest: Omit<Found, 'task'>,
  self?: NodeId,
  known = tasks,
): Found {
  const { unasked, other } = rest
  const [task, second] = tasks
  const describe = (one: TaskView): string =>
    `${one.taskId} (${nameOfTask(one)}, ${one.state}${one.node === undefined ? '' : ` on ${one.node}`})`
  const origin = other && self && originOfTask(other, self)
  const passed =
    other && origin ? `; task ${describe(other)} was typed on ${origin}, and is taken only by its id` : ''
  if (task === undefined)
    throw new CodedError('task.not_found', {
      typed,
      unasked: `${passed && ' among those typed here'}${passed}${formatUnqueriedNodes(unasked)}`,
    })
  const isOneServer =
    task.name === typed && task.server !== undefined && tasks.every(({ server }) => server === task.server)
  const repeated = new Map(known.map(({ taskId, retryOf }) => [taskId, retryOf]))
  const firsts = new Set(
    tasks.map(({ taskId }) => {
      const chain = new Set([taskId])
      for (const id of chain) chain.add(repeated.get(id) ?? id)
      return [...chain].at(-1)
    }),
  )
  const isOneSweep = task.name === typed && tasks.every(({ array }) => array) && firsts.size === 1
  if (second === undefined || isOneServer || isOneSweep) return { task, ...rest }
  throw new CodedError('task.ambiguous', { typed, tasks: `${tasks.map(describe).join(', ')}${passed}` })
}
