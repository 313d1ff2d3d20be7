import type { Command } from 'commander'
import { kindOfView, LIMITS, quoteForShell, TASK_STATES, traitsOfView, unixMs } from '../../../base/index.ts'
import {
  addCommand,
  type Cli,
  choiceOptionParser,
  integerOptionParser,
  listNamedParts,
  listSweepRuns,
  readForecast,
  repeatableOptionParser,
  sinceOptionParser,
  TASK_SINCE_MS_MAX,
  type TaskFilters,
} from '../../../cli/index.ts'
import {
  ago,
  type Column,
  findWaitingResults,
  formatForecast,
  formatTaskOutcome,
  formatUnreachableWorker,
  hasArrivingResults,
  readShownState,
  renderTable,
  stateColour,
} from '../../../cli/render/index.ts'
import type {
  TaskForecast,
  TaskPage,
  TaskQuery,
  TaskState,
  TaskUse,
  TaskView,
} from '../../../node/control/index.ts'
import { compareTasksNewestFirst, nameWithValues, selectTaskPage } from '../listing.ts'
import { ANYWHERE_CALLS } from '../spec.ts'

/** The default number of ended tasks to list, chosen to fit on a screen. */
const ENDED_LISTED = 20
/** The default limit with `--all`, `--state` or `--since`. It exceeds the task journal's capacity, so the whole journal is listed. */
const MANY_LISTED = 1000
/** In a narrower terminal, progress and expected times take the place of KEEPER and CREATED. */
const CREATED_WIDTH_MIN = 100
export const ENDED_STATES: readonly TaskState[] = ['completed', 'failed', 'cancelled']
/** Plain words for the steps of placement. */
const PLAIN_STATES: Partial<Record<TaskState, string>> = {
  placing: 'queued',
  leasing: 'starting',
  offered: 'starting',
  fallback: 'interrupted',
}

interface TasksOptions extends TaskFilters {
  readonly all?: boolean
  readonly mesh?: boolean
  readonly limit?: number
  readonly wide?: boolean
}

export function addTasksCommand(cli: Cli, program: Command): void {
  addCommand<TasksOptions>(cli, program, 'tasks', {
    group: 'run',
    summary: 'list or search the tasks of this machine, or of all machines',
    guessedAs: {
      ps: (args) => (args.some((word) => /^-*a/.test(word)) ? ['--all'] : []),
      ls: () => [],
      list: () => [],
      history: () => ['--all'],
    },
    description: `The list starts with the oldest task. It contains all unfinished tasks and the ${ENDED_LISTED} newest of those that have ended, from the last 90 days. An array is one line. Other commands take a task by its id, a beginning of that, its name, or as \`last\`.`,
    examples: [
      'populi tasks',
      'populi tasks --mesh --state failed --since 7d train',
      'populi tasks --members sweep',
      'populi tasks --all --json',
    ],
    run: (options, words) => list(cli, options, words),
  })
    .argument('[words...]', 'list only tasks whose name or command contains all of these')
    .option('--mesh', 'list the tasks of all machines')
    .option(
      '--all',
      `list up to ${MANY_LISTED} tasks that have ended, and ssh connections and replaced tasks too`,
    )
    .option(
      '--state <state>',
      `list only tasks in this state (${TASK_STATES.join(', ')}); can be repeated`,
      repeatableOptionParser(choiceOptionParser('--state', TASK_STATES)),
    )
    .option(
      '--since <when>',
      'leave out tasks that had ended by then, such as 17:30 or 7d',
      sinceOptionParser('--since', TASK_SINCE_MS_MAX, cli.io),
    )
    .option('--on <node>', 'list only tasks that run or ran on this machine')
    .option('--members <task>', 'list the members of this array or group')
    .option(
      '--limit <n>',
      'list this many tasks that have ended',
      integerOptionParser('--limit', LIMITS.historyTasksMax),
    )
    .option('--before <task>', 'list only tasks that were submitted before this one')
    .option('--wide', 'show all columns and the exact states, as in a pipe')
}

async function list(cli: Cli, options: TasksOptions, words: readonly string[]): Promise<void> {
  const { all, state, mesh = false, members } = options
  const isMany = all === true || (state ?? members ?? options.since) !== undefined
  const { limit = isMany ? MANY_LISTED : ENDED_LISTED } = options
  const query = { ...(await buildTaskQuery(cli, options, words, 'read')), onlyListed: !(all || cli.json) }
  const states = state ?? TASK_STATES
  const [unfinished, ended] = await Promise.all([
    collectTasks(
      cli,
      { ...query, states: states.filter((one) => !ENDED_STATES.includes(one)) },
      LIMITS.historyTasksMax,
    ),
    collectTasks(cli, { ...query, states: states.filter((one) => ENDED_STATES.includes(one)) }, limit),
  ])
  // Scripts that read a pipe or JSON rely on an array being `queued` until it ends.
  const isForPerson = cli.io.stdout.isTerminal && !cli.json
  const open = isForPerson
    ? unfinished.tasks.map((task) => ({ ...task, state: readShownState(task) }))
    : unfinished.tasks
  // Deduplicate, because a task can end between the two queries.
  const byId = new Map([...open, ...ended.tasks].map((task) => [task.taskId, task]))
  const tasks = [...byId.values()].sort(compareTasksNewestFirst).reverse()
  const unasked = [
    ...new Map([...unfinished.unasked, ...ended.unasked].map((one) => [one.node, one])).values(),
  ]
  const isTimed = !cli.json && open.some(({ array }) => isForPerson || array)
  const forecast = isTimed ? await readForecast(cli) : undefined
  const shown = listColumns(cli, tasks, options, forecast)
  await cli.answer(mesh ? { tasks, unasked, next: ended.next } : tasks, () =>
    tasks.length === 0 ? 'No tasks.\n' : renderTable(shown, tasks, cli.display),
  )
  if (cli.json) return
  for (const { node, why } of unasked) await cli.tell(`the tasks of ${node} are missing, because ${why}`)
  if (ended.next === undefined) return
  const more = isMany ? '' : '--all lists more, and '
  await cli.tell(`older tasks are not listed; ${more}--before ${ended.next.taskId} continues the list`)
}

/** With `among`, only these tasks are searched. */
type Query = Omit<TaskQuery, 'limit'> & { readonly among?: readonly TaskView[] }

export async function buildTaskQuery(
  cli: Cli,
  options: TasksOptions,
  words: readonly string[],
  use: TaskUse,
): Promise<Query> {
  const { mesh, since, on: node, members, before } = options
  const array = members === undefined ? undefined : await cli.client.task(await cli.task(members, use))
  const parts = members && array?.array ? await listNamedParts(cli, members, array.taskId) : []
  const cursor = before === undefined ? undefined : await cli.client.task(await cli.task(before, use))
  return {
    node,
    text: words.join(' '),
    partOf: array?.taskId,
    mesh: mesh === true || array?.submitter !== undefined,
    // List array members individually for JSON, whose consumers expect them, and for `--on`, because an array itself runs on no machine.
    members: (cli.json && mesh !== true) || node !== undefined ? 'all' : 'folded',
    sinceUnixMs: since === undefined ? undefined : unixMs(cli.io.now() - since),
    before: cursor && { createdUnixMs: cursor.createdUnixMs, taskId: cursor.taskId },
    ...(parts.length > 0 && {
      partOf: undefined,
      members: 'all',
      among: listSweepRuns(parts).flatMap(({ view }) => view ?? []),
    }),
  }
}

/** Reads pages until it has `limit` tasks. */
export async function collectTasks(cli: Cli, { among, ...query }: Query, limit: number): Promise<TaskPage> {
  let all: TaskPage = { tasks: [], next: query.before, unasked: [] }
  if (limit === 0 || query.states?.length === 0) return { ...all, next: undefined }
  if (among) return { ...selectTaskPage(among, { ...query, limit }), unasked: [] }
  do {
    const asked = {
      ...query,
      before: all.next,
      limit: Math.min(limit - all.tasks.length, LIMITS.taskPageMax),
    }
    const page = await cli.clientOf(ANYWHERE_CALLS).searchTasks(asked)
    all = { ...page, tasks: all.tasks.concat(page.tasks), unasked: all.unasked.concat(page.unasked) }
  } while (all.next !== undefined && all.tasks.length < limit)
  return all
}

function listColumns(
  cli: Cli,
  tasks: readonly TaskView[],
  { mesh, wide }: TasksOptions,
  forecast: ReadonlyMap<string, TaskForecast> | undefined,
): readonly Column<TaskView>[] {
  const [now, isWide] = [cli.io.now(), cli.showsInternals(wide)]
  const describeOpen = (task: TaskView): string | undefined => {
    const expected =
      task.endedUnixMs === undefined &&
      (cli.io.stdout.isTerminal || task.array) &&
      formatForecast(forecast?.get(task.taskId), now)
    return [formatWait(task, isWide), expected].filter(Boolean).join(', ') || undefined
  }
  const widthMin = Math.max(0, ...tasks.map((task) => describeOpen(task)?.length ?? 0))
  const isNarrow = !isWide && widthMin > 0 && (cli.display.width ?? 0) < CREATED_WIDTH_MIN
  const origin: Column<TaskView> = mesh
    ? { title: 'FROM', cell: ({ typedOn, submitter }) => typedOn ?? submitter }
    : { title: 'LEASE', align: 'right', cell: (task) => task.leaseId }
  const keeper: Column<TaskView> = {
    title: 'KEEPER',
    cell: ({ typedOn, submitter = 'here' }) => typedOn && submitter,
  }
  return [
    { title: 'TASK', align: 'right', cell: (task) => task.taskId },
    {
      title: 'STATE',
      cell: ({ state }) => (isWide ? state : (PLAIN_STATES[state] ?? state)),
      colour: (task) => stateColour(task.state),
    },
    { title: 'NODE', cell: (task) => task.members?.map(({ node }) => node).join(',') || task.node },
    ...(mesh || isWide ? [origin] : []),
    ...(!isNarrow && tasks.some(({ typedOn }) => typedOn !== undefined) ? [keeper] : []),
    ...(isNarrow ? [] : [{ title: 'CREATED', cell: (task: TaskView) => ago(now - task.createdUnixMs) }]),
    // A table has space for only the first line of the outcome. `populi task` shows all lines.
    {
      title: 'OUTCOME',
      shrinks: true,
      widthMin,
      cell: (task) => describeOpen(task) ?? formatShortOutcome(task, now),
    },
    {
      title: 'COMMAND',
      cell: (task) => `${task.name === undefined ? '' : `${nameWithValues(task)}: `}${formatCommand(task)}`,
    },
  ]
}

/** A table has only the counts of an array. `populi task` names its members. */
function formatWait(task: TaskView, isWide: boolean): string | undefined {
  const { array, waits, isHeld } = task
  if (!array || !waits?.includes('members completed')) return waits ?? formatUnreachableWorker(task)
  const { size, completed, failed, running, away } = array
  const counts = isWide
    ? [waits.split(';')[0], running && `${running} running`]
    : [isHeld && 'held', `${completed}/${size}`, failed && `${failed} failed`]
  return [...counts, away && `${away} out of reach`].filter(Boolean).join(', ')
}

function formatShortOutcome(task: TaskView, now: number): string | undefined {
  const outcome = formatTaskOutcome(task)?.split('\n')[0]
  const waiting = task.state === 'cancelled' ? undefined : findWaitingResults(task, now)
  const node = waiting?.node ?? (hasArrivingResults(task, now) ? task.node : undefined)
  return node === undefined ? outcome : `files still on ${node}; ${outcome}`
}

/** The command of an unlisted task is none that its user has typed. */
const formatCommand = (task: TaskView): string =>
  traitsOfView(task).listed === 'on request' ? kindOfView(task) : quoteForShell(task.argv)
