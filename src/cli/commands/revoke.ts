import type { Command } from 'commander'
import { invalidInput, type LeaseId } from '../../base/index.ts'
import { CORE_CALLS } from '../../node/control/index.ts'
import { addCommand, type Cli } from '../command.ts'

export function addRevokeCommand(cli: Cli, program: Command): void {
  addCommand<{ force?: boolean }>(cli, program, 'revoke', {
    group: 'machines',
    summary: 'revoke a lease',
    values: {
      id: async (clientOf) => (await clientOf(CORE_CALLS).leases()).map(({ leaseId }) => String(leaseId)),
    },
    description:
      'The holder is told to end its work, and the lease cannot be renewed. The task can be leased again as soon as the holder has stopped, or when the lease expires.',
    examples: ['populi revoke 4711'],
    run: ({ force = false }, [id = '']) => revokeLease(cli, id, force),
  })
    .argument('<id>', 'id of the lease, from `populi leases`')
    .option(
      '--force',
      'release the lease at once, although its holder may still be working; two nodes may then run the same task',
    )
}

export async function revokeLease(cli: Cli, id: string, force: boolean): Promise<void> {
  const leaseId = leaseIdOf(id)
  await cli.client.revoke({ leaseId, force })
  const how = force
    ? ' and released at once, although its holder may still be working'
    : '; its holder is ending the work'
  await cli.answer({ leaseId, force }, () => `Lease ${leaseId} was revoked${how}.\n`)
}

function leaseIdOf(text: string): LeaseId {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text) as LeaseId
  throw invalidInput('lease id', text, 'a lease id that `populi leases` lists')
}
