import type { Command } from 'commander'
import { addCommand, type Cli, EXIT_FAILED } from '../../../cli/index.ts'
import { capitalizeFirst, joinWithAnd, printable } from '../../../cli/render/index.ts'
import { type DependsView, FLEET_CALLS, type NodeDependent } from '../spec.ts'

export function addDepends(cli: Cli, program: Command): void {
  addCommand(cli, program, 'depends', {
    group: 'inspect',
    summary: 'list what would stop or be lost without a node',
    description:
      'Looks at votes, schedules, tasks, results, invites, HTTP clients, models and rules. The exit code is 1 if something needs the node to be on.',
    examples: ['populi depends laptop', 'populi depends attic && ssh attic poweroff'],
    run: async (_, [node = '']) => {
      const view = await cli.clientOf(FLEET_CALLS).depends({ node })
      await cli.answer(view, dependsText)
      if (view.needs.some(({ when }) => when === 'off')) cli.exitCode = EXIT_FAILED
    },
  }).argument('<node>', 'name of the node, from `populi nodes`')
}

export async function listShutdownBlockers(cli: Cli, node: string): Promise<readonly NodeDependent[]> {
  const [{ needs }, nodes] = await Promise.all([
    cli.clientOf(FLEET_CALLS).depends({ node }),
    cli.client.nodes(),
  ])
  // Being a voter does not block a shutdown in a single-machine mesh, because no other machine needs the vote.
  return needs.filter(({ when, kind }) => when === 'off' && (kind !== 'vote' || nodes.length > 1))
}

function dependsText({ node, needs, more, unasked }: DependsView): string {
  const linesOf = (when: NodeDependent['when']): readonly string[] =>
    needs
      .filter((need) => need.when === when)
      .flatMap(({ message, hint }) => [`  - ${capitalizeFirst(message)}.`, `    ${capitalizeFirst(hint)}.`])
  const [off, removed] = [linesOf('off'), linesOf('removed')]
  const lines = [
    off.length > 0 ? `If ${node} is off:` : `Nothing needs ${node} to be on.`,
    ...off,
    ...(removed.length > 0 ? [`If ${node} never comes back:`, ...removed] : []),
    ...(more > 0 ? [`The list leaves out ${more} more.`] : []),
    ...(unasked.length > 0
      ? [`${joinWithAnd(unasked)} could not be asked, so tasks and results may be missing here.`]
      : []),
  ]
  return lines.map((line) => `${printable(line)}\n`).join('')
}
