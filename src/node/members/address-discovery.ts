/**
 * Discovers addresses of peers that this node fails to dial. A peer that cannot dial this node either has no way to announce a new
 * address, so this node queries Tailscale and multicast DNS. The results are only dial candidates: the handshake authenticates the peer
 * (ADR 0097).
 */
import { hash } from 'node:crypto'
import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { LIMITS, type Logger, type NodeId, type PeerId, type ScopeId } from '../../base/index.ts'
import { isLoopback } from '../../base/values/index.ts'
import { answerMdnsQueries, browseMdnsService, type MdnsEndpoint } from '../../mdns/index.ts'
import { formatTcpMultiaddr, isInLocalSubnet, parseTcpEndpoint } from '../../net/index.ts'
import { ownInterfaces } from '../../net/interfaces/index.ts'
import { readTailnet, type Tailnet, type TailnetMachine } from '../../net/tailscale/index.ts'
import { type FullNodeConfig, parseMemberAddress, SETTINGS } from '../config/index.ts'
import { nodeIdOfHost } from '../identity/index.ts'
import { type Scheduler, type StopTimer, sleep } from '../transport/ports.ts'
import type { AddressTable } from './address-table.ts'
import type { MemberRegistry } from './member-registry.ts'

const POLL_MS = 2000
/** The search interval while a peer is unreachable. */
const SEARCH_MS = 6000
/** The interval while all peers are reachable. Only Tailscale is queried then, for `populi status`. */
const IDLE_MS = 60_000
const ANSWER_MS = 400

interface MemberSearchInit {
  readonly identity: { readonly scopeId: ScopeId; readonly peerId: PeerId }
  readonly config: Pick<FullNodeConfig, 'memberAddresses' | 'proxy' | 'tailscaleSocket'>
  readonly registry: MemberRegistry
  readonly addresses: AddressTable
  readonly network: { missingPeers(): readonly PeerId[]; addresses(): readonly string[] }
  readonly isolation: { isCut(): boolean }
  readonly scheduler: Scheduler
  readonly logger: Logger
  /** Called when the result of `addressesOf` may have changed. */
  readonly onChanged: () => void
}

export class PeerAddressDiscovery {
  /** The latest result of querying Tailscale for its machines. */
  tailnet: Tailnet | undefined
  private readonly init: MemberSearchInit
  /** The address at which multicast DNS last found each peer. */
  private readonly found = new Map<PeerId, string>()
  private answering: { readonly places: string; readonly stop: Promise<() => void> } | undefined
  private last = { atMs: Number.NEGATIVE_INFINITY, cause: '' }
  private stopPolling: StopTimer = () => undefined

  constructor(init: MemberSearchInit) {
    this.init = init
  }

  start(): void {
    this.poll()
    this.stopPolling = this.init.scheduler.every(POLL_MS, () => this.poll())
  }

  stop(): void {
    this.stopPolling()
    this.answer([])
  }

  /** All addresses at which the member may listen, the likeliest first. */
  addressesOf(peer: PeerId): readonly string[] {
    const { addresses } = this.init
    const { former, unused } = addresses.hintsOf(peer)
    const port = this.portOf(peer)
    const found = this.found.get(peer)
    const inTailnet = this.machinesOf(peer).flatMap((machine) => machine.addresses.slice(0, 1))
    return [
      ...this.givenAddressesOf(peer),
      ...addresses.addressesOf(peer),
      ...(found === undefined ? [] : [found]),
      ...inTailnet.map((host) => formatTcpMultiaddr(host, port)),
      ...unused,
      ...former,
    ]
  }

  /** The peer's addresses from the `peer.addresses` setting. */
  givenAddressesOf(peer: PeerId): readonly string[] {
    const { config, registry } = this.init
    return config.memberAddresses
      .map(parseMemberAddress)
      .filter(({ name }) => name === registry.nodeIdOf(peer))
      .map(({ host, port }) =>
        formatTcpMultiaddr(host, port === undefined ? this.portOf(peer) : Number(port)),
      )
  }

  /** Returns the Tailscale machines that match the peer by address or name. */
  machinesOf(peer: PeerId): readonly TailnetMachine[] {
    const { addresses, registry } = this.init
    const name = registry.nodeIdOf(peer)
    if (this.tailnet === undefined || name === undefined) return []
    const { former, unused, hostname } = addresses.hintsOf(peer)
    const hosts = [...addresses.addressesOf(peer), ...unused, ...former].map(
      (one) => parseTcpEndpoint(one)?.host,
    )
    return matchTailnetMachines(this.tailnet, { name, hostname, hosts })
  }

  /**
   * Refreshes `tailnet`. Tailscale is not queried on a machine without an overlay interface or a proxy, which could not dial the
   * results.
   */
  async askTailscale(): Promise<void> {
    const { config, onChanged } = this.init
    const mayDial = config.proxy !== undefined || ownInterfaces().some(({ kind }) => kind === 'overlay')
    const before = this.tailnet
    this.tailnet = mayDial ? await readTailnet(config.tailscaleSocket) : undefined
    if (before !== undefined || this.tailnet !== undefined) onChanged()
  }

  /** The peer's last known listening port, or the default port. */
  portOf(peer: PeerId): number {
    const endpoints = this.init.addresses.newestOf(peer).flatMap((address) => parseTcpEndpoint(address) ?? [])
    // Use the last address in the list. Explicitly announced addresses come first and may carry a router's port instead of the peer's.
    return endpoints.at(-1)?.port ?? SETTINGS.peerPort.default
  }

  private poll(): void {
    const { network, scheduler, isolation } = this.init
    const own = network.addresses().flatMap((address) => parseTcpEndpoint(address) ?? [])
    const local = localAddresses()
    this.answer(own.flatMap(({ host, port }) => (local.has(host) ? { address: host, port } : [])))
    if (isolation.isCut()) return
    const missing = network.missingPeers()
    const cause = [...missing, ...Object.keys(networkInterfaces())].join()
    const pauseMs = cause !== this.last.cause ? 0 : missing.length > 0 ? SEARCH_MS : IDLE_MS
    if (scheduler.now() - this.last.atMs < pauseMs) return
    this.last = { atMs: scheduler.now(), cause }
    void this.askTailscale()
    void this.search(missing, local)
  }

  /** Answers multicast DNS queries on the local networks on which the node listens. */
  private answer(places: readonly MdnsEndpoint[]): void {
    const wanted = JSON.stringify(places)
    if (wanted === this.answering?.places) return
    void this.answering?.stop.then((stop) => stop())
    const { identity, logger } = this.init
    const service = { type: this.serviceType(), name: this.nameOf(identity.peerId), places }
    this.answering = { places: wanted, stop: answerMdnsQueries(service, logger) }
  }

  /** Sends multicast DNS queries, only on networks where an unreachable peer has had an address. */
  private async search(missing: readonly PeerId[], local: ReadonlyMap<string, string>): Promise<void> {
    const { addresses, scheduler, logger, onChanged } = this.init
    const hosts = missing
      .flatMap((peer) => [...addresses.addressesOf(peer), ...addresses.hintsOf(peer).former])
      .flatMap((address) => parseTcpEndpoint(address)?.host ?? [])
      .filter((host) => isIPv4(host) && !isLoopback(host) && !local.has(host))
    const table = networkInterfaces()
    const from = [...local].flatMap(([address, name]) =>
      hosts.some((host) => isInLocalSubnet(host, { [name]: table[name] })) ? address : [],
    )
    if (from.length === 0) return
    const peers = new Map(missing.map((peer) => [this.nameOf(peer), peer]))
    const onFound = ({ address, port }: MdnsEndpoint, name: string): void => {
      const peer = peers.get(name)
      if (peer === undefined) return
      peers.delete(name)
      this.found.set(peer, formatTcpMultiaddr(address, port))
      onChanged()
    }
    const stop = await browseMdnsService(this.serviceType(), from, onFound, logger)
    await sleep(scheduler, ANSWER_MS)
    stop()
  }

  /** Derives an mDNS label by hashing `what` with the scope id, so only this mesh can compute it. Service labels have at most 15 characters. */
  private nameOf(what: string): string {
    return hash('sha256', `populi/member-search ${this.init.identity.scopeId} ${what}`).slice(0, 15)
  }

  private serviceType(): string {
    return `_${this.nameOf('mesh')}._tcp`
  }
}

/** The IPv4 addresses of this machine on networks that carry multicast, each with its interface. */
const localAddresses = (): ReadonlyMap<string, string> =>
  new Map(
    ownInterfaces()
      .filter(({ kind }) => kind === 'hardware' || kind === 'other')
      .flatMap(({ name, addresses }) =>
        addresses.filter((one) => isIPv4(one)).map((one) => [one, name] as const),
      ),
  )

interface KnownMember {
  readonly name: NodeId
  /** The machine's host name, or an empty string if unknown. */
  readonly hostname: string
  /** The hosts of all addresses that the node has announced. */
  readonly hosts: readonly (string | undefined)[]
}

/** Finds a node in the tailnet by its announced addresses, else by name, preferring machines of the same Tailscale account. */
export function matchTailnetMachines(
  { self, peers }: Tailnet,
  member: KnownMember,
): readonly TailnetMachine[] {
  const told = peers.filter(({ addresses }) => addresses.some((host) => member.hosts.includes(host)))
  const names = [member.name, ...(member.hostname === '' ? [] : [nodeIdOfHost(member.hostname)])]
  const namesakes = peers.filter(({ hostName, dnsName }) =>
    [hostName, dnsName].some((name) => name !== '' && names.includes(nodeIdOfHost(name))),
  )
  const own = namesakes.filter(({ userId }) => userId === self?.userId)
  // If no machine matched by address is online, also match by name. A new Tailscale login changes the address and leaves a stale entry.
  const best = told.some(({ isOnline }) => isOnline) ? told : [...told, ...(own.length > 0 ? own : namesakes)]
  return [...new Set(best)]
    .toSorted((one, other) => Number(other.isOnline) - Number(one.isOnline))
    .slice(0, LIMITS.namesakesMax)
}
