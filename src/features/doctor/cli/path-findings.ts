/** Finds network problems between this machine and the others, from the probes of both ends. */

import { joinWithAnd } from '../../../cli/render/index.ts'
import type { AddressProbeView } from '../spec.ts'
import {
  findSubnetRouter,
  findUnreachableCauses,
  formatCauseAndRemedy,
  formatOpenPortCommand,
  type NetworkFilterSettings,
  type UnreachableCause,
} from './causes.ts'
import { buildFinding, type DoctorFacts, type Finding, type MachinePair } from './finding.ts'

const listPairs = (facts: DoctorFacts): readonly MachinePair[] =>
  facts.examined.members.flatMap((member) => {
    const view = facts.nodes.find(({ nodeId }) => nodeId === member.node)
    return view === undefined ? [] : [{ self: facts.status.nodeId, member, view }]
  })

export function findNetworkProblems(facts: DoctorFacts): readonly Finding[] {
  const pairs = listPairs(facts)
  const needsTailscale = ({ member }: MachinePair): boolean =>
    member.back === undefined && member.there.some(({ isTailscale }) => isTailscale)
  const self = facts.status.nodeId
  if (facts.examined.isTailscaleStopped === true && pairs.some(needsTailscale))
    return [buildFinding(self, 'tailscale.down', { node: self, state: 'Stopped' })]
  const captured = pairs.map((pair) => capturedRoute(facts, pair))
  return [
    ...captured.filter((one) => one !== undefined),
    ...longMessagesLost(pairs),
    ...connectionFindings(
      facts,
      pairs.filter((pair, at) => isPeerRunning(pair) && captured[at] === undefined && !pair.view.link?.relay),
    ),
    ...pairs.flatMap((pair) => (isPeerRunning(pair) ? [] : notRunningFindings(facts, pair))),
    ...pairs.flatMap((pair) => relay(facts, pair)),
  ]
}

/** A relayed pair is no fault, so a notice says how it gets a direct path. */
export function describeRelayedPairs(
  facts: DoctorFacts,
  adapt: (found: readonly Finding[]) => readonly Finding[],
): readonly string[] {
  return listPairs(facts).flatMap((pair) => {
    const { member, view } = pair
    if (view.link?.relay === undefined) return []
    const route = `The connection to ${member.node} goes through ${view.link.relay}, which is slower.`
    if (trialsOf(pair).some(({ outcome }) => outcome === 'works'))
      return `${route} A direct path works, and is taken within a minute, or when open forwards and copies have ended.`
    const [blocked] = adapt(connectionFindings(facts, [pair]))
    const remedy =
      blocked?.hint ??
      "put both into one WireGuard or Tailscale network, or forward one machine's TCP port and name it in `peer.announce`"
    return `${route} For a direct path: ${remedy}.`
  })
}

/** Whether the node has listed a missing path to the peer, or its other protocol, so that its silence does not show that it is off. */
export const isKnownToBeCutOff = ({ status }: DoctorFacts, node: string): boolean =>
  status.problems.some(
    ({ code, other }) => ['net.no_path', 'net.other_protocol'].includes(code) && other === node,
  )

/** Whether the peer's node is running. A `suspect` peer counts only if reachable, as an isolated node keeps peers `suspect` for minutes (ADR 0010). */
export const isPeerRunning = (pair: Pick<MachinePair, 'view' | 'member'>): boolean =>
  pair.view.status === 'alive' || (pair.view.status === 'suspect' && !isCutOff(pair))

const trialsOf = ({ member }: MachinePair): readonly AddressProbeView[] => [
  ...member.there,
  ...(member.back?.trials ?? []),
]

/** Reports paths that drop large packets (MTU problems). There is one finding per interface, because all peers behind it share the cause. */
function longMessagesLost(pairs: readonly MachinePair[]): readonly Finding[] {
  const lossy = pairs.filter((pair) => trialsOf(pair).some(isLossy))
  const byInterface = Map.groupBy(lossy, (pair) => interfaceOf(pair)?.name ?? '')
  return [...byInterface.values()].flatMap((behind) => {
    const [first] = behind
    const via = first && interfaceOf(first)
    if (first === undefined || via === undefined) return []
    const others = behind.map(({ member }) => member.node)
    const { name: device, mtu = 1500 } = via
    const smaller = mtu > SAFE_MTU ? SAFE_MTU : mtu - MTU_STEP
    const keep = /^wg/.test(device)
      ? `, and write \`MTU = ${smaller}\` below [Interface] in /etc/wireguard/${device}.conf to keep it`
      : ', and set the same MTU in the settings of that network to keep it'
    const machines = joinWithAnd([first.self, ...others])
    const mesh = { node: first.self, others: joinWithAnd(others), machines }
    const details = { ...mesh, interface: device, mtu, smaller, keep }
    return [buildFinding(first.self, 'path.long_lost', details)]
  })
}

/** Every IPv6 path supports this MTU, and so do almost all other paths. */
const SAFE_MTU = 1280
const MTU_STEP = 100

const isLossy = ({ outcome }: AddressProbeView): boolean => outcome === 'long_lost'

/** The interface on which large packets are lost: the local one, or the peer's if only the peer's probes failed. */
const interfaceOf = (pair: MachinePair): AddressProbeView['via'] =>
  (pair.member.there.find(isLossy) ?? trialsOf(pair).find(isLossy))?.via

const FAILED: ReadonlySet<AddressProbeView['outcome']> = new Set(['silent', 'refused', 'no_route'])
const blockedAmong = (trials: readonly AddressProbeView[]): readonly AddressProbeView[] =>
  trials.filter(({ isNear, isGuess, outcome }) => isNear && isGuess !== true && FAILED.has(outcome))

/** Reports blocked connections. Two machines on the same network should be able to connect in both directions. */
function connectionFindings(facts: DoctorFacts, pairs: readonly MachinePair[]): readonly Finding[] {
  const blockedPairs = pairs.flatMap((pair): readonly BlockedPair[] => {
    // Skip a silent peer if either machine is a laptop, because the two may simply be on different networks.
    if (mayBeOnOtherNetwork(facts, pair)) return []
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
      there === undefined ? [] : [blockedFinding(facts, pair, pair.self, barriersThere(pair), there)],
    ),
    ...blockedHere(facts, oneWay),
  ]
}

/** Whether the peer may be on another network: one machine is a laptop, the peer is silent, and no Tailscale address is blocked. */
export const mayBeOnOtherNetwork = (
  facts: DoctorFacts,
  { view, member }: Pick<MachinePair, 'view' | 'member'>,
): boolean =>
  (isThisMachineLaptop(facts) || view.isLaptop === true) &&
  isUnresponsive(member) &&
  !blockedAmong(member.there).some(({ isTailscale }) => isTailscale)

const isUnresponsive = ({ back, there }: MachinePair['member']): boolean =>
  back === undefined && !there.some(({ outcome }) => outcome === 'works')

/** Two machines with a connection problem. `there` (to the peer) and `back` (from it) are the first failed probes of a same-network address. */
interface BlockedPair {
  readonly pair: MachinePair
  readonly there: AddressProbeView | undefined
  readonly back: AddressProbeView | undefined
}

/** Whether this node cannot reach the peer. If the peer is `alive`, other nodes still reach it. */
const isCutOff = ({ view, member }: Pick<MachinePair, 'view' | 'member'>): boolean =>
  view.link?.path === undefined && isUnresponsive(member)

const barriersHere = ({ status, examined }: DoctorFacts): NetworkFilterSettings => ({
  node: status.nodeId,
  firewall: examined.firewall,
  tailscale: examined.machine.tailscale?.options,
})

const barriersThere = ({ member: { node, back } }: MachinePair): NetworkFilterSettings => ({
  node,
  firewall: back?.firewall,
  tailscale: back?.tailscale,
})

const causesAt = (
  { examined }: DoctorFacts,
  ...at: [Parameters<typeof findUnreachableCauses>[0], NetworkFilterSettings]
): readonly UnreachableCause[] => findUnreachableCauses(...at, examined.machine.tailscale?.routers)

function apartFinding(facts: DoctorFacts, { pair, there, back }: BlockedPair): Finding {
  const { self, member } = pair
  const own = back ?? { host: '0.0.0.0', ...there, port: portOf(facts) }
  const causes = [
    ...causesAt(facts, own, barriersHere(facts)),
    // Opening this machine would be enough to connect, so list causes on the peer only if they are certain or concern a Tailscale address.
    ...(there === undefined ? [] : causesAt(facts, there, barriersThere(pair))).filter(
      ({ likelihood }) => likelihood === 'certain' || there?.isTailscale === true,
    ),
  ]
  const consequence = consequenceOf(pair, there ?? back, 'so their connection cannot be made again')
  return buildFinding(self, 'path.apart', {
    node: self,
    other: member.node,
    consequence,
    ...formatCauseAndRemedy(causes),
  })
}

/** Reports the peers that cannot connect to this machine. They share one finding, because the cause is the same. */
function blockedHere(facts: DoctorFacts, oneWay: readonly BlockedPair[]): readonly Finding[] {
  const kept = oneWay.filter(({ back }) => back !== undefined)
  const [first] = kept
  if (first?.back === undefined) return []
  const from = joinWithAnd(kept.map(({ pair }) => pair.member.node))
  return [blockedFinding(facts, first.pair, from, barriersHere(facts), first.back)]
}

function blockedFinding(
  facts: DoctorFacts,
  pair: MachinePair,
  from: string,
  to: NetworkFilterSettings,
  trial: AddressProbeView,
): Finding {
  const details = { from, to: to.node, address: addressOf(trial), consequence: consequenceOf(pair, trial) }
  return buildFinding(to.node, 'path.blocked', {
    ...details,
    ...formatCauseAndRemedy(causesAt(facts, trial, to)),
  })
}

const addressOf = ({ host, port }: AddressProbeView): string => `${host} port ${port}`

const portOf = ({ status }: DoctorFacts): number =>
  Number(/\/tcp\/(\d+)/.exec(status.peerAddresses[0] ?? '')?.[1] ?? 0)

function consequenceOf(
  { view }: MachinePair,
  trial: AddressProbeView | undefined,
  onThisPath = 'so only one of the two can open their connection',
): string {
  const { path, remoteAddress } = view.link ?? {}
  if (path === undefined) return 'so the two are not connected'
  // Only the loss of a LAN address makes the way longer.
  const isOnOverlay = trial?.isOverlay === true || trial?.isTailscale === true
  if (path === 'lan' || path === 'loopback' || remoteAddress === trial?.host || isOnOverlay) return onThisPath
  return `so their connection takes a longer way (${path})`
}

/** Findings about a peer whose node is not running. A powered-off machine is reported only if the user asked about it by name. */
function notRunningFindings(facts: DoctorFacts, pair: MachinePair): readonly Finding[] {
  const { about, status } = facts
  const { member, view } = pair
  const { node } = member
  if (
    view.status === 'legacy' ||
    isKnownToBeCutOff(facts, node) ||
    (view.orders.retired && about === undefined)
  )
    return []
  const isExpected = about === undefined && (view.status === 'left' || view.isLaptop === true)
  const refusing = findRefusedProbe(member)
  const unreached = refusing === undefined && !isExpected ? unreachedInTailnet(facts, pair) : undefined
  if (unreached !== undefined) return [unreached]
  // The finding about the missing leader already names this voter.
  if (
    about === undefined &&
    status.authority.leader === undefined &&
    status.authority.voters.some((name) => name === node)
  )
    return []
  if (refusing === undefined)
    return about === undefined
      ? []
      : [buildFinding(node, view.isAsleep ? 'wake.asleep' : 'node.silent', { node })]
  if (isExpected) return []
  const mayBeElsewhere = refusing.isTailscale !== true && isThisMachineLaptop(facts)
  return [
    buildFinding(node, mayBeElsewhere ? 'node.refuses' : 'node.stopped', { node, address: refusing.host }),
  ]
}

/** Finds a refused connection at the peer's known address. That shows that the machine is on, unless Tailscale reports it offline. */
export const findRefusedProbe = ({ there, tailnet }: MachinePair['member']): AddressProbeView | undefined =>
  there.find(
    ({ isNear, isGuess, isTailscale, outcome }) =>
      isNear &&
      isGuess !== true &&
      outcome === 'refused' &&
      (tailnet === undefined || isTailscale === true || tailnet.isOnline),
  )

/** Reports a machine that is online according to Tailscale, but whose node does not answer. */
function unreachedInTailnet(facts: DoctorFacts, pair: MachinePair): Finding | undefined {
  const { node, tailnet, there } = pair.member
  const trial = there.find(({ host }) => host === tailnet?.host)
  if (tailnet?.isOnline !== true || trial === undefined) return undefined
  if (trial.outcome === 'refused')
    return buildFinding(node, 'tailscale.not_listening', { node, address: addressOf(trial) })
  if (trial.outcome !== 'silent') return undefined
  return blockedFinding(facts, pair, pair.self, barriersThere(pair), trial)
}

export const isThisMachineLaptop = ({ nodes }: DoctorFacts): boolean =>
  nodes.some(({ self, isLaptop }) => self && isLaptop)

/** The Tailscale relay that carries the connection to a peer. */
export const findTailscaleRelay = (
  { examined }: DoctorFacts,
  view: MachinePair['view'],
): string | undefined =>
  examined.machine.tailscale?.relayed.find(({ host }) => host === view.link?.remoteAddress)?.relay

/** Reports a connection through a Tailscale relay. Laptops are exempt, because they often use foreign networks that allow no direct path. */
function relay(facts: DoctorFacts, { self, member, view }: MachinePair): readonly Finding[] {
  const relay = findTailscaleRelay(facts, view)
  if (relay === undefined || view.isLaptop === true || isThisMachineLaptop(facts)) return []
  const known = formatOpenPortCommand(facts.examined.firewall, TAILSCALE_PORT, 'udp')
  const command = known === undefined ? '' : `, here with ${known}`
  return [buildFinding(self, 'tailscale.relayed', { node: self, other: member.node, relay, command })]
}

const TAILSCALE_PORT = 41_641

/**
 * Detects a VPN route that diverts traffic between two machines on the same LAN. Two different LANs can use the same subnet, and then the
 * route is correct, so the other side must also see this address on its own LAN.
 */
function capturedRoute(facts: DoctorFacts, { self, member }: MachinePair): Finding | undefined {
  const there = member.there
  const back = member.back?.trials ?? []
  const here = capturedAmong(there, back)
  const far = capturedAmong(back, there)
  const trial = here ?? far
  if (trial?.detour === undefined) return undefined
  const [node, other] = here === undefined ? [member.node, self] : [self, member.node]
  const { through, insteadOf } = trial.detour
  const routers = here === undefined ? [] : (facts.examined.machine.tailscale?.routers ?? [])
  const name = findSubnetRouter(routers, trial.host)
  const router = name === undefined ? '' : ` and the router ${name}`
  const command = /^tailscale/.test(through)
    ? '`sudo tailscale set --accept-routes=false`'
    : `\`ip route get ${trial.host}\`, and remove this route from the settings of ${through}`
  const details = { node, other, address: trial.host, through, insteadOf, router, command }
  return buildFinding(node, 'path.captured', details)
}

const capturedAmong = (
  trials: readonly AddressProbeView[],
  opposite: readonly AddressProbeView[],
): AddressProbeView | undefined =>
  trials.find(({ detour }) => opposite.some(({ isNear, host }) => isNear && host === detour?.ownHost))
