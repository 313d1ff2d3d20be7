import type { Command } from 'commander'
import { addCommand, type Cli, EXIT_FAILED } from '../../../cli/index.ts'
import { FLEET_CALLS, type Need } from '../spec.ts'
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
      const view = await cli.clientOf(FLEET_CALLS).depends({ node })
      await cli.answer(view, dependsText)
      if (view.needs.some(({ when }) => when === 'off')) cli.exitCode = EXIT_FAILED
    },
  ).argument('<node>', 'name of the node, from `populi nodes`')
}

export async function stopsWith(cli: Cli, node: string): Promise<readonly Need[]> {
  const [{ needs }, nodes] = await Promise.all([
    cli.clientOf(FLEET_CALLS).depends({ node }),
    cli.client.nodes(),
  ])
  // The only machine of a mesh has the only vote, and no other machine misses it.
  return needs.filter(({ when, kind }) => when === 'off' && (kind !== 'vote' || nodes.length > 1))
}
