/** Filters and sorts tasks for a query, and merges pages from several sources. */

import { isListed, LIMITS, type NodeId, traitsOfView } from '../../base/index.ts'
import { formatGridValues } from '../../base/values/index.ts'
import type {
  TaskCursor,
  TaskDetailView,
  TaskPage,
  TaskQuery,
  TaskView,
  UnqueriedNode,
} from '../../node/control/index.ts'

export type TaskPageSlice = Pick<TaskPage, 'tasks' | 'next'>

export const compareTasksNewestFirst = (one: TaskCursor, other: TaskCursor): number =>
  other.createdUnixMs - one.createdUnixMs || Number(other.taskId) - Number(one.taskId)

const cursorOf = ({ createdUnixMs, taskId }: TaskCursor): TaskCursor => ({ createdUnixMs, taskId })

/** The task's name, or the basename of its program if it has none. */
export const nameOfTask = ({ name, argv: [program = ''] }: TaskView): string =>
  name ?? program.slice(program.lastIndexOf('/') + 1)

/** The machine on which a task was typed. A run of a schedule and a model server belong to the mesh, and have none. */
export const originOfTask = (
  { typedOn, submitter, schedule, model }: TaskView,
  self: NodeId,
): NodeId | undefined => ((schedule ?? model) === undefined ? (typedOn ?? submitter ?? self) : undefined)

export const nameWithValues = (task: TaskView): string =>
  `${nameOfTask(task)} ${formatGridValues(task.values ?? {})}`.trimEnd()

export const searchTextOf = ({ name = '', argv }: TaskView): string =>
  `${name} ${argv.join(' ')}`.toLowerCase()

export const splitSearchWords = ({ text = '' }: TaskQuery): readonly string[] =>
  text.toLowerCase().match(/\S+/g) ?? []

/** Whether a query shows a task of this kind, or one that was replaced. A search shows all. */
function isKindShown(task: TaskView, query: TaskQuery): boolean {
  if (query.name ?? query.idPrefix ?? splitSearchWords(query)[0]) return true
  if (query.onlyListed && task.reason === 'replaced' && task.endedUnixMs && !query.partOf) return false
  const traits = traitsOfView(task)
  if (isListed(traits, task.state)) return true
  return traits.listed === 'on request' ? query.onlyListed !== true : query.members === 'all'
}

export function matchesTaskQuery(task: TaskView, query: TaskQuery): boolean {
  const { states, sinceUnixMs = 0, name, idPrefix = '', node, members, partOf, before } = query
  const { taskId, endedUnixMs = Number.POSITIVE_INFINITY } = task
  // A worker does not have the parent array, so it lists each array member separately.
  const isOwnLine = task.partOf === undefined || members === 'all' || task.source === 'worker'
  if (partOf === undefined ? !isOwnLine : task.partOf !== partOf) return false
  if (query.onlyRetries && task.retryOf === undefined) return false
  if (query.onlyRestarted && task.restarts === undefined) return false
  if (!isKindShown(task, query)) return false
  // An array's own state is `queued` while its member tasks run. If those are not listed separately, let the array match `running` too.
  const state = task.reason === 'array_at_work' && members !== 'all' ? [task.state, 'running'] : [task.state]
  if (states?.some((one) => state.includes(one)) === false || endedUnixMs < sinceUnixMs) return false
  if (!taskId.startsWith(idPrefix) || (name !== undefined && nameOfTask(task) !== name)) return false
  if (before !== undefined && compareTasksNewestFirst(before, task) >= 0) return false
  if (node !== undefined && task.node !== node && !task.members?.some((one) => one.node === node))
    return false
  return splitSearchWords(query).every((word) => taskId.startsWith(word) || searchTextOf(task).includes(word))
}

/** Ranks how reliable the source of a task view is. The journal (0) is best, then the submitter's history, then other machines' copies. */
export const rankTaskSource = ({ source }: TaskView): number =>
  source === undefined ? 0 : { history: 1, worker: 2, note: 3 }[source]

/** Merges pages from several sources. The result ends at the newest `next` cursor, because beyond it one source's tasks could be missing. */
export function mergeTaskPages(pages: readonly TaskPageSlice[], limit: number): TaskPageSlice {
  const best = new Map<string, TaskView>()
  for (const task of pages
    .flatMap(({ tasks }) => tasks)
    .toSorted((one, other) => rankTaskSource(one) - rankTaskSource(other)))
    if (!best.has(task.taskId)) best.set(task.taskId, task)
  const [end] = pages.flatMap(({ next }) => next ?? []).toSorted(compareTasksNewestFirst)
  const all = [...best.values()]
    .filter((task) => !end || compareTasksNewestFirst(task, end) <= 0)
    .sort(compareTasksNewestFirst)
  const last = all.length > limit ? all[limit - 1] : end
  return { tasks: all.slice(0, limit), next: last && cursorOf(last) }
}

export const selectTaskPage = (tasks: readonly TaskView[], query: TaskQuery): TaskPageSlice =>
  mergeTaskPages(
    [{ tasks: tasks.filter((task) => matchesTaskQuery(task, query)), next: undefined }],
    query.limit,
  )

/** Drops the secrets and truncates the command, for storage in the history or for sending to other machines. */
export function abridgeTaskView({ secrets: _, exported: _names, ...task }: TaskView): TaskView {
  const argv: string[] = []
  let left: number = LIMITS.listedCommandCharsMax
  for (const word of task.argv) {
    argv.push(word.length > left ? `${word.slice(0, Math.max(0, left)).toWellFormed()}…` : word)
    if (word.length > left) break
    left -= word.length + 1
  }
  return { ...task, argv }
}

/** Formats a sentence suffix that names each machine whose tasks could not be listed, and why. */
export const formatUnqueriedNodes = (unasked: readonly UnqueriedNode[]): string =>
  unasked.map(({ node, why }) => `; the tasks of ${node} are missing, because ${why}`).join('')

/** Builds a detail view with empty fields for a task of which only the summary is known. */
export const buildEmptyTaskDetail = (task: TaskView): TaskDetailView => ({
  ...task,
  history: [],
  runs: [],
  demand: {},
  fallback: 'none',
  cancelLatencyMs: undefined,
  timeoutMs: undefined,
  deadlineUnixMs: undefined,
  traceparent: undefined,
  attempts: 0,
  starts: 0,
  finalResults: 0,
  refusedResults: 0,
  outputBytes: 0,
  outputBytesKept: 0,
})
