import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { addCopyOptions, type FolderOptions, folderOf } from '../folder-options.ts'
import { refuseOlderNode } from '../older-node.ts'
import { withProject } from '../project/project-options.ts'
import { runOnTerminal } from '../terminal-session.ts'

/** The node gives every command the shell of its account. */
const LOGIN_SHELL = ['sh', '-c', 'exec "$SHELL" -l'] as const

export function addShell(cli: Cli, program: Command): void {
  const command: Command = addCommand<FolderOptions>(cli, program, 'shell', {
    group: 'run',
    summary: 'open a shell on another machine',
    guessedAs: { ssh: (args) => (args[0]?.startsWith('-') ? [] : args.length > 1 ? undefined : args) },
    description:
      'The shell has all that the account of that node may do. It stays when the connection breaks or this machine sleeps, and ends with this command. Enter, ~ and . end it when it does not answer, and Enter, ~ and d leave it open for `populi attach`. That machine must lend itself (`populi lend on`).',
    examples: ['populi shell attic', 'populi shell attic --files'],
    run: async (options, [node]) => {
      const isAlong = (options.files ?? options.with ?? options.keep) !== undefined
      const { folder } = isAlong ? folderOf(cli.io, await withProject(cli, command, options)) : {}
      await refuseOlderNode(cli, { '--files': folder })
      await refuseOlderNode(cli, { '--keep': folder?.keep }, '0.3')
      const request = { argv: LOGIN_SHELL, env: {}, on: node, ...(folder && { folder }) }
      cli.exitCode = await runOnTerminal(cli, request)
    },
  }).argument('[node]', 'the machine; without it, the mesh chooses one')
  addCopyOptions(command)
}
