import type { Command } from 'commander'
import { CodedError, type TaskId } from '../../base/index.ts'
import type { RunRequest } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { throwIfGroupTask } from '../render/task.ts'
import { addTaskFlags } from '../task-request.ts'
import { runWithRemoteTerminal } from '../terminal-session.ts'
import type { EnvAndSecretOptions } from '../variable-options.ts'
import { resolveTaskVariables } from '../variable-options.ts'
import { RunSession } from './run-session.ts'

interface ExecOptions extends EnvAndSecretOptions {
  readonly tty?: boolean
}

export function addExecCommand(cli: Cli, program: Command): void {
  const command = addCommand<ExecOptions>(cli, program, 'exec', {
    group: 'tasks',
    summary: 'run a command inside a running task, to look at it',
    description:
      'The command runs on the machine of the task, in its folder, with its variables and its GPUs, and ends with the task at the latest.',
    examples: ['populi exec 4711 -- nvidia-smi', 'populi exec -t 4711 -- bash'],
    run: async ({ tty, ...options }, [id = '', ...words]) => {
      const variables = await resolveTaskVariables(cli.io, options)
      // Commander keeps `--` in the arguments when a positional argument precedes it.
      const argv = words[0] === '--' ? words.slice(1) : words
      const request = { argv, ...variables, ...(await locateRunningTask(cli, await cli.task(id, 'read'))) }
      if (tty === true) {
        cli.exitCode = await runWithRemoteTerminal(cli, request)
        return
      }
      const session = new RunSession(cli, { quiet: true, input: await cli.io.passedInput(false) })
      cli.exitCode = await session.run({ ...request, cwd: undefined, timeoutMs: undefined })
    },
  })
    .argument('<id>', 'id or name of the task, or `last`')
    .argument('<command...>', 'program and its arguments; put -- before them')
    .option('-t, --tty', 'give the command a terminal')
    .passThroughOptions()
  addTaskFlags(cli, command, 'exec')
}

/** Where a command must go to run inside a task. @throws CodedError `task.not_running`, `task.is_array` */
export async function locateRunningTask(cli: Cli, id: TaskId): Promise<Pick<RunRequest, 'on' | 'inside'>> {
  const task = await cli.client.task(id)
  if (task.array && task.waits)
    throw new CodedError('task.is_array', { taskId: task.taskId, progress: task.waits })
  if (task.state !== 'running')
    throw new CodedError('task.not_running', { taskId: task.taskId, state: task.state })
  throwIfGroupTask(task)
  return { on: task.node, inside: task.execution }
}
