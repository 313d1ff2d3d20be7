import { BlockList, isIPv6 } from 'node:net'
import type { AddressTrialView } from '../spec.ts'
import type { Facts, Pair } from './facts.ts'
import { type Finding, finding } from './finding.ts'

/**
 * A VPN carries what belongs on the local network of both machines. The network of another household can have the same
 * numbers, and then the long way is right. So the other side must have found this machine on its own local network.
 */
export function capturedRoute(
  facts: Facts,
  { self, member }: Pair,
): { readonly about: string; readonly finding: Finding } | undefined {
  const there = member.there
  const back = member.back?.trials ?? []
  const here = capturedAmong(there, back)
  const far = capturedAmong(back, there)
  const trial = here ?? far
  if (trial?.detour === undefined) return undefined
  const [node, other] = here === undefined ? [member.node, self] : [self, member.node]
  const { through, insteadOf } = trial.detour
  const routers = here === undefined ? [] : (facts.examined.machine.tailscale?.routers ?? [])
  const name = routers.find(({ network }) => contains(network, trial.host))?.name
  const router = name === undefined ? '' : ` and the router ${name}`
  const command = /^tailscale/.test(through)
    ? '`sudo tailscale set --accept-routes=false`'
    : `\`ip route get ${trial.host}\`, and remove this route from the settings of ${through}`
  const details = { node, other, address: trial.host, through, insteadOf, router, command }
  return { about: member.node, finding: finding(node, 'path.captured', details) }
}

const capturedAmong = (
  trials: readonly AddressTrialView[],
  opposite: readonly AddressTrialView[],
): AddressTrialView | undefined =>
  trials.find(({ detour }) => opposite.some(({ isNear, host }) => isNear && host === detour?.ownHost))

/** @param network such as `192.168.1.0/24`. */
function contains(network: string, host: string): boolean {
  const [first = '', bits] = network.split('/')
  if (isIPv6(first) !== isIPv6(host)) return false
  const family = isIPv6(host) ? 'ipv6' : 'ipv4'
  const list = new BlockList()
  list.addSubnet(first, Number(bits), family)
  return list.check(host, family)
}
