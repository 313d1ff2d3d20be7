import type { Command } from 'commander'
import { addCommand, type Cli } from '../../../cli/command.ts'
import { EXIT_FAILED } from '../../../cli/exit-code.ts'
import { dependsText } from './render-depends.ts'

export function addDepends(cli: Cli, program: Command): void {
  addCommand(
    cli,
    program,
    'depends',
    {
      group: 'inspect',
      summary: 'list what would stop or be lost without a node',
      description:
        'Looks at votes, schedules, tasks, results, invites, HTTP clients, models and rules. The exit code is 1 if something needs the node to be on.',
      examples: ['populi depends laptop', 'populi depends attic && ssh attic poweroff'],
    },
    async (_, [node = '']) => {
      const view = await cli.client.depends({ node })
      await cli.answer(view, dependsText)
      if (view.needs.some(({ when }) => when === 'off')) cli.exitCode = EXIT_FAILED
    },
  ).argument('<node>', 'name of the node, from `populi nodes`')
}
