/** Formats a task and its output as tool results. */

import { LIMITS, quoteForShell, type TaskId } from '../../../base/index.ts'
import type { Cli } from '../../../cli/index.ts'
import {
  formatDownloadSummary,
  formatLeftoverProcesses,
  formatReasonSentence,
  listFileNotices,
} from '../../../cli/render/index.ts'
import type { LogEvent, TaskDetailView, TaskView } from '../../../node/control/index.ts'
import { shellHints } from '../core/hints.ts'
import { decodeOutputPage, truncateAgentList, truncateAgentText } from '../core/results.ts'
import { isAgentTask } from '../core/rights.ts'
import type { AgentCall } from './agent-call.ts'
import { formatForAgent } from './agent-call.ts'

export function buildTaskSummary(cli: Cli, task: TaskView): object {
  const { taskId, name, state, node, exitCode, signal, error } = task
  return {
    task: taskId,
    name,
    state,
    machine: node,
    exitCode,
    signal,
    error: error && formatForAgent(cli, error),
  }
}

export function formatTaskCommand({ argv }: TaskView): string {
  const [program, option, line = ''] = argv
  return truncateAgentText(
    argv.length === 3 && program === 'sh' && option === '-c' ? line : quoteForShell(argv),
  )
}

/** Includes a scheduling explanation if the task is waiting or found no machine. */
export async function buildTaskReport(
  call: AgentCall,
  task: TaskDetailView,
  explains = false,
): Promise<object> {
  const files = [formatDownloadSummary(task) ?? [], listFileNotices(task).map(({ text }) => text)].flat()
  const left = formatLeftoverProcesses(task)
  const isUnplaced = task.node === undefined && task.state !== 'cancelled'
  return {
    ...buildTaskSummary(call.cli, task),
    ended: task.endedUnixMs !== undefined,
    files: files.length === 0 ? undefined : formatForAgent(call.cli, files.join('; ')),
    downloaded: downloadedBy(task),
    warning:
      left &&
      truncateAgentText(
        `what the command had left running was ended; give it to \`submit\` without nohup and &: ${left}`,
      ),
    outputBytes: task.outputBytes,
    ...((explains || isUnplaced) && task.source === undefined && (await explanationOf(call, task))),
  }
}

/** Lists a task's downloaded files. The node records only the largest, so a `find` command is suggested for the rest. */
function downloadedBy({ folder, createdUnixMs }: TaskView): readonly string[] | undefined {
  if (folder?.home?.state !== 'home' || folder.home.files === 0) return undefined
  const { names, files } = folder.home
  const since = `${new Date(createdUnixMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
  const find = quoteForShell(['find', folder.path, '-type', 'f', '-newerct', since])
  return [
    ...truncateAgentList(names),
    ...(files > names.length
      ? [`${files - names.length} more, which \`${find}\` lists on your machine`]
      : []),
  ]
}

async function explanationOf({ cli }: AgentCall, { taskId, node }: TaskView): Promise<object> {
  const { now, ahead, nodes } = await cli.client.explain(taskId)
  const verdicts = nodes.map(({ node: machine, eligible, reasons, conditions }) => ({
    machine,
    fits: eligible,
    why: truncateAgentText([...reasons.map(formatReasonSentence), ...conditions].join('; ')),
  }))
  return {
    explanation: now && formatForAgent(cli, now),
    ahead,
    machines: node === undefined ? truncateAgentList(verdicts) : undefined,
  }
}

/** The state of a task, and the end of its output. */
export async function reportWithOutput(call: AgentCall, id: TaskId): Promise<object> {
  const task = await call.cli.client.task(id)
  const output =
    task.outputBytes === 0 ? undefined : await readOutputPage(call, task, -LIMITS.agentPageBytesMax)
  const ended = { command: formatTaskCommand(task), exitCode: task.exitCode, output: output?.text ?? '' }
  const hints = shellHints({ ...ended, hasFolder: task.folder !== undefined, root: call.rights.root })
  const hint = (isAgentTask(task.demand) && hints.join('; ')) || undefined
  return { ...(await buildTaskReport(call, task)), hint, output }
}

/** Thrown from the log callback to stop reading once the page is complete. */
const PAGE_ENDS = Symbol('the page ends')

/** Reads one page of output. A page stops at a gap, so its text is contiguous. @param asked a byte offset; a negative one counts from the end. */
export async function readOutputPage(
  call: AgentCall,
  task: TaskDetailView,
  asked: number,
): Promise<{ text: string; more: boolean; missingBytes: number | undefined }> {
  const { taskId, outputBytes, endedUnixMs } = task
  const from = asked < 0 ? Math.max(0, outputBytes + asked) : Math.min(asked, outputBytes)
  const bytes = new Uint8Array(LIMITS.agentPageBytesMax)
  let [length, missing, more] = [0, 0, false]
  const take = async (event: LogEvent): Promise<void> => {
    if (event.type === 'missing') {
      if (length > 0) throw PAGE_ENDS
      missing += event.bytes
      return
    }
    const part = event.chunk.subarray(0, bytes.length - length)
    bytes.set(part, length)
    length += part.length
    if (part.length < event.chunk.length) throw PAGE_ENDS
  }
  try {
    await call.cli.client.logs(taskId, { follow: false, tail: { from } }, take, call.signal)
  } catch (thrown) {
    if (thrown !== PAGE_ENDS) throw thrown
    more = true
  }
  // Treat a page that ends at a gap as final: a partial UTF-8 character there will never be completed.
  const isLast = more ? length < bytes.length : endedUnixMs !== undefined
  const page = decodeOutputPage(bytes.subarray(0, length), from + missing, isLast)
  return { ...page, more, missingBytes: missing === 0 ? undefined : missing }
}
