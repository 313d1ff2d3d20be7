/** Describes tasks for people, in the same words in `run`, `tasks` and `task`. */

import {
  CodedError,
  formatAdvice,
  isLimitBlocker,
  NAMED_MAX,
  type Notice,
  notice,
  quoteForShell,
  REASONS,
  type Reason,
} from '../../base/index.ts'
import type { TaskDetailView, TaskState, TaskView } from '../../node/control/index.ts'
import { mayNeedShell, wrapInShell } from '../shell-command.ts'
import { listFileNotices } from './file-notices.ts'
import { formatDownloadSummary, formatFileCountAndSize, formatReplacedResults } from './files.ts'
import type { Colour } from './paint.ts'
import { printable, printableLines } from './text.ts'
import { duration, moment } from './time.ts'

const STATE_COLOURS: Readonly<Record<TaskState, Colour>> = {
  queued: 'dim',
  placing: 'cyan',
  leasing: 'cyan',
  offered: 'cyan',
  running: 'cyan',
  fallback: 'yellow',
  completed: 'green',
  failed: 'red',
  cancelled: 'yellow',
}

export function stateColour(state: TaskState): Colour {
  return STATE_COLOURS[state]
}

/** How the task ended; `undefined` while it is unfinished. */
export function formatTaskOutcome(task: TaskView): string | undefined {
  if (task.state === 'cancelled' && task.cancelledBy !== undefined)
    return `cancelled by a user on ${task.cancelledBy}${task.error === undefined ? '' : `; ${task.error}`}`
  if (task.error !== undefined) return task.error
  if (task.state === 'cancelled' && task.reason === 'replaced') return 'replaced by a newer task'
  if (task.signal !== undefined) return `ended by ${task.signal}`
  if (task.exitCode !== undefined) return `exit code ${task.exitCode}`
  return task.endedUnixMs === undefined ? undefined : task.state
}

/** Says since when the task's worker has been unreachable. Applies to bound tasks, which wait for their worker instead of moving. */
export const formatUnreachableWorker = ({ awaySinceUnixMs: since, node }: TaskView): string | undefined =>
  since === undefined ? undefined : `${node} has been out of reach since ${moment(since)}`

/** Formats a task's id and outcome, such as `81 failed on attic: exit code 3`. The caller puts "task" in front. */
export function formatTaskEndClause(task: TaskView): string {
  const where = task.node === undefined ? '' : ` on ${task.node}`
  const how = formatTaskOutcome(task)
  const end = how === undefined || how === task.state ? '' : `: ${printableLines(how)}`
  return `${task.taskId} ${task.state}${where}${end}`
}

/** Lists the per-machine tasks of a group task, such as `82 on attic, 83 on desk`; `undefined` for other tasks. */
export const formatGroupMembers = ({ members = [] }: TaskView): string | undefined =>
  members.map(({ taskId, node }) => `${taskId} on ${node}`).join(', ') || undefined

/** @throws CodedError `task.is_group` if the task is a group. The error lists the tasks in the group. */
export function throwIfGroupTask(task: TaskView): void {
  const members = formatGroupMembers(task)
  if (members !== undefined) throw new CodedError('task.is_group', { taskId: task.taskId, members })
}

/** Suggests a fix if the task failed for a common reason, such as a missing program; otherwise `undefined`. @param typed the words of `populi run`. */
export function findTaskFailureHint(task: TaskView, typed?: readonly string[]): string | undefined {
  const { taskId, reason, argv } = task
  if (reason === 'no_eligible_node' || reason === 'too_few_machines')
    return `\`populi explain ${taskId}\` shows what must change`
  if (
    reason === 'out_of_memory' ||
    reason === 'engine_missing' ||
    reason === 'mount_missing' ||
    isLimitBlocker(reason)
  )
    return REASONS[reason].hint
  if (reason === 'machine_slept' && task.state === 'failed')
    return `the command may have finished meanwhile; check \`populi task ${taskId}\` before you repeat it`
  if (reason !== 'cannot_start') return undefined
  if (!mayNeedShell(argv)) return hintForMissing(task, argv[0] ?? '')
  const options = [...(task.node ? ['--on', task.node] : []), ...(task.folder ? ['--files'] : [])]
  const start = typed?.slice(0, -argv.length).filter((word) => word !== '--') ?? ['run', ...options]
  return `this command needs a shell: \`populi ${quoteForShell(start)} -- ${wrapInShell(argv)}\``
}

function hintForMissing({ errorCode, node }: TaskView, program: string): string | undefined {
  if (errorCode !== 'exec.not_found' || node === undefined) return undefined
  return program.includes('/')
    ? `\`--files\` uploads the current folder; \`--cwd\` names a folder on ${node}`
    : `\`[commands.env]\` in populi.toml on ${node} sets \`PATH\` for all commands; programs are not uploaded`
}

/** The worker's advice on the command's GPUs or Python environment; `undefined` if there is none, or only a newer version knows its code. */
export function formatTaskAdvice(task: TaskView): string | undefined {
  const { advice = '', adviceDetail, taskId, array, suggestedVramMib: mib } = task
  const detail =
    advice === 'gpu_out_of_memory' && mib !== undefined
      ? `\`populi retry ${array ? '--failed ' : ''}${taskId} --min-vram ${mib / 1024}GiB\` repeats it with more`
      : adviceDetail && printable(adviceDetail)
  return formatAdvice(advice, detail, taskId)
}

/** Lists the processes that the command left running, such as `python3 train.py (pid 4242)`; `undefined` if there are none. */
export function formatLeftoverProcesses({ left = [] }: TaskView): string | undefined {
  if (left.length === 0) return undefined
  const named = left.slice(0, NAMED_MAX).map(({ pid, command }) => `${command} (pid ${pid})`)
  const more = left.length > NAMED_MAX ? ' and others' : ''
  return `${named.join(', ')}${more}`
}

/** The notices about an ended task. */
export function listTaskNotices(task: TaskView): Notice[] {
  const { node = 'NODE' } = task
  return [
    ...listFileNotices(task),
    ...notice('task.output_lost', {
      bytes: task.lostOutputBytes,
      subject: task.array ? 'its members' : 'the command',
      task: task.taskId,
    }),
    ...notice('task.advice', { advice: formatTaskAdvice(task) }),
    ...notice('task.left_running', { processes: formatLeftoverProcesses(task), node }),
  ]
}

/** The task's outcome and downloaded results as a complete sentence. @param now the local time, to show the age of the download. */
export function formatTaskEndSentence(task: TaskView, now?: number, replaced?: readonly string[]): string {
  const files = [formatDownloadSummary(task, now), formatReplacedResults(task.taskId, replaced)]
  const end = [formatTaskEndClause(task), ...files].filter(Boolean).join('; ')
  // Omit the final period if the outcome is a multi-line list of reasons.
  return `Task ${end}${end.includes('\n') ? '' : '.'}\n`
}

export type EarlierAttemptView = NonNullable<TaskDetailView['earlierAttempts']>[number]

/** Describes how an earlier attempt of the task ended, and how to fetch its output and files. */
export function describeEarlierAttempt(
  { taskId, folder }: TaskView,
  { attempt, node, end, files, home }: EarlierAttemptView,
): string {
  const gets = `\`populi files ${taskId} --attempt ${attempt} --get\` fetches`
  if (end === undefined)
    return `${node} has not reported its end; ${folder === undefined || home !== undefined ? 'its output can be fetched when it has' : `${gets} its files when that machine is back`}`
  const parts = [`${node}: ${end}`, `\`populi logs ${taskId} --attempt ${attempt}\` prints its output`]
  if (home === undefined && files !== undefined && files.files > 0)
    parts.push(`${gets} ${formatFileCountAndSize(files)}`)
  return parts.join('; ')
}

/** The reasons of an ordinary placement, which tell the user nothing. */
export const USUAL_REASONS: ReadonlySet<string> = new Set<Reason>([
  'requested_node',
  'populi_remote_lease_hold',
  'local_queue_default',
])

/** Formats a reason as `sentence (code)`. An unknown code from a newer version is returned as is. */
export const formatReasonWithCode = (reason: string): string =>
  Object.hasOwn(REASONS, reason) ? `${formatReasonSentence(reason)} (${reason})` : reason

/** The sentence of a reason without its code, or the code itself if the reason is unknown. */
export const formatReasonSentence = (code: string): string =>
  Object.hasOwn(REASONS, code) ? REASONS[code as keyof typeof REASONS].sentence : code

/** Time since the task was created, such as `+0.4 s`. */
export function formatTimeSinceCreation(task: TaskView, atUnixMs: number): string {
  const ms = Math.max(0, atUnixMs - task.createdUnixMs)
  return ms < 60_000 ? `+${(ms / 1000).toFixed(1)} s` : `+${duration(ms)}`
}

/** Says which machine keeps a task that was handed over, and whether this one may sleep. */
export function formatKeeperNote({ taskId, submitter, needsThisNode }: TaskView): string | undefined {
  if (submitter === undefined) return undefined
  if (needsThisNode === undefined) return `${submitter} keeps this task; this machine may sleep`
  return `this machine has to stay on until ${submitter} has the task; \`populi task ${taskId}\` shows that`
}
