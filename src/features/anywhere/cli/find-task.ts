import { LIMITS, type Notice, notice, type TaskId } from '../../../base/index.ts'
import { awaitBestEffort, type Cli, type NamedTask, type SweepPart } from '../../../cli/index.ts'
import { readShownState } from '../../../cli/render/index.ts'
import { CORE_CALLS, type FoundTask, type TaskUse, type TaskView } from '../../../node/control/index.ts'
import { formatUnqueriedNodes, nameOfTask, originOfTask } from '../listing.ts'
import { ANYWHERE_CALLS, isFullTaskId } from '../spec.ts'
import { readSweep } from '../sweep.ts'

/** Resolves a task name, id prefix or `last`. @returns `undefined` if `typed` should be used as a full id. */
export async function findTask(cli: Cli, typed: string, use: TaskUse): Promise<NamedTask | undefined> {
  const isForPerson = !cli.json && cli.io.stderr.isTerminal
  const isId = isFullTaskId(typed)
  // A script that reads a task by its id gets the bytes of that task and nothing else.
  if (typed === '' || (isId && use === 'read' && !isForPerson)) return undefined
  const lookup = cli.clientOf(ANYWHERE_CALLS).findTask({ typed, use })
  // An id needs no lookup, except to learn where it was typed. The command itself reports a task that cannot be found.
  const found = await (isId ? lookup.catch(() => undefined) : lookup)
  if (found === undefined || (isId && found.task.taskId !== typed)) return undefined
  const { unasked } = found
  const isCancelledMember = use !== 'end' && typed.endsWith(']') && found.task.state === 'cancelled'
  const task = isCancelledMember ? await findCountingRun(cli, found.task) : found.task
  const lines = listOriginNotices({ ...found, task }).map(({ text }) => text)
  // A name says enough, unless a machine that was not asked may have a task that it would mean instead.
  const isOwnUnfinished = originOfTask(task, found.self) === found.self && task.endedUnixMs === undefined
  const isInDoubt = unasked.length > 0 && !isOwnUnfinished
  if (isForPerson && !task.taskId.startsWith(typed) && (typed === 'last' || isInDoubt)) {
    const name = typed === 'last' ? ` (${nameOfTask(task)})` : ''
    lines.unshift(`${typed} is task ${task.taskId}${name}${formatUnqueriedNodes(unasked)}`)
  }
  return { taskId: task.taskId, task, lines }
}

function listOriginNotices({ task, other, self }: FoundTask): Notice[] {
  if (self === undefined) return []
  const describeOrigin = (one: TaskView): string => {
    const origin = originOfTask(one, self)
    return origin === undefined
      ? 'started by the mesh'
      : origin === self
        ? 'typed here'
        : `typed on ${origin}`
  }
  const fields = { task: task.taskId, name: nameOfTask(task) }
  if (other !== undefined)
    return notice('task.name_shared', {
      ...fields,
      origin: describeOrigin(task),
      other: other.taskId,
      state: readShownState(other),
      otherOrigin: describeOrigin(other),
    })
  const node = originOfTask(task, self)
  return notice('task.typed_elsewhere', { ...fields, node: node === self ? undefined : node })
}

/** A whole id in a `populi …` command, before any `--`. */
const ID_IN_COMMAND = /(?<=`populi\s(?:(?!-- )[^`\s]+ )+)\d{13,15}(?=[ :`])/g
/** Among 10,000 tasks, about one id in 4,000 shares its first 8 digits with another. */
const SHORT_ID_DIGITS = 8

/** Asks the node about each id, because the members of an array begin with the same digits as the array, which those digits select. */
export function shortenTaskIds(cli: Cli, text: string): Promise<string> | undefined {
  const ids = text.match(ID_IN_COMMAND)
  if (ids === null || cli.dataDir === '') return undefined
  const shorten = async (id: string): Promise<string> => {
    const idPrefix = id.slice(0, SHORT_ID_DIGITS)
    const page = await awaitBestEffort(cli.clientOf(ANYWHERE_CALLS).searchTasks({ idPrefix, limit: 2 }))
    const [task, other] = page?.tasks ?? []
    return task?.taskId === id && task.partOf === undefined && other === undefined ? idPrefix : id
  }
  return Promise.all(ids.map(shorten)).then((short) =>
    text.replace(ID_IN_COMMAND, (id) => short.shift() ?? id),
  )
}

export async function listRunningMeshTasks(cli: Cli): Promise<readonly TaskView[] | undefined> {
  const query = { mesh: true, states: ['running'], members: 'all', limit: LIMITS.taskPageMax } as const
  const search = cli.clientOf(ANYWHERE_CALLS).searchTasks(query)
  return (await search.catch(() => undefined))?.tasks.toReversed()
}

export const listSweepParts = async (cli: Cli, array: TaskView): Promise<readonly SweepPart[]> =>
  (await readSweep(cli.clientOf({ ...CORE_CALLS, ...ANYWHERE_CALLS }), array, false)).parts

/** The newest run of a member counts, unless it was cancelled. */
async function findCountingRun(cli: Cli, newest: TaskView): Promise<TaskView> {
  let array: TaskView | undefined = newest
  for (const seen = new Set<string>(); array && !array.array && !seen.has(array.taskId);) {
    seen.add(array.taskId)
    const parent: TaskId | undefined = array.partOf ?? array.retryOf
    array = parent && (await cli.client.task(parent).catch(() => undefined))
  }
  if (array?.array === undefined) return newest
  const { members } = await readSweep(cli.clientOf({ ...CORE_CALLS, ...ANYWHERE_CALLS }), array)
  return members.findLast(({ name }) => name === newest.name) ?? newest
}
