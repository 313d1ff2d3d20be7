import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { addImageOption } from '../demand-options.ts'
import { addCopyOptions, type FolderOptions, folderOf } from '../folder-options.ts'
import { refuseOlderNode, secretOptionsOf } from '../older-node.ts'
import { withProject } from '../project/project-options.ts'
import { printable } from '../render/text.ts'
import { runOnTerminal } from '../terminal-session.ts'
import type { VariableOptions } from '../variable-options.ts'
import { addVariableOptions, withVariables } from '../variable-options.ts'

/** The node gives every command the shell of its account. */
const LOGIN_SHELL = ['sh', '-c', 'exec "$SHELL" -l'] as const

/** An image tells no shell. */
const IMAGE_SHELL = ['sh', '-c', 'exec "$(command -v bash || echo sh)" -l'] as const

export function addShell(cli: Cli, program: Command): void {
  const command: Command = addCommand<FolderOptions & VariableOptions & { readonly image?: string }>(
    cli,
    program,
    'shell',
    {
      group: 'run',
      summary: 'open a shell on another machine',
      guessedAs: { ssh: (args) => (args[0]?.startsWith('-') ? [] : args.length > 1 ? undefined : args) },
      description:
        'The shell has all that the account of that node may do. It stays when the connection breaks or this machine sleeps, and ends with this command. Enter, ~ and . end it when it does not answer, and Enter, ~ and d leave it open for `populi attach`. That machine must lend itself (`populi lend on`).',
      examples: ['populi shell attic', 'populi shell attic --files'],
      run: async (options, [node]) => {
        const isAlong = (options.files ?? options.with ?? options.keep) !== undefined
        const all = isAlong ? await withProject(cli, command, options) : options
        const { folder } = isAlong ? folderOf(cli.io, all) : {}
        await refuseOlderNode(cli, { '--files': folder })
        await refuseOlderNode(cli, { '--keep': folder?.keep, '--image': all.image }, '0.3')
        const request = await withVariables(cli.io, all, {
          argv: all.image === undefined ? LOGIN_SHELL : IMAGE_SHELL,
          ...(all.image !== undefined && { demand: { resources: { image: all.image } } }),
          on: node,
          ...(folder && { folder }),
        })
        await refuseOlderNode(cli, secretOptionsOf(request), '0.3')
        await tellIfAsleep(cli, node)
        cli.exitCode = await runOnTerminal(cli, request)
      },
    },
  ).argument('[node]', 'the machine; without it, the mesh chooses one')
  addVariableOptions(addImageOption(addCopyOptions(command)))
}

/** A shell prints nothing while it waits, and a machine may take minutes to wake. */
async function tellIfAsleep(cli: Cli, on: string | undefined): Promise<void> {
  const request = { argv: LOGIN_SHELL, env: {}, on, cwd: undefined, timeoutMs: undefined }
  // The shell itself reports what is wrong with the request.
  const plan = await cli.client.plan(request).catch(() => undefined)
  if (cli.json || (plan?.reason !== 'worker_asleep' && plan?.reason !== 'worker_not_woken')) return
  const { conditions = [] } = plan.nodes.find(({ reasons }) => reasons[0] === plan.reason) ?? {}
  const note = printable(conditions[0] ?? '')
  await cli.say(`populi: ${note}\npopuli: the shell opens when it is awake; Enter, ~ and . end the wait\n`)
}
