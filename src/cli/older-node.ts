/** After an update, the command line is newer than the node until that is restarted. */
import { CodedError, hasLimits } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

/** A node of version 0.1 would run the command without its limits. @throws CodedError `control.older_node` */
export async function refuseOlderNode(cli: Cli, { demand }: RunRequest): Promise<void> {
  if (!hasLimits(demand?.resources)) return
  // Only that version reports no role.
  const { role, version } = await cli.client.status()
  if (role === undefined)
    throw new CodedError('control.older_node', { version, options: '--max-memory and --max-cores' })
}
