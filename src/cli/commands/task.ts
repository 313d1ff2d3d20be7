import type { Command } from 'commander'
import {
  formatDatasetState,
  formatFirstFew,
  formatMemory,
  isTakenByTasks,
  quoteForShell,
} from '../../base/index.ts'
import { formatGridValues, formatLocalIso } from '../../base/values/index.ts'
import type { TaskDetailView } from '../../node/control/index.ts'
import { isMacos } from '../../os/index.ts'
import { refuseConflictingOptions } from '../array-options.ts'
import type { SweepPart } from '../command.ts'
import { addCommand, type Cli, type FileMaker } from '../command.ts'
import { readForecast } from '../read-forecast.ts'
import { listFileNotices } from '../render/file-notices.ts'
import { formatReplacedResults } from '../render/files.ts'
import { formatForecast } from '../render/forecast.ts'
import { readShownState } from '../render/queue.ts'
import { formatResourceLimits, formatTaskRequirements } from '../render/requirements.ts'
import { type Column, renderFields, renderTable } from '../render/table.ts'
import {
  describeEarlierAttempt,
  formatGroupMembers,
  formatLeftoverProcesses,
  formatReasonSentence,
  formatReasonWithCode,
  formatTaskAdvice,
  formatTaskOutcome,
  formatTimeSinceCreation,
  stateColour,
  USUAL_REASONS,
} from '../render/task.ts'
import { ago, duration, moment } from '../render/time.ts'
import { findDecidingTask } from '../sweep-parts.ts'

/** The shortest run for which average core usage is shown. For shorter runs, the start and end times are too imprecise. */
const MEAN_MS_MIN = 1000

export function addTaskCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<{ wide?: boolean; made?: string }>(cli, program, 'task', {
    group: 'tasks',
    summary: 'show where a task ran, why, and what happened to it',
    examples: ['populi task 4711', 'populi task --made model.pt'],
    run: async ({ wide, made: file }, [id]) => {
      if (id === undefined && file === undefined)
        command.error("error: missing required argument 'id'", { code: 'commander.missingArgument' })
      if (file !== undefined) refuseConflictingOptions('--made', { 'a task': id })
      const made =
        file === undefined ? file : await cli.features.find((one) => one.findMaker)?.findMaker?.(cli, file)
      const named = made ? { id: made.taskId, parts: [] } : await findDecidingTask(cli, id ?? '', 'read')
      const view = await cli.client.task(named.id)
      const replacedResults = await cli.features
        .find((one) => one.listReplacedResults)
        ?.listReplacedResults?.(cli, view)
      const task = {
        ...view,
        ...(made && { madeAs: made.path, env: made.env }),
        ...(named.parts.length > 0 && { sweep: summarizeSweep(named.parts) }),
        ...(replacedResults && { replacedResults }),
      }
      const error = await cli.errorOutput(task, 'stdout')
      const forecast = cli.json || view.endedUnixMs !== undefined ? undefined : await readForecast(cli)
      const expected = formatForecast(forecast?.get(view.taskId), cli.io.now())
      await cli.answer(
        task,
        () => `${error && `${error}\n`}${renderTask(cli, { ...task, expected }, cli.showsInternals(wide))}`,
      )
    },
  })
    .argument('[id]', 'id or name of the task, or `last`')
    .option('--made <file>', 'show the task that has made this downloaded file, also after a rename')
    .option('--wide', 'also show every step, leases, reason codes and the trace id, as in a pipe')
}

function summarizeSweep(parts: readonly SweepPart[]) {
  const states = parts.flatMap(({ runs }) => runs.map(({ state }) => state))
  const completed = states.filter((state) => state === 'completed').length
  const failed = states.filter((state) => state === 'failed' || state === 'cancelled').length
  const [tasks, size] = [parts.map(({ task }) => task.taskId), states.length]
  return { tasks, size, completed, failed, unfinished: size - completed - failed }
}

function renderTask(
  cli: Cli,
  task: TaskDetailView & {
    expected: string | undefined
    madeAs?: string
    env?: FileMaker['env']
    sweep?: ReturnType<typeof summarizeSweep>
    replacedResults?: readonly string[]
  },
  isWide: boolean,
): string {
  const internal = <Value>(value: Value): Value | undefined => (isWide ? value : undefined)
  const since = (atUnixMs: number): string =>
    `${ago(cli.io.now() - atUnixMs)} (${(isWide ? formatLocalIso : moment)(atUnixMs)})`
  const { deadlineUnixMs, endedUnixMs, cancelLatencyMs, timeoutMs, sweep } = task
  const state = cli.io.stdout.isTerminal ? readShownState(task) : task.state
  const { git, checkpoint } = task.folder ?? {}
  const whole = task.source === undefined ? task : undefined
  const outcome = task.waits ?? formatTaskOutcome(task)
  const reason = isWide ? task.reason && formatReasonWithCode(task.reason) : describeReason(task)
  const started = task.state === 'running' ? task.runs.findLast((run) => run.state === 'start') : undefined
  const isKeeperShown = isWide || endedUnixMs === undefined
  const ran = isWide || task.ranMs === undefined ? '' : `, after a run of ${duration(task.ranMs)}`
  const fields = renderFields(
    [
      [
        'sweep',
        sweep &&
          `${sweep.completed} of ${sweep.size} members completed, ${sweep.failed} failed, in the tasks ${sweep.tasks.join(', ')}`,
      ],
      ['task', task.taskId, 'bold'],
      ['name', task.name],
      ['made', task.madeAs],
      ['command', quoteForShell(task.argv)],
      ['variables', quoteForShell(Object.entries(task.env ?? {}).map((pair) => pair.join('='))) || undefined],
      ['state', state, stateColour(state)],
      ['outcome', outcome],
      ['expected', task.expected],
      ['network', task.missingPath, 'yellow'],
      ['advice', formatTaskAdvice(task), 'yellow'],
      ['left', formatLeftoverProcesses(task)],
      ...listFileNotices(task).map(({ text }) => ['files', text] as const),
      ['files', formatReplacedResults(task.taskId, task.replacedResults)],
      ['node', isWide || task.state !== 'queued' ? task.node : undefined],
      ['GPU', task.gpus?.join(', ')],
      ['member of', task.partOf],
      ['typed on', task.typedOn ? internal(task.typedOn) : task.submitter],
      [
        'keeper',
        task.typedOn && isKeeperShown
          ? `${task.submitter ?? 'this machine'}${isWide ? '' : `, for ${task.typedOn}`}`
          : undefined,
      ],
      ['source', task.source && sourceText(task)],
      ['members', formatGroupMembers(task)],
      ['lease', internal(task.leaseId)],
      ['reason', reason],
      ['kind', internal(whole && kindText(state === 'running' ? { ...whole, queuedFor: undefined } : whole))],
      ['needs', formatTaskRequirements(task.demand)],
      [
        'fetching',
        task.pull &&
          [`${task.pull.image} with ${task.pull.engine}`, task.pull.line].filter(Boolean).join(': '),
      ],
      ['Ray', task.ray ? 'on every machine; the first one is the head, and runs the command' : undefined],
      ['secrets', task.secrets && Object.keys(task.secrets).join(', ')],
      ['exported', internal(task.exported && formatFirstFew(task.exported))],
      ['data sets', task.datasets?.map((one) => `${one.name} (${formatDatasetState(one)})`).join(', ')],
      ['values', task.values && formatGridValues(task.values)],
      ['limits', formatResourceLimits(task.demand)],
      ['used', usageText(task)],
      ['work type', task.demand.workType],
      ['priority', task.demand.priority],
      ['session', task.demand.session],
      ['queue', task.demand.queue],
      ['created', since(task.createdUnixMs)],
      ['started', isWide ? undefined : started && since(started.atUnixMs)],
      ['ended', endedUnixMs === undefined ? undefined : `${since(endedUnixMs)}${ran}`],
      ['timeout', timeoutMs === undefined ? undefined : duration(timeoutMs)],
      ['deadline', deadlineUnixMs === undefined ? undefined : formatLocalIso(deadlineUnixMs)],
      ['attempts', internal(whole?.attempts)],
      ['starts', isWide || task.starts > 1 ? whole?.starts : undefined],
      ['results', internal(whole && resultsText(whole))],
      ['run', internal(runText(task))],
      [
        'cancel',
        cancelLatencyMs === undefined
          ? undefined
          : internal(`${cancelLatencyMs} ms from the request to the end`),
      ],
      [
        'output',
        (whole || task.source === 'worker') && (isWide || task.outputBytes > 0)
          ? outputText(task)
          : undefined,
      ],
      ['branch', git?.branch],
      ['commit', git && `${git.commit}${git.isDirty ? ', with uncommitted changes' : ''}`],
      [
        'checkpoint',
        checkpoint &&
          `${checkpoint.path}, ${task.typedOn ? 'at the keeper since' : 'fetched'} ${since(checkpoint.atUnixMs)}`,
      ],
      ...(task.earlierAttempts ?? []).map(
        (one) => [`attempt ${one.attempt}`, describeEarlierAttempt(task, one)] as const,
      ),
      ['trace', internal(task.traceparent)],
    ],
    cli.display,
  )
  const history = (isWide ? task.history : listNotableChanges(task, [outcome, reason])).map((one) =>
    state === 'running' && one.reason === 'array_at_work' ? { ...one, state } : one,
  )
  if (whole === undefined || (!isWide && history.length === 0)) return fields
  return `${fields}\n${renderTable(historyColumns(task, isWide), history, cli.display)}`
}

/** The reason, unless the outcome has it. The detail of a wait also names the machine. */
function describeReason({ state, reason, error, waits, array, history }: TaskDetailView): string | undefined {
  if ((error ?? waits ?? array) !== undefined || reason === 'cancelled_by_user') return undefined
  const wait = state === 'queued' ? history.findLast((one) => one.reason === reason) : undefined
  return (wait && isTakenByTasks(reason ?? '') && wait.detail) || describeUnusualReason(reason)
}

const PLACEMENT_STEPS: ReadonlySet<string> = new Set(['placing', 'leasing', 'offered'])

/** The starts, and the changes that say something new. Empty if the fields above say it all. @param shown the texts of those fields. */
function listNotableChanges({ history }: TaskDetailView, shown: readonly (string | undefined)[]): Change[] {
  const told = new Set(shown)
  const notable = history.flatMap((change, at) => {
    const { state, reason, detail } = change
    const hasRun = history[at - 1]?.state === 'running'
    const isStart = state === 'running' && !hasRun
    // A step of placement matters if the task is stuck in it, or if it says why a run has ended.
    const isRoutine = PLACEMENT_STEPS.has(state)
      ? !hasRun && at < history.length - 1
      : reason === 'array_at_work' || (state === 'queued' && !hasRun && isTakenByTasks(reason ?? ''))
    const isNew = detail !== undefined && !isRoutine && !told.has(detail)
    if (isNew) told.add(detail)
    // The same loss can end several attempts.
    return isStart || isNew || (state === 'fallback' && !shown.includes(detail)) ? [change] : []
  })
  return notable.length === 1 && notable[0]?.detail === undefined ? [] : notable
}

function sourceText({ source, submitter, node }: TaskDetailView): string {
  if (source === 'history') return 'the history, which keeps no output'
  return `${source === 'worker' ? `the worker ${node}` : `the last report of ${submitter}`}, because ${submitter} cannot be asked`
}

function kindText({ attached, fallback, demand, members, bound, node, queuedFor }: TaskDetailView): string {
  const kind = attached ? 'attached: it ends when `populi run` ends' : 'detached: it keeps running by itself'
  if (members !== undefined) return `${kind}; if it fails on one of its machines, it ends on all`
  if (!attached && bound !== undefined) return `${kind}; it is bound to ${node}, and needs no other machine`
  if (!attached && queuedFor !== undefined) return `${kind}; it is queued for ${queuedFor}`
  if (fallback === 'wait') return `${kind}; if its node is lost, it waits for that node`
  // A task with requirements or limits falls back to any suitable node, because this node may not meet them.
  const otherwise =
    (formatTaskRequirements(demand) ?? formatResourceLimits(demand)) === undefined && !isMacos()
      ? 'if no other node can run it, it runs here'
      : 'if its node is lost, it starts again on another suitable node'
  return `${kind}; ${fallback === 'local' ? otherwise : 'if no other node can run it to its end, it fails'}`
}

/** Such as `12 min of CPU time (3.9 cores on average), 2.1 GiB of memory at most`. */
function usageText({ usage, runs, array }: TaskDetailView): string | undefined {
  if (usage === undefined) return undefined
  const { cpuMs, peakMemoryMib: mib, peakGpuMemoryMib: gpuMib } = usage
  const start = runs.findLast(({ state }) => state === 'start')
  const ranMs = start === undefined ? 0 : (runs.at(-1)?.atUnixMs ?? 0) - start.atUnixMs
  const mean = ranMs < MEAN_MS_MIN ? '' : ` (${(cpuMs / ranMs).toFixed(1)} cores on average)`
  const most = array === undefined ? 'at most' : 'at most for one member'
  return [
    `${duration(cpuMs)} of CPU time${mean}`,
    mib && `${formatMemory(mib)} of memory ${most}`,
    gpuMib && `${formatMemory(gpuMib)} of GPU memory ${most}`,
  ]
    .filter(Boolean)
    .join(', ')
}

const resultsText = ({ finalResults, refusedResults: late }: TaskDetailView): string =>
  late === 0 ? `${finalResults}` : `${finalResults}, and ${late} late ones that changed nothing`

const runText = (task: TaskDetailView): string | undefined =>
  task.runs.map((run) => `${run.state} ${formatTimeSinceCreation(task, run.atUnixMs)}`).join(', ') ||
  undefined

function outputText({ taskId: id, outputBytes, outputBytesKept, source, submitter }: TaskDetailView): string {
  if (outputBytes === 0) return 'none'
  const dropped = outputBytes - outputBytesKept
  const kept =
    dropped === 0 ? '' : `, of which the first ${dropped} ${source ? `are on ${submitter}` : 'were deleted'}`
  return `${outputBytes} bytes${kept}; \`populi logs ${id}\` prints it`
}

type Change = TaskDetailView['history'][number]

const describeUnusualReason = (reason: string | undefined): string | undefined =>
  reason === undefined || USUAL_REASONS.has(reason) ? undefined : formatReasonSentence(reason)

const INTERNAL_COLUMNS: readonly Column<Change>[] = [
  { title: 'LEASE', align: 'right', cell: ({ leaseId }) => leaseId },
  { title: 'REASON', cell: ({ reason }) => reason },
]

const historyColumns = (task: TaskDetailView, isWide: boolean): readonly Column<Change>[] => [
  { title: 'AFTER', align: 'right', cell: (change) => formatTimeSinceCreation(task, change.atUnixMs) },
  { title: 'STATE', cell: (change) => change.state, colour: (change) => stateColour(change.state) },
  { title: 'NODE', cell: (change) => change.node },
  ...(isWide ? INTERNAL_COLUMNS : []),
  {
    title: 'DETAIL',
    cell: (change) =>
      change.detail?.replace(/\s*\n\s*/g, '; ') ??
      (isWide ? undefined : describeUnusualReason(change.reason)),
  },
]
