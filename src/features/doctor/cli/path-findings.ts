/** Finds network problems between this machine and the others, from the probes of both ends. */

import { BlockList, isIPv6 } from 'node:net'
import { listed } from '../../../cli/render/index.ts'
import type { AddressTrialView, CallBackView, FirewallView } from '../spec.ts'
import { type Facts, type Finding, finding, type Pair } from './finding.ts'

export function pathFindings(facts: Facts): readonly Finding[] {
  const pairs = facts.examined.members.flatMap((member): readonly Pair[] => {
    const view = facts.nodes.find(({ nodeId }) => nodeId === member.node)
    return view === undefined ? [] : [{ self: facts.status.nodeId, member, view }]
  })
  const captured = pairs.map((pair) => capturedRoute(facts, pair))
  return [
    ...captured.filter((one) => one !== undefined),
    ...longMessagesLost(pairs),
    ...connections(
      facts,
      pairs.filter((pair, at) => isRunning(pair) && captured[at] === undefined),
    ),
    ...pairs.flatMap((pair) => (isRunning(pair) ? [] : absence(facts, pair))),
    ...pairs.flatMap((pair) => relay(facts, pair)),
  ]
}

/** A node that has lost all others suspects them for minutes (ADR 0010), so a suspected member needs some sign of life. */
export const isRunning = (pair: Pick<Pair, 'view' | 'member'>): boolean =>
  pair.view.status === 'alive' || (pair.view.status === 'suspect' && !isCutOff(pair))

const trialsOf = ({ member }: Pair): readonly AddressTrialView[] => [
  ...member.there,
  ...(member.back?.trials ?? []),
]

/** One cause for each interface, because all machines behind it suffer from the same one. */
function longMessagesLost(pairs: readonly Pair[]): readonly Finding[] {
  const lossy = pairs.filter((pair) => trialsOf(pair).some(isLossy))
  const names = new Set(lossy.map((pair) => interfaceOf(pair)?.name ?? ''))
  return [...names].flatMap((name) => {
    const behind = lossy.filter((pair) => (interfaceOf(pair)?.name ?? '') === name)
    const [first] = behind
    const via = first && interfaceOf(first)
    if (first === undefined || via === undefined) return []
    const others = behind.map(({ member }) => member.node)
    const { name: device, mtu = 1500 } = via
    const smaller = mtu > SAFE_MTU ? SAFE_MTU : mtu - MTU_STEP
    const keep = /^wg/.test(device)
      ? `, and write \`MTU = ${smaller}\` below [Interface] in /etc/wireguard/${device}.conf to keep it`
      : ', and set the same MTU in the settings of that network to keep it'
    const machines = listed([first.self, ...others])
    const mesh = { node: first.self, others: listed(others), machines }
    const details = { ...mesh, interface: device, mtu, smaller, keep }
    return [finding(first.self, 'path.long_lost', details)]
  })
}

/** Every path that carries IPv6 carries this much, and almost every other one. */
const SAFE_MTU = 1280
const MTU_STEP = 100

const isLossy = ({ outcome }: AddressTrialView): boolean => outcome === 'long_lost'

/** The interface of this machine, or that of the other one if only its long messages get lost. */
const interfaceOf = (pair: Pair): AddressTrialView['via'] =>
  (pair.member.there.find(isLossy) ?? trialsOf(pair).find(isLossy))?.via

const FAILED: ReadonlySet<AddressTrialView['outcome']> = new Set(['silent', 'refused', 'no_route'])
const blockedAmong = (trials: readonly AddressTrialView[]): readonly AddressTrialView[] =>
  trials.filter(({ isNear, outcome }) => isNear && FAILED.has(outcome))

/** Two machines in one network should reach each other there in both directions. */
function connections(facts: Facts, pairs: readonly Pair[]): readonly Finding[] {
  const blockedPairs = pairs.flatMap((pair): readonly BlockedPair[] => {
    const [there] = blockedAmong(pair.member.there)
    const [back] = blockedAmong(pair.member.back?.trials ?? [])
    return there === undefined && back === undefined && !isCutOff(pair) ? [] : [{ pair, there, back }]
  })
  const apart = blockedPairs.filter(
    ({ pair, there, back }) => (there !== undefined && back !== undefined) || isCutOff(pair),
  )
  const oneWay = blockedPairs.filter((one) => !apart.includes(one))
  return [
    ...apart.map((one) => apartFinding(facts, one)),
    ...oneWay.flatMap(({ pair, there }) =>
      there === undefined
        ? []
        : [blocked(pair, pair.self, pair.member.node, there, pair.member.back?.firewall)],
    ),
    ...blockedHere(facts, oneWay),
  ]
}

/** A pair with the first near address that does not work in each direction. */
interface BlockedPair {
  readonly pair: Pair
  readonly there: AddressTrialView | undefined
  readonly back: AddressTrialView | undefined
}

/** This node does not reach the member. If the member counts as alive, other nodes do. */
const isCutOff = ({ view, member }: Pick<Pair, 'view' | 'member'>): boolean =>
  view.link?.path === undefined &&
  member.back === undefined &&
  !member.isTooOld &&
  !member.there.some(({ outcome }) => outcome === 'works')

function apartFinding(facts: Facts, { pair, there, back }: BlockedPair): Finding {
  const { self, member } = pair
  const command = openPort(facts.examined.firewall, back?.port ?? portOf(facts))
  const consequence = consequenceOf(pair, there ?? back)
  return finding(self, 'path.apart', { node: self, other: member.node, consequence, command })
}

/** The firewall of this machine keeps all others out in the same way, so they are named together. */
function blockedHere({ examined, status }: Facts, oneWay: readonly BlockedPair[]): readonly Finding[] {
  const kept = oneWay.filter(({ back }) => back !== undefined)
  const [first] = kept
  if (first?.back === undefined) return []
  const from = listed(kept.map(({ pair }) => pair.member.node))
  return [blocked(first.pair, from, status.nodeId, first.back, examined.firewall)]
}

function blocked(
  pair: Pair,
  from: string,
  to: string,
  trial: AddressTrialView,
  firewall: CallBackView['firewall'],
): Finding {
  const { host, port } = trial
  const consequence = consequenceOf(pair, trial)
  const command = openPort(firewall, port)
  return finding(to, 'path.blocked', { from, to, address: `${host} port ${port}`, consequence, command })
}

const portOf = ({ status }: Facts): number =>
  Number(/\/tcp\/(\d+)/.exec(status.peerAddresses[0] ?? '')?.[1] ?? 0)

function consequenceOf({ view }: Pair, trial: AddressTrialView | undefined): string {
  const { path, remoteAddress } = view.link ?? {}
  if (path === undefined) return 'so the two are not connected'
  if (path === 'lan' || path === 'loopback' || remoteAddress === trial?.host)
    return 'so only one of the two can open their connection'
  return `so their connection takes a longer way (${path})`
}

/** A machine that is off is no fault, unless the person asks about it. */
function absence({ about, status }: Facts, { member, view }: Pair): readonly Finding[] {
  const { node, there } = member
  // The finding about the missing leader names it already.
  const isNamed =
    status.authority.leader === undefined && status.authority.voters.some((name) => name === node)
  if (isNamed || view.status === 'legacy') return []
  if (there.some(({ isNear, outcome }) => isNear && outcome === 'refused'))
    return view.status === 'left' && about === undefined ? [] : [finding(node, 'node.stopped', { node })]
  return about === undefined ? [] : [finding(node, view.isAsleep ? 'wake.asleep' : 'node.silent', { node })]
}

function relay({ examined }: Facts, { self, member, view }: Pair): readonly Finding[] {
  const used = view.link?.remoteAddress
  const found = examined.machine.tailscale?.relayed.find(({ host }) => host === used)
  if (found === undefined) return []
  const command = openPort(examined.firewall, TAILSCALE_PORT, 'udp')
  return [finding(self, 'tailscale.relayed', { node: self, other: member.node, relay: found.relay, command })]
}

const TAILSCALE_PORT = 41_641

/**
 * Finds a VPN that captures traffic for the local network of both machines. Another household can use the same
 * subnet, and then the VPN route is right. So the other side must have found this machine on its own local network.
 */
function capturedRoute(facts: Facts, { self, member }: Pair): Finding | undefined {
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
  return finding(node, 'path.captured', details)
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

type Protocol = 'tcp' | 'udp'

/** The usual name of the chain, for an account that may not list the real ones. */
const USUAL_CHAIN = 'inet filter input'

/** The command that opens a port in the firewall of a machine. Without a known firewall, it names all that are common. */
function openPort(firewall: FirewallView | undefined, port: number, protocol: Protocol = 'tcp'): string {
  if (firewall?.isWsl === true) return `\`${hyperVRule(port, protocol)}\` in PowerShell as administrator`
  const kinds = firewall === undefined ? (['ufw', 'firewalld', 'nft'] as const) : [firewall.kind]
  const chains = firewall === undefined || firewall.chains.length === 0 ? [USUAL_CHAIN] : firewall.chains
  return kinds.map((kind) => `\`${COMMANDS[kind](port, protocol, chains)}\``).join(' or ')
}

/** The id is that of WSL on every Windows. */
const hyperVRule = (port: number, protocol: Protocol): string =>
  `New-NetFirewallHyperVRule -Name populi-${protocol}-${port} -DisplayName populi -Direction Inbound -VMCreatorId '{40E0AC32-46A5-438A-A0B2-2B479E8F2E90}' -Protocol ${protocol.toUpperCase()} -LocalPorts ${port}`

const COMMANDS: Readonly<
  Record<FirewallView['kind'], (port: number, protocol: Protocol, chains: readonly string[]) => string>
> = {
  ufw: (port, protocol) => `sudo ufw allow ${port}/${protocol}`,
  firewalld: (port, protocol) =>
    `sudo firewall-cmd --permanent --add-port=${port}/${protocol} && sudo firewall-cmd --reload`,
  nft: (port, protocol, chains) =>
    chains.map((chain) => `sudo nft insert rule ${chain} ${protocol} dport ${port} accept`).join(' && '),
}
