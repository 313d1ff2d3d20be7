/** Collects the facts for `populi doctor` by probing the paths to all peers concurrently, in both directions. */

import { networkInterfaces } from 'node:os'
import { CodedError, EVENT_TYPES, LIMITS, type PeerId, type UnixMs } from '../../../base/index.ts'
import type { MemberView } from '../../../membership/index.ts'
import {
  formatTcpMultiaddr,
  isInLocalSubnet,
  isOverlayAddress,
  parseTcpEndpoint,
  probeLargeMessages,
  probePeerAddresses,
} from '../../../net/index.ts'
import { readTailnet, readTailscaleOptions } from '../../../net/tailscale/index.ts'
import { buildCaution, buildProblem, type Problem } from '../../../node/control/index.ts'
import type { AttemptStep, FeatureParts, Host, StepInit } from '../../../node/index.ts'
import { isMacos, kindOfInterface } from '../../../os/index.ts'
import { kindOfTask } from '../../../task/index.ts'
import { modelsFeature } from '../../models/index.ts'
import { wakeFeature } from '../../wake/index.ts'
import type {
  AddressProbeView,
  DOCTOR_CALLS,
  DoctorRequest,
  DoctorView,
  MachineDiagnostics,
  PeerDiagnostics,
} from '../spec.ts'
import { findFirewall } from './firewall.ts'
import { MtuBlackHoleMonitor } from './mtu-monitor.ts'
import { inspectLocalMachine } from './own-machine.ts'
import { localMacAddresses, TwoWayPeerProber } from './peer-prober.ts'
import { listQueueProblems } from './queue-problems.ts'

export function create(host: Host): FeatureParts<typeof DOCTOR_CALLS> {
  const longMessages = watchLongMessages(host)
  host.onStop(() => longMessages.stop())
  return {
    handlers: { doctor: createDoctor(host) },
    steps: (init) => listSelfTestSteps(host, init),
    losesLongMessagesTo: (peer) => longMessages.areLostTo(peer),
    recordFields: () => ({
      ...(host.stores.isDiskFull?.() && { disk_full: true }),
    }),
    problems: () => [...listFullDisks(host), ...listQueueProblems(host), ...listEngineCautions(host)],
  }
}

/** The test of GPUs runs `populi`, which a `PATH` in `[commands.env]` need not have. The node's own always does. */
function listSelfTestSteps({ node }: Host, { record, command }: StepInit): readonly AttemptStep[] {
  const { PATH } = process.env
  const runsPopuli = kindOfTask(record) === 'self_test' && command?.argv[0] === 'populi'
  return runsPopuli && PATH && !node.isGuest(record.submitter)
    ? [{ phase: 'launch', start: () => ({ env: { PATH } }) }]
    : []
}

function listFullDisks({ dataDir, identity, node, stores }: Host): readonly Problem[] {
  return node.membership.members().flatMap(({ peer, nodeId, status, record }) => {
    const isSelf = peer === identity.peerId
    const isFull = isSelf ? stores.isDiskFull?.() : status === 'alive' && record?.disk_full
    if (!isFull) return []
    const error = new CodedError('store.full', { path: isSelf ? dataDir : 'its data directory' })
    return buildProblem(error, { node: nodeId })
  })
}

function listEngineCautions({ containers }: Host): readonly Problem[] {
  const { problem } = containers.images
  if (problem === undefined) return []
  return [
    buildCaution(`this machine gets no tasks with an image, because ${problem.message}; ${problem.hint}`),
  ]
}

/** The handler throws `task.no_such_node` for an unknown name. */
function createDoctor(host: Host): (request: DoctorRequest) => Promise<DoctorView> {
  const { dataDir, config, registry, identity, clock, node, network, use } = host
  const since = clock.wall()
  const worksForOthers = (): boolean => config.remote.lends || use(modelsFeature)?.version !== undefined
  const machine = async (): Promise<MachineDiagnostics> => {
    const [own, wake] = await Promise.all([
      inspectLocalMachine(
        dataDir,
        config.keepsAwake && (worksForOthers() || host.awake.hasBeenDenied),
        config.tailscaleSocket,
      ),
      use(wakeFeature)?.check(),
    ])
    const record = node.membership.member(identity.peerId)?.record
    const noMount = config.remote.lends && !isMacos() && record?.no_mount
    return {
      ...own,
      isDiskFull: host.stores.isDiskFull?.() === true,
      ...(noMount && { noMount }),
      ...(wake && { wake }),
    }
  }
  const callBacks = new TwoWayPeerProber({
    rpc: node.rpc,
    clock,
    member: (peer) => node.membership.member(peer),
    addressesOf: (peer) => node.addresses.newestOf(peer),
    linkOf: (peer) => network.linkOf(peer),
    tryPeer: (peer, addresses, link) => probePeerAddresses(peer, addresses, link, config.proxy),
    barriers: async () => {
      const [firewall, tailscale] = await Promise.all([
        findFirewall(),
        readTailscaleOptions(config.tailscaleSocket),
      ])
      return { firewall, tailscale }
    },
    machine,
  })
  return async (request) => {
    const named = request.node === undefined ? undefined : registry.find(request.node).peer
    const chosen = node.membership
      .members()
      .filter(({ peer }) => peer !== identity.peerId && (named === undefined || peer === named))
    await host.search.askTailscale()
    const [members, own, firewall] = await Promise.all([
      examineAll(chosen, (member) => examine(host, callBacks, member, named !== undefined)),
      machine(),
      findFirewall(),
    ])
    const problems = await host.core.problems()
    // The command takes the other problems from the status.
    const coded = problems.flatMap(({ kind, code, fault: message, remedy: hint }) =>
      kind === 'warning' && hint !== undefined ? { code, message, hint } : [],
    )
    const warnings = [...coded, ...takenNames(host, since)]
    const cautions = problems.flatMap(({ kind, fault }) => (kind === 'caution' ? fault : []))
    const isTailscaleStopped = (await readTailnet(config.tailscaleSocket))?.state === 'Stopped' || undefined
    return { isTailscaleStopped, members, machine: own, firewall, warnings, cautions }
  }
}

async function examineAll(
  members: readonly MemberView[],
  examineOne: (member: MemberView) => Promise<PeerDiagnostics>,
): Promise<readonly PeerDiagnostics[]> {
  const results: PeerDiagnostics[] = []
  const waiting = members.entries()
  const work = async (): Promise<void> => {
    for (const [at, member] of waiting) results[at] = await examineOne(member)
  }
  await Promise.all(Array.from({ length: LIMITS.examinedAtOnceMax }, work))
  return results
}

async function examine(
  host: Host,
  callBacks: TwoWayPeerProber,
  { peer, nodeId }: MemberView,
  inDetail: boolean,
): Promise<PeerDiagnostics> {
  const [announced, guessed, answer] = await Promise.all([
    callBacks.tryMember(peer),
    tryGuesses(host, peer),
    callBacks.ask(peer).catch(ignoreCoded),
  ])
  const there = [...announced, ...guessed].map((trial) => classifyProbe(trial, answer?.macs))
  const back = answer && {
    ...answer,
    macs: undefined,
    trials: answer.trials.map((trial) => classifyProbe(trial, localMacAddresses())),
  }
  // Request machine details only over a healthy connection. On one that drops large packets, the large response could stall it.
  const isHealthy =
    back !== undefined && ![...there, ...back.trials].some(({ outcome }) => outcome === 'long_lost')
  const machine = inDetail && isHealthy ? await callBacks.askMachine(peer).catch(ignoreCoded) : undefined
  return { node: nodeId, there, back, machine, tailnet: inTailnet(host, peer) }
}

/** Clears `isNear` if an unrelated machine has the probed address, as in another network with the same subnet. @param macs the MAC addresses of the intended machine. */
function classifyProbe(
  { mac, ...trial }: AddressProbeView,
  macs: readonly string[] | undefined,
): AddressProbeView {
  const isStranger = mac !== undefined && macs?.includes(mac) === false
  const tunnels = Object.entries(networkInterfaces()).filter(([name]) => kindOfInterface(name) === 'overlay')
  return {
    ...trial,
    ...(isInLocalSubnet(trial.host, Object.fromEntries(tunnels)) && { isOverlay: true }),
    isNear: trial.isNear && !isStranger,
    ...(isOverlayAddress(trial.host) && { isTailscale: true }),
  }
}

function inTailnet({ search }: Host, peer: PeerId): PeerDiagnostics['tailnet'] {
  const [machine, other] = search.machinesOf(peer)
  const host = machine?.addresses[0]
  if (machine === undefined || host === undefined || other?.isOnline === machine.isOnline) return undefined
  return { host, isOnline: machine.isOnline, keyExpiresUnixMs: machine.keyExpiresUnixMs }
}

/** Probes a disconnected peer at addresses that it has not announced: those configured by the user or found in the tailnet. */
async function tryGuesses(host: Host, peer: PeerId): Promise<readonly AddressProbeView[]> {
  const { node, search, network, config } = host
  if (network.isConnected(peer)) return []
  const announced = node.addresses.newestOf(peer).map((address) => parseTcpEndpoint(address)?.host)
  const found = inTailnet(host, peer)?.host
  const guesses = [
    ...search.givenAddressesOf(peer),
    ...(found === undefined || announced.includes(found)
      ? []
      : [formatTcpMultiaddr(found, search.portOf(peer))]),
  ]
  const trials = await probePeerAddresses(
    peer,
    guesses.slice(0, LIMITS.addressesMax),
    undefined,
    config.proxy,
  )
  return trials.map((trial) => ({ ...trial, isGuess: true }))
}

/** A peer that does not answer is a probe result, not an error. */
function ignoreCoded(thrown: unknown): undefined {
  if (!(thrown instanceof CodedError)) throw thrown
}

function watchLongMessages({ scheduler, events, node, network }: Host): MtuBlackHoleMonitor {
  const { addresses, orders } = node
  return new MtuBlackHoleMonitor({
    transport: network,
    scheduler,
    events,
    nameOf: (peer) => orders.nameOf(peer),
    arrive: async (peer) => {
      const link = network.linkOf(peer)
      return link && probeLargeMessages(peer, addresses.addressesOf(peer), link)
    },
  })
}

/**
 * Machines that this node has refused since it started, because their name is taken. While replaying the log, a node also refuses the
 * former holder of a name, until it reads that the former holder was expelled or renamed.
 */
function takenNames({ events, registry, node }: Host, sinceUnixMs: UnixMs): DoctorView['warnings'] {
  const all = events.query({ kinds: ['member'], node: undefined, sinceUnixMs, limit: LIMITS.eventsKept })
  const names = all.flatMap(({ type, node: name, detail }) => {
    const { refused, holder } = detail as Readonly<Record<'refused' | 'holder', PeerId>>
    const lasts =
      !registry.isKnown(refused) && !node.orders.isOut(refused) && registry.peerOf(name ?? '') === holder
    return type === 'member:conflict' && lasts ? [name] : []
  })
  return [...new Set(names)].map((name) => ({
    code: 'enrol.node_id_taken',
    message: `${name} ${EVENT_TYPES['member:conflict']}`,
    hint: 'To give the second machine a name of its own, run `populi invite` here, and then `populi up --new-key` there',
  }))
}
