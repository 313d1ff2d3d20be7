/** The list of `populi queue`. */

import { isListed, LIMITS, quoteForShell, traitsOfView } from '../../../base/index.ts'
import { type Cli, readForecast, type TaskSelection } from '../../../cli/index.ts'
import {
  type Column,
  formatForecast,
  formatReasonSentence,
  formatTruncatedList,
  LATEST_START_CAVEAT,
  printable,
  readShownState,
  renderTable,
} from '../../../cli/render/index.ts'
import type { PlacementExplanationView, TaskForecast, TaskView } from '../../../node/control/index.ts'
import { nameOfTask } from '../listing.ts'
import { filterTasks } from './filter-tasks.ts'
import { collectTasks } from './tasks.ts'

const WAITING_STATES: readonly TaskView['state'][] = ['queued', 'placing']

/** Each explanation costs the task's submitter a scan of its queue. */
const EXPLAINED_MAX = 10
/** A narrower terminal has no space for the command beside the expected times. */
const COMMAND_COLUMNS_MIN = 120

export const isWaiting = ({ state }: TaskView): boolean => WAITING_STATES.includes(state)

const readPriority = ({ priority }: TaskView): number => priority ?? LIMITS.taskPriorityDefault

export const sortInQueueOrder = (tasks: readonly TaskView[]): readonly TaskView[] =>
  tasks.toSorted(
    (one, other) => readPriority(other) - readPriority(one) || one.createdUnixMs - other.createdUnixMs,
  )

interface Row extends Pick<TaskView, 'argv' | 'priority'> {
  /** A run of a schedule has no task until it has a machine. */
  readonly taskId?: string
  readonly name: string
  readonly from: string
  readonly state: string
  readonly ahead: number | undefined
  readonly why: string | undefined
  readonly forecast: TaskForecast | undefined
}

export async function listQueue(cli: Cli, selection: TaskSelection, words: readonly string[]): Promise<void> {
  const { all, from, state, on, before, members } = selection
  const { nodeId: self, role } = await cli.client.status()
  // Scripts pass the JSON on to commands such as `cancel`, so it must not have other people's tasks.
  const isWhole =
    role === 'admin' && !cli.json && (all ?? from ?? state ?? on ?? before ?? members) === undefined
  const found = isWhole ? await listMeshTasks(cli, words) : await filterTasks(cli, selection, words, 'read')
  const tasks = sortInQueueOrder(found.filter(isWaiting))
  const asked = isWhole && words.length === 0 ? cli.features : []
  const runs = (await Promise.all(asked.map((one) => one.waitingRuns?.(cli) ?? []))).flat()
  const forecasts = tasks.length + runs.length === 0 ? undefined : await readForecast(cli)
  const readRow = async (task: TaskView, at: number): Promise<Row> => {
    const isExplained = at < EXPLAINED_MAX && task.source === undefined && !cli.json
    const explanation = isExplained ? await cli.client.explain(task.taskId).catch(() => undefined) : undefined
    const forecast = forecasts?.get(task.taskId)
    return {
      ...task,
      name: task.schedule ?? nameOfTask(task),
      from: task.schedule ? 'schedule' : (task.typedOn ?? task.submitter ?? self),
      state: formatState(task),
      ahead: forecast?.ahead ?? explanation?.ahead,
      why: formatWhy(task, explanation),
      forecast,
    }
  }
  const ofRuns = runs
    .filter(({ name }) => !tasks.some(({ schedule }) => schedule === name))
    .map(({ placeholderId, ...run }): Row => {
      const forecast = placeholderId && forecasts?.get(placeholderId)
      return { ...run, from: 'schedule', state: 'queued', ahead: forecast?.ahead, forecast }
    })
  const turns = [...(forecasts?.values() ?? [])]
  const findTurn = ({ forecast }: Row): number => (forecast ? turns.indexOf(forecast) : turns.length)
  const rows = [...(await Promise.all(tasks.map(readRow))), ...ofRuns].sort(
    (one, other) => findTurn(one) - findTurn(other),
  )
  const withTimes = (
    task: TaskView,
  ): TaskView & { readonly expected?: Pick<TaskForecast, 'start' | 'end'> } => {
    const { start, end } = forecasts?.get(task.taskId) ?? {}
    return (start ?? end) ? { ...task, expected: { start, end } } : task
  }
  await cli.answer(tasks.map(withTimes), () => {
    if (rows.length > 0) return renderRows(cli, rows, self)
    return isWhole ? 'No task waits.\n' : `No task from ${from ?? 'this machine'} waits.\n`
  })
}

async function listMeshTasks(cli: Cli, words: readonly string[]): Promise<readonly TaskView[]> {
  const query = { mesh: true, states: WAITING_STATES, text: words.join(' ') }
  const { tasks, unasked } = await collectTasks(cli, query, LIMITS.historyTasksMax)
  for (const { node, why } of unasked)
    if (tasks.some(({ submitter }) => submitter === node))
      await cli.tell(`the tasks that ${node} keeps may be missing or outdated, because ${why}`)
  return tasks.filter((task) => isListed(traitsOfView(task), task.state)).reverse()
}

/** Such as `held`, or `running 7/24, 1 failed` for an array. */
function formatState(task: TaskView): string {
  const { array, isHeld } = task
  const progress = array
    ? ` ${array.completed}/${array.size}${array.failed ? `, ${array.failed} failed` : ''}`
    : ''
  return `${isHeld ? 'held' : readShownState(task)}${progress}`
}

/** A task records one reason. Where the machines for which it waits have different ones, all are named. */
function formatWhy(task: TaskView, explanation: PlacementExplanationView | undefined): string | undefined {
  const { waits, reason } = task
  const machines =
    explanation?.ahead === undefined
      ? []
      : explanation.nodes.filter(({ mayWait, reasons }) => mayWait || reasons.includes('quarantined'))
  const byReason = [...Map.groupBy(machines, ({ reasons }) => reasons[0] ?? '')]
  if (byReason.length > 1)
    return byReason
      .map(([code, all]) => `on ${all.map(({ node }) => node).join(', ')} ${formatReasonSentence(code)}`)
      .join('; ')
  // The row of an array has its progress, and the state `held` needs no reason.
  if (reason === 'array_at_work') {
    const [code] = byReason[0] ?? []
    const isUsual = code === undefined || (code === 'gpu_leased' && readShownState(task) === 'running')
    return task.array?.away ? waits : isUsual ? undefined : formatReasonSentence(code)
  }
  return reason === 'held' ? undefined : (waits ?? (reason && formatReasonSentence(reason)))
}

/** Columns that say nothing are left out, and each reason stands once below the table. */
function renderRows(cli: Cli, rows: readonly Row[], self: string): string {
  const now = cli.io.now()
  const hasTimes = rows.some(({ forecast }) => forecast?.start ?? forecast?.end)
  const columns: readonly (Column<Row> | false)[] = [
    { title: 'TASK', align: 'right', cell: ({ taskId }) => taskId },
    { title: 'NAME', cell: ({ name }) => name },
    rows.some(({ from }) => from !== self) && { title: 'FROM', cell: ({ from }) => from },
    rows.some(({ priority }) => priority !== undefined && priority !== LIMITS.taskPriorityDefault) && {
      title: 'PRIORITY',
      align: 'right',
      cell: ({ priority }) => priority,
    },
    rows.some(({ ahead }) => ahead !== undefined) && {
      title: 'PLACE',
      align: 'right',
      cell: ({ ahead }) => (ahead === undefined ? undefined : ahead + 1),
    },
    { title: 'STATE', cell: ({ state }) => state },
    hasTimes && { title: 'EXPECTED', cell: ({ forecast }) => formatForecast(forecast, now) },
    !(hasTimes && (cli.display.width ?? COMMAND_COLUMNS_MIN) < COMMAND_COLUMNS_MIN) && {
      title: 'COMMAND',
      cell: ({ argv }) => quoteForShell(argv),
    },
  ]
  const notes = [...Map.groupBy(rows, ({ why }) => why)].flatMap(([why, all]) =>
    why ? `${formatTruncatedList([...new Set(all.map(({ name }) => name))])}: ${why}` : [],
  )
  if (rows.some(({ forecast }) => forecast?.start?.kind === 'latest'))
    notes.push(`"At the latest" holds ${LATEST_START_CAVEAT}.`)
  const table = renderTable(
    columns.filter((one) => one !== false),
    rows,
    cli.display,
  )
  return `${table}${notes.map((line, at) => `${at === 0 ? '\n' : ''}${printable(line)}\n`).join('')}`
}
