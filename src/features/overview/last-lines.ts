/** Reads the end of a task's output: the progress of a running task, or the error of a failed one. */
import { LIMITS, type TaskId } from '../../base/index.ts'
import type { Client, CoreClient, TaskView } from '../../node/control/index.ts'
import { type ANYWHERE_CALLS, nameWithValues } from '../anywhere/spec.ts'
import { TaskOutputLineBuffer } from './output-lines.ts'
import type { TaskFailure } from './spec.ts'

export type TaskSearchClient = CoreClient & Client<typeof ANYWHERE_CALLS>

/** From the most to the least specific, because launchers such as torchrun and make print errors of their own after the cause. */
const ERROR_PATTERNS = [
  /out of memory|no space left/i,
  /(?<!ChildFailed)(Error|Exception): \S/,
  /\b(error|fatal|panic)(\[\w+\])?: \S/i,
]

/** Never rejects: a task whose output is deleted or out of reach has no lines. */
export async function readLastLines(
  control: Pick<CoreClient, 'logs'>,
  id: TaskId,
): Promise<Record<'all' | 'stderr', readonly string[]>> {
  const [all, stderr] = [new TaskOutputLineBuffer(), new TaskOutputLineBuffer()]
  const signal = AbortSignal.timeout(LIMITS.lastLinesTimeoutMs)
  const reading = control.logs(
    id,
    { follow: false, tail: { bytes: LIMITS.errorOutputBytesMax } },
    async (event) => {
      if (event.type !== 'output') return
      all.add(event.chunk)
      if (event.stream === 'stderr') stderr.add(event.chunk)
    },
    signal,
  )
  await reading.catch(() => undefined)
  const hasText = (line: string): boolean => line.trim() !== ''
  return { all: all.lines.filter(hasText), stderr: stderr.lines.filter(hasText) }
}

export const hasFailure = ({ state, array }: TaskView): boolean =>
  state === 'failed' || (state !== 'cancelled' && (array?.failed ?? 0) > 0)

/** For an array or a group, the lines are those of the member that failed first. Never rejects. */
export async function readTaskFailure(
  control: TaskSearchClient,
  task: TaskView,
  readsOutput = true,
  failedRuns?: readonly TaskView[],
): Promise<TaskFailure> {
  const hasMembers = (task.array ?? task.members) !== undefined
  const failed = failedRuns ?? (hasMembers ? await findFailedMembers(control, task) : [])
  // The values of a member are part of its command.
  const members = failed.map((one) =>
    one.name && readsOutput ? nameWithValues(one) : (one.name ?? `task ${one.taskId}`),
  )
  const { taskId } = failed[0] ?? task
  if (!readsOutput) return { taskId, members, lines: [], cause: undefined }
  const { all, stderr } = await readLastLines(control, taskId)
  const findCause = (lines: readonly string[]): string | undefined =>
    ERROR_PATTERNS.flatMap((pattern) => lines.findLast((line) => pattern.test(line)) ?? [])[0]
  // Without a recognized error, standard error may hold only an old warning, so both streams are shown.
  const source = findCause(stderr) === undefined ? all : stderr
  const last = source.slice(-LIMITS.errorOutputLinesMax)
  const cause = findCause(last) ?? findCause(source) ?? last.at(-1)
  return {
    taskId,
    members,
    cause,
    lines: cause === undefined || last.includes(cause) ? last : [cause, '…', ...last.slice(2)],
  }
}

async function findFailedMembers(
  control: TaskSearchClient,
  { taskId, submitter }: TaskView,
): Promise<readonly TaskView[]> {
  const page = await control
    .searchTasks({
      partOf: taskId,
      states: ['failed'],
      mesh: submitter !== undefined,
      limit: LIMITS.taskPageMax,
    })
    .catch(() => undefined)
  return (page?.tasks ?? []).toSorted((one, other) => (one.endedUnixMs ?? 0) - (other.endedUnixMs ?? 0))
}
