import type { Command } from 'commander'
import { LOGIN_SHELL_SCRIPT, resourcesSchema } from '../../base/index.ts'
import type { RunRequest } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'
import { applyProjectOptions } from '../project/project-options.ts'
import { printable } from '../render/text.ts'
import { addTaskFlags, buildTypedRequest, type TaskFlags } from '../task-request.ts'
import { runWithRemoteTerminal } from '../terminal-session.ts'

/** Starts the login shell of the worker's account. The worker sets `$SHELL` for every command. */
const LOGIN_SHELL = ['sh', '-c', 'exec "$SHELL" -l'] as const

/** A container image does not define a login shell, so try bash and then sh. */
const IMAGE_SHELL = ['sh', '-c', 'exec "$(command -v bash || echo sh)" -l'] as const

export function addShellCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<TaskFlags>(cli, program, 'shell', {
    group: 'run',
    summary: 'open a shell on another machine',
    description:
      'The shell has all that the account of that node may do. It stays when the connection breaks or this machine sleeps, and ends with this command, unless its window is closed while something runs in it. Enter, ~ and . end it when it does not answer, and Enter, ~ and d leave it open for `populi attach`. That machine must lend itself (`populi lend on`).',
    examples: ['populi shell attic', 'populi shell attic --files --gpus 1'],
    usualOptions: [
      '--gpus',
      '--cores',
      '--memory',
      '--files',
      '--with',
      '--keep',
      '--image',
      '--env',
      '--env-file',
      '--secret',
    ],
    run: async (options, [node]) => {
      const hasFolder = (options.files ?? options.with ?? options.keep ?? options.checkpoint) !== undefined
      const all = hasFolder ? await applyProjectOptions(cli, command, 'shell', options) : options
      const argv = all.image === undefined ? LOGIN_SHELL : IMAGE_SHELL
      const whole = await buildTypedRequest(cli, { ...all, on: node ?? all.on }, argv)
      const request = whole.environment ? { ...whole, argv: ['sh', '-c', LOGIN_SHELL_SCRIPT] } : whole
      if (!cli.json) await printHints(cli, request)
      cli.exitCode = await runWithRemoteTerminal(cli, request)
    },
  }).argument('[node]', 'the machine; without it, the mesh chooses one')
  addTaskFlags(cli, command, 'shell')
}

/** Tells the user if the shell has to wait for its machine or GPU, and if the shell will see no GPU because none was requested. */
async function printHints(cli: Cli, { on, demand }: RunRequest): Promise<void> {
  const request = { argv: LOGIN_SHELL, env: {}, on, demand, cwd: undefined, timeoutMs: undefined }
  // Errors are ignored here, because starting the shell reports them.
  const plan = await cli.client.plan(request).catch(() => undefined)
  if (plan === undefined) return
  const isAsleep = plan.reason === 'worker_asleep' || plan.reason === 'worker_not_woken'
  if (isAsleep || (plan.surface === 'none' && plan.mayWait && !demand?.noWait)) {
    const { conditions = [] } = plan.nodes.find(({ reasons }) => reasons[0] === plan.reason) ?? {}
    const when = isAsleep ? 'when it is awake' : 'after that'
    await cli.say(
      `populi: ${printable(conditions[0] ?? plan.reason)}\npopuli: the shell opens ${when}; Enter, ~ and . end the wait\n`,
    )
  }
  if (resourcesSchema.parse(demand?.resources ?? {}).gpus !== undefined) return
  const machines = await cli.client.gpus().catch(() => [])
  if (machines.some(({ nodeId, gpus }) => nodeId === (plan.node ?? on) && gpus.length > 0))
    await cli.tell('this shell sees no GPU; `--gpus 1` reserves one')
}
