/** Applies the network flags of `populi up` (`--on`, `--peer-address`) on a machine that is already set up. */
import type { ConfigFlags } from '../../node/config/index.ts'
import type { PeerAccessView } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { joinWithAnd, printable } from '../render/text.ts'
import { isInteractiveSession } from './installed-service.ts'
import { formatPopuliCommand } from './introduction.ts'
import { findMembership } from './membership.ts'

export const NETWORK_FLAGS: ReadonlySet<string> = new Set(['peerOn', 'memberAddresses'])

/**
 * In an interactive session, saves `--on` and `--peer-address` to `populi.toml` before a start without the service. In a script they only
 * override the saved lists for one run.
 * @returns the flags still to pass to the node.
 */
export async function persistNetworkFlags(
  cli: Cli,
  flags: ConfigFlags,
  isDetached: boolean,
): Promise<ConfigFlags> {
  const { peerOn, memberAddresses, ...others } = flags
  const isAddressGiven = (others.peerHost ?? others.facadeHost) !== undefined
  if ((peerOn ?? memberAddresses) === undefined || isAddressGiven) return flags
  if ((await findMembership(cli)) === undefined || (await cli.deps.isInUse(cli.dataDir))) return flags
  if (isInteractiveSession(cli)) {
    await cli.deps.keepSettings(cli.dataDir, {
      ...(peerOn !== undefined && { peerOn }),
      ...(memberAddresses !== undefined && { memberAddresses }),
    })
    return others
  }
  if (peerOn !== undefined && !cli.json && isDetached)
    await cli.say(
      `--on replaces the allowed networks for this run only. To add one for good, start the node without it, and then run ${formatPopuliCommand(cli, 'up', '--on', String(peerOn))}.\n`,
    )
  return flags
}

/**
 * Applies `--on` and `--peer-address` to the running node.
 * @returns false if no node is running or other flags were given too.
 * @throws CodedError `input.invalid`, `config.*`
 */
export async function applyPeerAccessToNode(cli: Cli, flags: ConfigFlags): Promise<boolean> {
  const { peerOn, memberAddresses, ...others } = flags
  if ((peerOn ?? memberAddresses) === undefined || Object.keys(others).length > 0) return false
  const status = await cli.client.status().catch(() => undefined)
  if (status === undefined) return false
  const request = { on: String(peerOn ?? ''), addresses: String(memberAddresses ?? '') }
  const allowed = await cli.client.allow(request)
  // If a script changed nothing, fall through to a normal start: the script expects the "already running" error.
  if (!allowed.isChanged && !cli.io.stdout.isTerminal) return false
  await cli.answer({ event: 'allowed', ...allowed }, () => textOf(status.nodeId, request.on !== '', allowed))
  return true
}

function textOf(node: string, hasInterfaces: boolean, { on, addresses, isKept }: PeerAccessView): string {
  const where = on.length === 0 ? 'all its interfaces' : joinWithAnd(on)
  return [
    ...(hasInterfaces ? [`Your other machines may reach ${node} on ${where}.`] : []),
    ...addresses.map((entry) => `${node} dials ${entry.replace('=', ' at ')}.`),
    ...(isKept
      ? []
      : [
          'The node was started with flags or variables that overrule populi.toml, so change those before its next start.',
        ]),
  ]
    .map((line) => `${printable(line)}\n`)
    .join('')
}
