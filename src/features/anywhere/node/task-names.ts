/** Resolves `last`, a name or an id prefix to a task. */

import { CodedError, TASK_STATES, type TaskId } from '../../../base/index.ts'
import type {
  TaskLookupRequest,
  TaskPage,
  TaskQuery,
  TaskView,
  UnqueriedNode,
} from '../../../node/control/index.ts'
import { isFinal } from '../../../task/index.ts'
import { formatUnqueriedNodes, nameOfTask } from '../listing.ts'

const LISTED_MAX = 10
const UNFINISHED = TASK_STATES.filter((state) => !isFinal(state))

interface NameSources {
  /** Whether this machine is allowed to search the tasks of other machines. */
  readonly mesh: boolean
  search(query: TaskQuery): Promise<TaskPage>
  own(id: TaskId): TaskView | undefined
  /** Whether the task was typed on this machine, and is of a kind that `last` can mean. */
  isLast(task: TaskView): boolean
}

interface Found {
  readonly task: TaskView
  readonly unasked: readonly UnqueriedNode[]
}

/** @throws CodedError `task.not_found`, `task.ambiguous` */
export async function findTask(sources: NameSources, { typed, ends }: TaskLookupRequest): Promise<Found> {
  const search = (query: Partial<TaskQuery>): Promise<TaskPage> =>
    sources.search({ mesh: sources.mesh, limit: LISTED_MAX, ...query })
  const isNumber = /^\d{1,16}$/.test(typed)
  const own =
    typed === 'last' ? await lastTyped(sources) : isNumber ? sources.own(typed as TaskId) : undefined
  if (own !== undefined) return { task: own, unasked: [] }
  if (isNumber) {
    const [page, all, named] = await Promise.all([
      search({ idPrefix: typed }),
      // Also search array members, because even a short number may be the complete id of a member task.
      search({ idPrefix: typed, members: 'all' }),
      search({ name: typed, limit: 1 }),
    ])
    const whole = [...page.tasks, ...all.tasks].filter(({ taskId }) => taskId === typed).slice(0, 1)
    // An exact name match takes precedence over an id prefix.
    if (whole.length > 0 || (page.tasks.length > 0 && named.tasks.length === 0))
      return onlyOne(typed, whole.length > 0 ? { ...page, tasks: whole } : page)
  }
  // Array members have names such as `sweep[3]`.
  const named =
    typed === 'last'
      ? { onlyListed: true }
      : ({ name: typed, members: typed.endsWith(']') ? 'all' : 'folded' } as const)
  const unfinished = ends ? await search({ ...named, states: UNFINISHED }) : undefined
  if (unfinished?.tasks.length) return onlyOne(typed, unfinished)
  return onlyOne(typed, await search({ ...named, limit: ends ? LISTED_MAX : 1 }))
}

async function lastTyped(sources: NameSources): Promise<TaskView | undefined> {
  for (let before: TaskPage['next']; ; ) {
    const { tasks, next } = await sources.search({ before, onlyListed: true, limit: 100 })
    const task = tasks.find(sources.isLast)
    if (task !== undefined || next === undefined) return task
    before = next
  }
}

function onlyOne(typed: string, { tasks, unasked }: TaskPage): Found {
  const [task, second] = tasks
  if (task === undefined)
    throw new CodedError('task.not_found', { typed, unasked: formatUnqueriedNodes(unasked) })
  const isOneServer =
    task.name === typed && task.server !== undefined && tasks.every(({ server }) => server === task.server)
  const ids = new Set(tasks.map(({ taskId }) => taskId))
  const firsts = new Set(
    tasks.flatMap(({ taskId, retryOf }) => (retryOf && ids.has(retryOf) ? [] : (retryOf ?? taskId))),
  )
  const isOneSweep = task.name === typed && tasks.every(({ array }) => array) && firsts.size === 1
  if (second === undefined || isOneServer || isOneSweep) return { task, unasked }
  const lines = tasks.map((one) => {
    const where = one.node === undefined ? '' : ` on ${one.node}`
    return `${one.taskId} (${nameOfTask(one)}, ${one.state}${where})`
  })
  throw new CodedError('task.ambiguous', { typed, tasks: lines.join(', ') })
}
