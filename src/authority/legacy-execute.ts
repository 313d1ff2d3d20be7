import { unreachable } from '../base/index.ts'
import type { AuthorityAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import { grantLegacyLease, releaseLegacyLease, renewLegacyLease } from './exec-lease-commands.ts'
import type { LEGACY_COMMANDS } from './legacy-commands.ts'
import {
  applyLegacyHeartbeat,
  degradeLegacyNode,
  joinLegacyNode,
  leaveLegacyNode,
} from './legacy-node-commands.ts'
import { acknowledgeMessage, claimMessage, deliverMessage, renewMessageClaim } from './mail-commands.ts'
import { consumeSingleUseKey } from './once-command.ts'

type LegacyCommand = CommandOf<(typeof LEGACY_COMMANDS)[number]['_output']['type']>

/** Executes the commands that the façade requests on behalf of legacy clients. */
export function applyLegacyCommand(context: ApplyContext, command: LegacyCommand): AuthorityAnswer {
  switch (command.type) {
    case 'legacy.join':
      return joinLegacyNode(context, command)
    case 'legacy.beat':
      return applyLegacyHeartbeat(context, command)
    case 'legacy.leave':
      return leaveLegacyNode(context, command)
    case 'legacy.degrade':
      return degradeLegacyNode(context, command)
    case 'mail.deliver':
      return deliverMessage(context, command)
    case 'mail.claim':
      return claimMessage(context, command)
    case 'mail.renew':
      return renewMessageClaim(context, command)
    case 'mail.acknowledge':
      return acknowledgeMessage(context, command)
    case 'exec.grant':
      return grantLegacyLease(context, command)
    case 'exec.renew':
      return renewLegacyLease(context, command)
    case 'exec.release':
      return releaseLegacyLease(context, command)
    case 'once.use':
      return consumeSingleUseKey(context, command)
    default:
      return unreachable(command)
  }
}
