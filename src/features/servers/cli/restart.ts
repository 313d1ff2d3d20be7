import type { Command } from 'commander'
import { CodedError, formatFirstFew, fromWarnings, LIMITS } from '../../../base/index.ts'
import {
  addCommand,
  addTaskFlags,
  type Cli,
  collectRetrySecrets,
  exitCodeOfTask,
  type RetryFlags,
  readRetryChanges,
} from '../../../cli/index.ts'
import { formatTaskEndClause, listUploadNotices, printable } from '../../../cli/render/index.ts'
import { CORE_CALLS, type TaskView } from '../../../node/control/index.ts'
import { optionName } from '../../../node/task-options/index.ts'
import { ANYWHERE_CALLS, nameOfTask } from '../../anywhere/spec.ts'
import { readLastLines, readTaskFailure } from '../../overview/index.ts'
import { RUN_CALLS } from '../../runs/spec.ts'

const POLL_MS = 100
/** After this time the command says what the new task waits for, and returns. */
const START_MS_MAX = 60_000

/** The options that would make it another server, and those that no server can have. */
const FIXED =
  /^(on|name|keeper|restart|machines|retries|timeout|checkpoint|follow-edits|shared-folder|array|each|grid|max-args|everywhere|at-once|max-failures)$/

export function addRestart(cli: Cli, program: Command): void {
  const command: Command = addCommand<RetryFlags>(cli, program, 'restart', {
    group: 'tasks',
    summary: 'start a server again with the code as it is now',
    usualOptions: ['--env', '--env-file', '--image', '--gpus'],
    description:
      'For a task with `--restart always`. It stops once the new code is stored, and starts as a new task, whose id is printed. Its data, volumes included, stays on its machine. Options, and a new command after --, change it as with `retry`. The exit code is 1 if the server ends at once.',
    examples: ['populi restart web', 'populi restart web -- python3 app.py --debug'],
    run: async (options, [name = '', ...argv]) => {
      const old = await cli.client.task(await cli.task(name, 'restart'))
      const { taskId } = old
      if (!old.restartsAlways) throw new CodedError('task.no_server', { taskId })
      if (!old.server && old.endedUnixMs === undefined) throw new CodedError('task.old_server', { taskId })
      const typed = await readRetryChanges(cli, command, taskId, options, argv)
      const secrets = await collectRetrySecrets(cli, taskId, options, undefined, typed)
      const request = { onlyFailed: false, replaces: true, ...secrets }
      const made = await cli.client.retry(taskId, { ...request, changes: typed.changes })
      const { sent, inside, isCopy } = made.folder ?? {}
      if (sent) await cli.notices.print(listUploadNotices(sent, inside))
      const started = await pollUntil(cli, made, START_MS_MAX, hasStarted)
      const task = hasStarted(started)
        ? await pollUntil(cli, started, LIMITS.serverWatchedMs, hasExited)
        : started
      await cli.answer(task, () => `${task.taskId}\n`)
      if (task.endedUnixMs !== undefined) cli.exitCode = exitCodeOfTask(task)
      else if (hasExited(task)) cli.exitCode = 1
      if (cli.json) return
      for (const line of await listChanges(cli, old, task)) await cli.tell(line)
      await cli.notices.print(fromWarnings(task.folder ?? {}))
      // The worker says in the log which files it has kept or renamed.
      for (const line of (await readLastLines(cli.client, task.taskId)).stderr.filter(isNotice))
        await cli.say(`${printable(line)}\n`)
      if (isCopy)
        await cli.tell(`it has the code that ${made.typedOn} uploaded last; type this there for its edits`)
      if (task.endedUnixMs !== undefined) await cli.tell(`task ${formatTaskEndClause(task)}`)
      else if (hasExited(task)) await cli.say(`populi: ${await describeEarlyEnd(cli, task)}\n`)
      else if (!hasStarted(task))
        await cli.tell(
          `${printable(nameOfTask(task))} has not started yet; \`populi explain ${task.taskId}\` says why`,
        )
    },
  })
    .argument('<server>', 'name or id of the task')
    .argument('[command...]', 'another program and its arguments; put -- before them')
  addTaskFlags(
    { taskOptions: cli.taskOptions.filter((one) => !FIXED.test(optionName(one))) },
    command,
    'submit',
  )
}

const isNotice = (line: string): boolean => line.startsWith('populi: ')

const hasExited = ({ reason, restarts }: TaskView): boolean =>
  reason === 'restart_pause' || restarts !== undefined
const hasStarted = (task: TaskView): boolean => task.state === 'running' || hasExited(task)

async function pollUntil(
  cli: Cli,
  first: TaskView,
  timeoutMs: number,
  isDone: (task: TaskView) => boolean,
): Promise<TaskView> {
  const untilMs = cli.io.now() + timeoutMs
  for (let task = first; ; task = await cli.client.task(first.taskId)) {
    if (isDone(task) || task.endedUnixMs !== undefined || cli.io.now() > untilMs) return task
    await cli.io.pause(POLL_MS)
  }
}

/** The new task exists already, so a failed comparison must not fail the command. */
async function listChanges(cli: Cli, old: TaskView, task: TaskView): Promise<string[]> {
  const compared = { one: old.taskId, other: task.taskId }
  const difference = await cli
    .clientOf(RUN_CALLS)
    .compareRuns(compared)
    .catch(() => undefined)
  if (difference === undefined) return []
  const { options, files, moreFiles, unknown } = difference
  const paths = files.filter(({ because }) => because !== 'result').map(({ path }) => path)
  const lines = options
    // A task that has not started has none of these yet.
    .filter(({ name, other }) => other !== undefined || !/^(machine|GPU|data set .*)$/.test(name))
    .map(({ name, one = 'none', other = 'none' }) => `${name}: ${one} -> ${other}`)
  if (paths.length > 0)
    lines.push(`changed in the folder: ${formatFirstFew(paths, paths.length + moreFiles)}`)
  // Without a folder, the variables of a task are not compared.
  return lines.length === 0 && task.folder && unknown === undefined
    ? ['its code and options are unchanged']
    : lines
}

async function describeEarlyEnd(cli: Cli, task: TaskView): Promise<string> {
  const failure = await readTaskFailure(cli.clientOf({ ...CORE_CALLS, ...ANYWHERE_CALLS }), task).catch(
    () => undefined,
  )
  const title = `${nameOfTask(task)} has ended at once, and starts again after a pause; \`populi logs ${task.taskId}\` shows its output`
  return [title, ...(failure?.lines ?? []).filter((line) => !isNotice(line))].map(printable).join('\n  ')
}
