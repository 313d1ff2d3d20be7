import type { Command } from 'commander'
import { addCommand, type Cli } from '../command.ts'
import type { EnrolledNode } from '../deps.ts'
import { formatRoleWithExpiry } from '../render/role.ts'
import { renderFields } from '../render/table.ts'
import { formatPopuliCommand } from '../setup/introduction.ts'

export function addInitCommand(cli: Cli, program: Command): void {
  addCommand<{ nodeId?: string }>(cli, program, 'init', {
    group: 'setup',
    summary: 'found a new mesh with this machine as its first node',
    examples: ['populi init', 'populi init --node-id desk'],
    run: async ({ nodeId }) => {
      const made = await cli.deps.init({ dataDir: cli.dataDir, nodeId })
      await cli.answer(made, () => renderEnrolledNode(cli, made))
      if (!cli.json) await cli.say(`Start the node with ${formatPopuliCommand(cli, 'up')}.\n`)
    },
  }).option('--node-id <name>', 'name of this machine in the mesh (default: its host name)')
}

/** The output of `init` and `join`. */
export function renderEnrolledNode(cli: Cli, node: EnrolledNode): string {
  return renderFields(
    [
      ['node', node.nodeId, 'bold'],
      ['role', formatRoleWithExpiry(node)],
      ['peer', cli.showsInternals(false) ? node.peerId : undefined],
      ['scope', node.scopeId],
      ['data', node.dataDir],
    ],
    cli.display,
  )
}
