import { isEndless, LIMITS, pickLauncherFields, readOutsidePaths, serverKeyOf } from '../../base/index.ts'
import { readGridValues } from '../../base/values/index.ts'
import {
  attemptLabel,
  cancelLatencyMs,
  commandOf,
  computeRunDurationMs,
  countArrayMembersByState,
  type DownloadState,
  describeTaskHold,
  type EarlierAttempt,
  findInterruptedFiles,
  hasTerminal,
  isPastPlacement,
  kindOfTask,
  mayBeRunning,
  type OutputLog,
  pickAdvice,
  readTaskPriority,
  suggestMinVramMib,
  type TaskRecord,
  timeoutMsOf,
  uploadedFolderOf,
  wasTaskEntered,
} from '../../task/index.ts'
import type { TaskDetailView, TaskView } from '../control/views/task-view.ts'

/** Converts a task record to the summary that is shown to the user. */
export function buildTaskView(record: TaskRecord): TaskView {
  const { attempt, outcome, partOf, typedOn, array } = record
  const usage = array?.usage ?? outcome?.usage
  // The outcome has what the command has read, if that was not the state of its task.
  const datasets =
    outcome?.errorCode === 'dataset.changed' ? outcome.datasets : (record.datasets ?? outcome?.datasets)
  const suggestedVramMib = array?.suggestedVramMib ?? suggestMinVramMib(record)
  const { lostBytes } = array ?? attempt ?? {}
  const { secrets, exported } = commandOf(record.work) ?? {}
  const values = readGridValues(commandOf(record.work)?.env)
  const hold = record.state === 'queued' ? describeTaskHold(record) : undefined
  // Prefer the last run's time: `endedUnixMs` is when this node learned of the end, possibly after sleeping all night.
  const endedUnixMs = record.endedUnixMs && (record.runs.at(-1)?.atUnixMs ?? record.endedUnixMs)
  const ranMs = endedUnixMs && computeRunDurationMs(record.runs, endedUnixMs)
  return {
    taskId: record.taskId,
    argv: 'command' in record.work ? record.work.command.argv : [record.work.function.name],
    ...(record.name === undefined ? {} : { name: record.name }),
    kind: kindOfTask(record),
    ...(partOf && { partOf }),
    ...(typedOn && { typedOn }),
    ...(values && { values }),
    ...(record.successor && { successor: record.successor }),
    ...(record.cancelledBy && { cancelledBy: record.cancelledBy }),
    ...(record.retryOf && { retryOf: record.retryOf }),
    ...(array && { array: countArrayMembersByState(array) }),
    ...(array &&
      array.indices.length + array.failed.length <= LIMITS.listedRangesMax && {
        numbers: { all: array.indices, failed: array.failed },
      }),
    ...(record.schedule && { schedule: record.schedule.name }),
    ...(record.model && { model: record.model }),
    ...(secrets && { secrets }),
    ...(exported && { exported: exported.names }),
    attached: record.attached,
    ...(hasTerminal(record.work) ? { terminal: true } : {}),
    ...(wasTaskEntered(record) && { wasEntered: true }),
    state: record.state,
    ...(hold && { waits: hold.detail }),
    ...(!isPastPlacement(record) && {
      priority: readTaskPriority(record),
      ...(record.demand.preempts && { preempts: true }),
      ...(record.on !== undefined && { queuedFor: record.on }),
      ...(record.isHeld && { isHeld: true }),
    }),
    ...(isEndless(record.demand.resources) && {
      restartsAlways: true,
      server: serverKeyOf(record.demand.resources),
    }),
    node: attempt?.nodeId,
    ...(record.group && {
      members: record.group.members.map(({ taskId, nodeId: node }) => ({ taskId, node })),
    }),
    ...pickLauncherFields(record.group),
    leaseId: attempt?.leaseId,
    ...(attempt?.bound && record.state !== 'queued' && { bound: attempt.bound }),
    ...(attempt?.awaySinceUnixMs &&
      record.endedUnixMs === undefined && { awaySinceUnixMs: attempt.awaySinceUnixMs }),
    reason: record.reason,
    createdUnixMs: record.createdUnixMs,
    endedUnixMs,
    ...(ranMs !== undefined && { ranMs }),
    exitCode: outcome?.exitCode,
    signal: outcome?.signal,
    error: record.error,
    errorCode: record.reason === 'dataset_not_prepared' ? 'dataset.not_prepared' : outcome?.errorCode,
    left: outcome?.left,
    advice: undefined,
    ...pickAdvice([array, record.state === 'running' ? attempt?.advice : outcome]),
    ...(suggestedVramMib && { suggestedVramMib }),
    ...(lostBytes && { lostOutputBytes: lostBytes }),
    ...(usage && { usage }),
    ...(outcome?.gpus && { gpus: outcome.gpus }),
    ...(datasets && { datasets }),
    ...describeRestarts(record),
    ...(mayBeRunning(record) ? { mayBeRunning: true } : {}),
    ...(record.folder && { folder: folderView(record.folder, record) }),
  }
}

/** These explain a restart, although the task gets them only while it is placed again. */
const RESTART_REASONS: ReadonlySet<string | undefined> = new Set([
  'preempted',
  'retry_pause',
  'restart_pause',
])

function describeRestarts({ starts, history, array, group }: TaskRecord): Pick<TaskView, 'restarts'> {
  if (starts < 2 || (array ?? group) !== undefined) return {}
  const runs = (at: number): boolean => history[at]?.state === 'running'
  const last = history.findLastIndex((_, at) => runs(at) && !runs(at - 1))
  const before = history.findLastIndex((_, at) => at < last && runs(at))
  const between = history.slice(before + 1, last)
  // Neither the repeated reason of the last placement nor an obstacle of the next one explains the restart.
  const placed = between.findIndex(({ state }) => state === 'placing')
  const reason = between.find(
    (one, at) =>
      RESTART_REASONS.has(one.reason) ||
      (['fallback', 'queued'].includes(one.state) &&
        one.reason !== history[before]?.reason &&
        (placed < 0 || at < placed)),
  )?.reason
  const start = history[last]
  return start ? { restarts: { count: starts - 1, atUnixMs: start.atUnixMs, ...(reason && { reason }) } } : {}
}

function folderView(
  {
    path,
    home,
    git,
    checkpoint,
    unfetched,
    warnings,
    warningCodes,
    after,
  }: NonNullable<TaskRecord['folder']>,
  record: TaskRecord,
): NonNullable<TaskView['folder']> {
  const { files } = record.outcome ?? {}
  const { paths: outside } = readOutsidePaths(record.demand.resources)
  const missed = files?.missed ?? record.folder?.missed
  const isArriving = home === undefined && (files?.files ?? 0) > 0 && record.state !== 'cancelled'
  const left = findInterruptedFiles(record)
  const { inside, owner } = uploadedFolderOf(record.work) ?? {}
  return {
    ...(owner && { isCopy: true }),
    ...(record.folder?.deletes && { deletes: true }),
    path,
    home,
    ...(isArriving && { isArriving }),
    ...(git && { git }),
    ...(checkpoint && { checkpoint }),
    ...(inside && { inside }),
    ...(unfetched && { unfetched }),
    ...(warnings && { warnings, warningCodes }),
    ...(after && { after }),
    ...(files?.commits && { commits: files.commits }),
    ...(files?.stays && { stays: files.stays }),
    ...(missed && { missed }),
    ...(outside.length > 0 && { outside }),
    ...(left && { unfetched: { node: left.node, ...toResultsCount(left) } }),
  }
}

export function buildTaskDetailView(
  record: TaskRecord,
  output: Pick<OutputLog, 'begin' | 'end'>,
  surface: TaskDetailView['surface'],
): TaskDetailView {
  return {
    ...buildTaskView(record),
    history: record.history.map(({ atUnixMs, state, node, leaseId, reason, detail }) => ({
      atUnixMs,
      state,
      node,
      leaseId,
      reason,
      detail,
    })),
    runs: record.runs,
    cancelLatencyMs: cancelLatencyMs(record.runs),
    demand: record.demand,
    surface,
    fallback: record.fallback,
    timeoutMs: timeoutMsOf(record.work),
    deadlineUnixMs: record.deadlineUnixMs,
    traceparent: record.traceparent,
    attempts: record.attempts,
    starts: record.starts,
    finalResults: record.finalResults,
    refusedResults: record.refusedResults,
    ...(record.attempt && { execution: `${record.taskId}-${attemptLabel(record.attempt)}` }),
    ...(record.earlier && { earlierAttempts: record.earlier.map(earlierView) }),
    outputBytes: output.end,
    outputBytesKept: output.end - output.begin,
  }
}

type ResultsCount = Pick<DownloadState, 'files' | 'bytes' | 'isUncollected'>

const toResultsCount = ({ files, bytes, isUncollected }: ResultsCount): ResultsCount => ({
  files,
  bytes,
  ...(isUncollected && { isUncollected }),
})

function earlierView({
  number: attempt,
  nodeId: node,
  outcome,
  home,
}: EarlierAttempt): NonNullable<TaskDetailView['earlierAttempts']>[number] {
  if (outcome === undefined) return { attempt, node, home }
  const { exitCode, signal, error, files } = outcome
  const end = error ?? (signal === undefined ? `exit code ${exitCode}` : `ended by ${signal}`)
  return { attempt, node, end, exitCode, files: files && toResultsCount(files), home }
}
