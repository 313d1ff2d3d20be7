/** After an update, the command line is newer than the node until that is restarted. */
import { CodedError, hasLimits } from '../base/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'

/** A node of version 0.1 would run the command without its limits, or on one machine. @throws CodedError `control.older_node` */
export async function refuseOlderNode(cli: Cli, { demand, machines }: RunRequest): Promise<void> {
  if (!hasLimits(demand?.resources) && machines === undefined) return
  // Only that version reports no role.
  const { role, version } = await cli.client.status()
  const options = machines === undefined ? '--max-memory and --max-cores' : '--machines'
  if (role === undefined) throw new CodedError('control.older_node', { version, options })
}
