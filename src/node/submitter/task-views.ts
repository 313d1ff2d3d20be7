import {
  cancelLatencyMs,
  hasTerminal,
  holdOf,
  type OutputLog,
  type TaskRecord,
  timeoutMsOf,
} from '../../task/index.ts'
import type { TaskDetailView, TaskView } from '../control/views/task-view.ts'

/** A task as the owner sees it. */
export function taskView(record: TaskRecord): TaskView {
  const { attempt, outcome } = record
  const hold = record.state === 'queued' ? holdOf(record) : undefined
  return {
    taskId: record.taskId,
    argv: 'command' in record.work ? record.work.command.argv : [record.work.function.name],
    ...(record.name === undefined ? {} : { name: record.name }),
    attached: record.attached,
    ...(hasTerminal(record.work) ? { terminal: true } : {}),
    state: record.state,
    ...(hold && { waits: hold.detail }),
    node: attempt?.nodeId,
    ...(record.group && {
      members: record.group.members.map(({ taskId, nodeId: node }) => ({ taskId, node })),
    }),
    leaseId: attempt?.leaseId,
    reason: record.reason,
    createdUnixMs: record.createdUnixMs,
    endedUnixMs: record.endedUnixMs,
    exitCode: outcome?.exitCode,
    signal: outcome?.signal,
    error: record.error,
    errorCode: outcome?.errorCode,
    left: outcome?.left,
    ...(outcome?.quiet === false ? { mayBeRunning: true } : {}),
    ...(record.folder === undefined
      ? {}
      : { folder: { path: record.folder.path, home: record.folder.home } }),
  }
}

export function taskDetailView(
  record: TaskRecord,
  output: Pick<OutputLog, 'begin' | 'end'>,
  surface: TaskDetailView['surface'],
): TaskDetailView {
  return {
    ...taskView(record),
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
    outputBytes: output.end,
    outputBytesKept: output.end - output.begin,
  }
}
