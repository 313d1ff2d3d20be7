import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import { runOnTerminal } from '../terminal-session.ts'

/** The node gives every command the shell of its account. */
const LOGIN_SHELL = ['sh', '-c', 'exec "$SHELL" -l'] as const

export function addShell(cli: Cli, program: Command): void {
  addCommand(
    cli,
    program,
    'shell',
    {
      summary: 'open a shell on another machine',
      description:
        'The shell has all that the account of that node may do. It stays when the connection breaks or this machine sleeps, and ends with this command. Enter, ~ and . end it when it does not answer, and Enter, ~ and d leave it open for `populi attach`. That machine must lend itself (`populi lend on`).',
      examples: ['populi shell attic'],
    },
    async (_, [node]) => {
      cli.exitCode = await runOnTerminal(cli, { argv: LOGIN_SHELL, env: {}, on: node })
    },
  ).argument('[node]', 'the machine; without it, the mesh chooses one')
}
