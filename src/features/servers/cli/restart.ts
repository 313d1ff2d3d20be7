import type { Command } from 'commander'
import { CodedError, fromWarnings } from '../../../base/index.ts'
import {
  addCommand,
  addRetryVariableOptions,
  type Cli,
  collectRetrySecrets,
  type EnvAndSecretOptions,
  exitCodeOfTask,
} from '../../../cli/index.ts'
import { formatTaskEndClause, listUploadNotices, printable } from '../../../cli/render/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { nameOfTask } from '../../anywhere/spec.ts'

const POLL_MS = 100
/** After this time the command says what the new task waits for, and returns. */
const START_MS_MAX = 60_000

export function addRestart(cli: Cli, program: Command): void {
  const command = addCommand<EnvAndSecretOptions>(cli, program, 'restart', {
    group: 'tasks',
    summary: 'start a server again with the code as it is now',
    description:
      'For a task with `--restart always`. It stops once the new code is stored, and starts as a new task, whose id is printed. Its data, volumes included, stays on its machine.',
    examples: ['populi restart web'],
    run: async (options, [name = '']) => {
      const old = await cli.client.task(await cli.task(name))
      const { taskId } = old
      if (!old.restartsAlways) throw new CodedError('task.no_server', { taskId })
      if (!old.server && old.endedUnixMs === undefined) throw new CodedError('task.old_server', { taskId })
      const secrets = await collectRetrySecrets(cli, taskId, options)
      const made = await cli.client.retry(taskId, { onlyFailed: false, replaces: true, ...secrets })
      const { sent, inside, isCopy } = made.folder ?? {}
      if (sent) await cli.notices.print(listUploadNotices(sent, inside))
      const task = await untilStarted(cli, made)
      await cli.answer(task, () => `${task.taskId}\n`)
      if (task.endedUnixMs !== undefined) cli.exitCode = exitCodeOfTask(task)
      if (cli.json) return
      await cli.notices.print(fromWarnings(task.folder ?? {}))
      if (isCopy)
        await cli.tell(`it has the code that ${made.typedOn} uploaded last; type this there for its edits`)
      if (task.endedUnixMs !== undefined) await cli.tell(`task ${formatTaskEndClause(task)}`)
      else if (!hasStarted(task))
        await cli.tell(
          `${printable(nameOfTask(task))} has not started yet; \`populi explain ${task.taskId}\` says why`,
        )
    },
  }).argument('<server>', 'name or id of the task')
  addRetryVariableOptions(command)
}

const hasStarted = ({ state, reason, restarts }: TaskView): boolean =>
  state === 'running' || reason === 'restart_pause' || restarts !== undefined

async function untilStarted(cli: Cli, made: TaskView): Promise<TaskView> {
  const untilMs = cli.io.now() + START_MS_MAX
  for (let task = made; ; task = await cli.client.task(made.taskId)) {
    if (hasStarted(task) || task.endedUnixMs !== undefined || cli.io.now() > untilMs) return task
    await cli.io.pause(POLL_MS)
  }
}
