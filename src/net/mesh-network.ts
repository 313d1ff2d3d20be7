/** The node's API for peer connections, messages and gossip. The node decides which peers to admit and connect to. `index.ts` lists the guarantees. */

import type { Connection } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import type { Clock, Random, ScopeId } from '../base/index.ts'
import {
  assert,
  CodedError,
  FIRST_PROTOCOL_NUMBER,
  LIMITS,
  type Logger,
  type PeerId,
  PROTOCOL_NUMBER,
  present,
} from '../base/index.ts'
import { AddressWatch } from './address-watch.ts'
import { isOnOtherMachine, parseListenAddress, stripPeerId } from './addresses.ts'
import { ByteStreamService } from './byte-streams.ts'
import { NetworkCounters, type TrafficCounts } from './counters.ts'
import { Dialler } from './dialler.ts'
import {
  type GossipHandler,
  type MessageHandler,
  NetworkEventDispatcher,
  type PeerHandler,
} from './event-dispatcher.ts'
import { describeLibp2pError } from './failure.ts'
import { createConnectionGate } from './gate.ts'
import { GossipService } from './gossip.ts'
import { type Greeting, readGreeting, type VersionGuesser } from './greeting.ts'
import { createLibp2pHost, type Libp2pHost } from './host.ts'
import { fromLibp2pPeerId, peerIdOfSeed, privateKeyOfSeed } from './identity.ts'
import { reachableAddresses } from './interfaces/index.ts'
import type { Link } from './link.ts'
import { readConnectionAddresses, readRelay } from './link-ends.ts'
import { IdleLinkCloser } from './link-monitor.ts'
import { classifyLinkPath, findLocalInterface } from './link-path.ts'
import { LinkTable } from './link-table.ts'
import { lookUpPeerAddresses } from './locate.ts'
import { LogThrottle } from './log-throttle.ts'
import { PathUpgrader } from './nearer-paths.ts'
import { rankOfAddress, rankOfConnection } from './nearness.ts'
import type { PeerConnectionInfo, SendResult } from './peer-facts.ts'
import { PROTOCOLS, type Protocol, protocolName } from './protocols.ts'
import { PeerReconnector } from './reconnector.ts'
import { type RelayRules, Relays } from './relays.ts'
import { DEFAULT_NET_SETTINGS, type NetSettings } from './settings.ts'
import { toNetworkStartError } from './start-failure.ts'

/** How long a peer of another protocol has to read this node's greeting, after this node has read the peer's. */
const GREETING_GRACE_MS = 500

interface Running {
  readonly host: Libp2pHost
  readonly gossip: GossipService
}

export class MeshNetwork {
  readonly self: PeerId
  readonly streams: ByteStreamService
  private readonly init: MeshNetworkInit
  private readonly settings: NetSettings
  private readonly logger: Logger
  private readonly throttle: LogThrottle
  private readonly stats = new NetworkCounters()
  private readonly links: LinkTable
  private readonly dialler: Dialler
  private readonly relays: Relays
  private readonly connector: PeerReconnector
  private readonly monitor: IdleLinkCloser
  private readonly addressWatch: AddressWatch
  private readonly nearerPaths: PathUpgrader
  private readonly facts = new WeakMap<Link, PeerConnectionInfo>()
  private readonly handlers: NetworkEventDispatcher
  private greetingHandler: ((peer: PeerId, greeting: Greeting) => void) | undefined
  private running: Running | undefined

  /** @throws CodedError `input.invalid` for an address that is not a TCP multiaddr. */
  constructor(init: MeshNetworkInit) {
    for (const text of init.listen) parseListenAddress(text, 'listen address')
    for (const text of init.announce ?? []) parseListenAddress(text, 'announced address')
    this.init = init
    this.self = peerIdOfSeed(init.privateKeySeed)
    this.settings = { ...DEFAULT_NET_SETTINGS, ...init.settings }
    this.logger = init.logger.child({ room: 'net' })
    this.throttle = new LogThrottle(this.logger, init.clock)
    this.handlers = new NetworkEventDispatcher({
      logger: this.logger,
      throttle: this.throttle,
      counters: this.stats,
    })
    this.links = this.createLinks()
    this.streams = new ByteStreamService(this.links, init.scopeId, this.stats.byteStreams)
    this.dialler = new Dialler(this.settings, init.proxy)
    this.relays = new Relays(this.links)
    this.connector = this.createConnector()
    const { links, settings } = this
    this.monitor = new IdleLinkCloser({ links, settings, keeps: (peer) => this.connector.keeps(peer) })
    this.addressWatch = new AddressWatch({
      everyMs: settings.addressCheckMs,
      counters: this.stats,
      // Also watch the interface addresses: when they change, connections break even on a node that has no listeners.
      addresses: () => [...this.addresses(), ...reachableAddresses()],
      onChanged: () => {
        void this.running?.host.services.identifyPush.push()
        this.nearerPaths.startOver()
        this.connector.startOver()
      },
      onPolled: () => {
        this.nearerPaths.poll()
        this.relays.enforce()
      },
    })
    this.nearerPaths = this.createNearerPaths()
  }

  get counters(): Readonly<Record<string, number>> {
    return this.stats.values
  }

  /** The messages and bytes sent and received since the start, by protocol. */
  get traffic(): Readonly<Record<Protocol | 'gossip' | 'streams', Partial<TrafficCounts>>> {
    const { traffic, byteStreams, values } = this.stats
    const { bytesSent, bytesReceived } = byteStreams
    return {
      ...traffic,
      gossip: { messagesSent: values.gossipPublished, messagesReceived: values.gossipReceived },
      streams: { bytesSent, bytesReceived },
    }
  }

  /** Addresses that others can dial, each with `/p2p/ID`. Empty while the network is not started. */
  addresses(): string[] {
    return this.running?.host.getMultiaddrs().map(String) ?? []
  }

  /**
   * Starts to listen and to connect. Every protocol must have its handler by then.
   * @throws CodedError `net.port_in_use`; `net.address_absent` when no interface has the address; `node.stopping` when it was stopped
   *   meanwhile.
   */
  async start(): Promise<void> {
    assert(this.running === undefined, 'the network is not started twice')
    this.handlers.assertComplete()
    const { scopeId, listen, announce = [] } = this.init
    const { self, settings, links } = this
    const gate = createConnectionGate({
      self,
      mayConnect: (peer) => links.mayConnect(peer),
      onRefused: (peer, direction) => this.onRefused(peer, direction),
    })
    const privateKey = privateKeyOfSeed(this.init.privateKeySeed)
    const { dialler, relays } = this
    const host = await createLibp2pHost({
      privateKey,
      scopeId,
      listen,
      announce,
      gate,
      dialler,
      relays,
      settings,
    })
    const running = { host, gossip: this.createGossip(host) }
    this.running = running
    try {
      await this.listenTo(host)
      await host.start()
    } catch (failure) {
      await this.stop()
      throw toNetworkStartError(failure)
    }
    if (this.running !== running) throw new CodedError('node.stopping')
    running.gossip.start()
    this.connector.start()
    this.monitor.start()
    this.addressWatch.start()
  }

  /** Adds a listen address to the running network. @param address a TCP multiaddr. @throws CodedError with the same codes as `start` */
  async listen(address: string): Promise<void> {
    await present(this.running, 'a running host').host.services.listeners.add(address)
  }

  /** Stops listening on an address that was given to `listen`, and ends the connections that were accepted there. */
  async leave(address: string): Promise<void> {
    await this.running?.host.services.listeners.remove(address)
  }

  /** Closes every link, emitting its `disconnected` event, and then stops the libp2p host. Never throws. */
  async stop(): Promise<void> {
    const { running } = this
    if (running === undefined) return
    this.running = undefined
    this.connector.stop()
    this.monitor.stop()
    this.addressWatch.stop()
    running.gossip.stop()
    this.links.closeAll()
    try {
      await running.host.stop()
    } catch (failure) {
      this.logger.warn({ reason: describeLibp2pError(failure) }, 'the peer network did not stop cleanly')
    }
  }

  /**
   * Sets the peers that can be dialled, with their last known addresses, and replaces the former list. All of them are neighbours until
   * `setNeighbours` is called. A removed peer is not dialled any more, but stays connected until `enforceGate`. Addresses that are
   * malformed or name another peer are ignored and counted.
   */
  setPeers(peers: readonly { peer: PeerId; addresses: readonly string[] }[]): void {
    this.connector.setPeers(peers)
  }

  /** Without rules, this node neither uses a relay nor is one. */
  setRelayRules(rules: RelayRules): void {
    this.relays.rules = rules
  }

  /** Sets the peers to stay connected to. The others are connected to on demand only. */
  setNeighbours(peers: readonly PeerId[]): void {
    this.connector.setNeighbours(peers)
  }

  /**
   * Connects to `peer` if necessary, and keeps the connection open for `forMs`. `send` calls this automatically.
   * @returns false if the peer is unknown, or `wantedPeersMax` is reached.
   */
  want(peer: PeerId, forMs: number): boolean {
    return this.connector.want(peer, forMs)
  }

  /** Whether the peer is connected or can be connected on demand. False for a disconnected neighbour, because dials to it are failing. */
  canReach(peer: PeerId): boolean {
    return this.isConnected(peer) || this.connector.isOnDemand(peer) || this.connector.awaitsRelay(peer)
  }

  linkOf(peer: PeerId): PeerConnectionInfo | undefined {
    const link = this.links.connectedTo(peer)
    return link === undefined ? undefined : this.facts.get(link)
  }

  /** Closes the connections of peers that are no longer admitted. */
  enforceGate(): void {
    this.links.expel()
  }

  /** Resets the back-off and redials the disconnected neighbours. */
  dialAgain(): void {
    this.connector.startOver()
  }

  /** Closes and immediately redials the connection to an unresponsive peer. After a power cut, cable fault or address change, TCP would take minutes to notice. */
  hangUp(peer: PeerId): void {
    this.links.giveUp(peer)
  }

  /** Called when a neighbour is suspected to have failed. Unless a message arrives soon, a replacement connection is dialled. */
  doubt(peer: PeerId): void {
    if (this.connector.isNeighbour(peer)) this.nearerPaths.doubt(this.links.connectedTo(peer))
  }

  /** The SOCKS5 proxy's error. Reported only while some peers cannot be reached. */
  get proxyFault(): CodedError | undefined {
    return this.dialler.proxyFault && this.missingPeers().length > 0 ? this.dialler.proxyFault : undefined
  }

  /** The peers that this node should be connected to, but is failing to dial. */
  missingPeers(): PeerId[] {
    return this.connector.missing()
  }

  connectedPeers(): PeerId[] {
    return this.links.connected().map(({ peer }) => peer)
  }

  isConnected(peer: PeerId): boolean {
    return this.links.connectedTo(peer) !== undefined
  }

  /**
   * Queues `message`, which must not be empty or change afterwards. `queued` does not confirm delivery: when a stream or connection ends,
   * its queue is dropped and counted, so every protocol retries by its own rules. `dialling` means that the peer is being connected to
   * now, on demand or over another path; try again when it is connected.
   * @throws CodedError `net.frame_too_large`.
   */
  send(peer: PeerId, protocol: Protocol, message: Uint8Array): SendResult {
    assert(message.byteLength > 0, 'a message has at least one byte')
    const { messageBytesMax } = this.settings
    if (message.byteLength > messageBytesMax)
      throw new CodedError('net.frame_too_large', { got: message.byteLength, max: messageBytesMax })
    const link = this.links.connectedTo(peer)
    if (link !== undefined) return link.send(protocol, message)
    if (this.connector.isNeighbour(peer))
      return this.links.has(peer) || this.connector.awaitsRelay(peer) ? 'dialling' : 'disconnected'
    return this.connector.want(peer, this.settings.demandMs) ? 'dialling' : 'disconnected'
  }

  /**
   * Sets the handler of a protocol, once, before `start`. Messages of a peer arrive in order, after its `connected` event. The next message
   * does not wait for the promise of the handler, but the sender's credit does. If a handler throws, that is logged and counted, and the
   * stream goes on.
   */
  onMessage(protocol: Protocol, handler: MessageHandler): void {
    this.handlers.onMessage(protocol, handler)
  }

  onPeer(handler: PeerHandler): void {
    this.handlers.onPeer(handler)
  }

  /** Sets the handler for the greeting that an admitted peer gives on each new connection. */
  onGreeting(handler: (peer: PeerId, greeting: Greeting) => void): void {
    this.greetingHandler = handler
  }

  /** Sends a small announcement to every peer of the scope. @throws CodedError `limit.exceeded`; `node.stopping` when not started. */
  async publish(message: Uint8Array): Promise<void> {
    if (this.running === undefined) throw new CodedError('node.stopping')
    await this.running.gossip.publish(message)
  }

  /** Registers a gossip handler. Its `from` argument is the message's verified, admitted author, not the peer that relayed it. */
  onGossip(handler: GossipHandler): void {
    this.handlers.onGossip(handler)
  }

  /** Returns the addresses of `peer` that other peers know, or an empty list. The search stops when `signal` aborts. */
  async findAddresses(peer: PeerId, { signal }: { signal: AbortSignal }): Promise<string[]> {
    return this.running === undefined ? [] : lookUpPeerAddresses(this.running.host, peer, signal)
  }

  private createLinks(): LinkTable {
    const { scopeId, random, clock, isAdmitted } = this.init
    return new LinkTable({
      scopeId,
      random: random.fork(),
      clock,
      isAdmitted,
      admitsPath: (connection) => this.relays.admits(connection),
      self: this.self,
      settings: this.settings,
      counters: this.stats,
      logger: this.logger,
      deliver: (peer, protocol, message) => this.handlers.deliver(peer, protocol, message),
      onConnected: (link) => this.onConnected(link),
      onDisconnected: (peer, byPeer) => this.handlers.tellPeer({ type: 'disconnected', peer, byPeer }),
      onGone: (peer, last) => this.connector.onGone(peer, last),
    })
  }

  private createConnector(): PeerReconnector {
    return new PeerReconnector({
      self: this.self,
      settings: this.settings,
      clock: this.init.clock,
      random: this.init.random.fork(),
      counters: this.stats,
      logger: this.logger,
      hasConnection: (peer) => this.links.has(peer),
      dial: async (addresses, signal) => {
        // Avoid dialling this node itself: a peer's loopback address may equal one of this node's addresses.
        const own = this.addresses().map(stripPeerId)
        const others = addresses.filter((address) => !own.includes(stripPeerId(address)))
        if (this.running !== undefined) await this.dialler.dial(this.running.host, others, signal)
      },
      hasRelay: (peer) => this.relays.list(peer).length > 0,
      dialThroughRelay: async (peer, signal) => {
        if (this.running !== undefined)
          await this.relays.dial(this.running.host, peer, this.settings.dialTimeoutMs, signal)
      },
      findAddresses: (peer, signal) => this.findAddresses(peer, { signal }),
    })
  }

  private createNearerPaths(): PathUpgrader {
    return new PathUpgrader({
      clock: this.init.clock,
      random: this.init.random.fork(),
      logger: this.logger,
      links: () => this.links.connected().filter(({ peer }) => this.connector.keeps(peer)),
      addressesOf: (peer) => this.connector.addressesOf(peer),
      isBusy: ({ connection }) => this.streams.areOpenOn(connection),
      hostOf: ({ connection }) => readConnectionAddresses(connection)?.remote,
      rankOfLink: ({ connection }) => rankOfConnection(connection),
      rankOfAddress: (address) => rankOfAddress(multiaddr(address)),
      dial: async (addresses) => {
        const signal = AbortSignal.timeout(this.settings.dialTimeoutMs)
        if (this.running !== undefined) await this.dialler.dial(this.running.host, addresses, signal, true)
      },
    })
  }

  private createGossip(host: Libp2pHost): GossipService {
    const { scopeId, clock, isAdmitted } = this.init
    return new GossipService({
      gossipsub: host.services.gossipsub,
      scopeId,
      clock,
      isAdmitted,
      settings: this.settings,
      counters: this.stats,
      links: () => this.links.connected(),
      deliver: (from, message) => this.handlers.deliverGossip(from, message),
      identify: (link) => this.identify(link),
      hangUp: (link, reason) => this.links.hangUp(link, 'gossipHangUps', reason),
    })
  }

  private async listenTo(host: Libp2pHost): Promise<void> {
    host.addEventListener('connection:open', ({ detail }) =>
      this.ifRunning(host, () => {
        this.links.onConnection(detail)
        void this.greet(host, detail)
      }),
    )
    host.addEventListener('connection:close', ({ detail }) =>
      this.ifRunning(host, () => this.links.onConnectionClosed(detail)),
    )
    await this.streams.serve(host)
    for (const protocol of PROTOCOLS)
      await host.handle(
        protocolName(this.init.scopeId, protocol),
        (stream, connection) => this.ifRunning(host, () => this.links.onStream(protocol, stream, connection)),
        { maxInboundStreams: LIMITS.peerStreamsMax, maxOutboundStreams: LIMITS.peerStreamsMax },
      )
  }

  /** No link can be confirmed between two protocols, because their streams have other names. The greeting says why, and ends the attempt. */
  private async greet(host: Libp2pHost, connection: Connection): Promise<void> {
    const peer = fromLibp2pPeerId(connection.remotePeer)
    const greeting = await readGreeting(host.services.identify, connection, this.init.guessVersion)
    if (peer === undefined || greeting === undefined) return
    this.ifRunning(host, () => this.greetingHandler?.(peer, greeting))
    if (greeting.protocol === PROTOCOL_NUMBER) return
    const reason = new CodedError('operation.cancelled', { what: 'the connection (another protocol)' })
    const graceMs = greeting.protocol === FIRST_PROTOCOL_NUMBER ? 0 : GREETING_GRACE_MS
    setTimeout(() => connection.abort(reason), graceMs).unref()
  }

  /** Runs `action` only if `host` is still running. A stopping host's events are ignored, because its links are already closed. */
  private ifRunning(host: Libp2pHost, action: () => void): void {
    if (this.running?.host === host) action()
  }

  private onRefused(peer: string, direction: 'inbound' | 'outbound'): void {
    this.stats.count('connectionsRefused')
    this.throttle.warn(`refused ${direction}`, { peer, direction }, 'a peer that is not admitted was refused')
  }

  private onConnected(link: Link): void {
    const ends = readConnectionAddresses(link.connection)
    const relay = readRelay(link.connection)
    if (relay !== undefined) this.facts.set(link, { path: 'relayed', relay })
    if (ends !== undefined) {
      const path = classifyLinkPath(ends)
      // Tailscale in userspace mode (no network interface) forwards connections from other machines to loopback.
      const isForwarded = path === 'loopback' && isOnOtherMachine(this.connector.addressesOf(link.peer))
      const facts = { remoteAddress: ends.remote, local: findLocalInterface(ends) }
      this.facts.set(link, { ...facts, path: isForwarded ? 'overlay' : path })
    }
    this.connector.onConnected(link.peer, relay !== undefined)
    void this.identify(link)
    this.monitor.makeSpace()
    this.handlers.tellPeer({ type: 'connected', peer: link.peer })
  }

  /** Runs libp2p's identify protocol, which returns the peer's listen addresses and makes gossip and Kad-DHT use the connection. */
  private async identify({ peer, connection }: Link): Promise<void> {
    const { host } = present(this.running, 'a running host')
    try {
      const { listenAddrs } = await host.services.identify.identify(connection)
      this.connector.learn(peer, listenAddrs.map(String))
    } catch (failure) {
      // No retry here: a failed identify leaves gossip without streams, so the gossip watchdog runs it again.
      this.stats.count('identifyFailures')
      this.logger.debug({ peer, reason: describeLibp2pError(failure) }, 'identify failed')
    }
  }
}

export interface MeshNetworkInit {
  /** The 32-byte seed of the node's Ed25519 key. */
  readonly privateKeySeed: Uint8Array
  readonly scopeId: ScopeId
  /** TCP multiaddrs, e.g. `/ip4/127.0.0.1/tcp/0`. */
  readonly listen: readonly string[]
  /** Addresses to announce besides those listened on. */
  readonly announce?: readonly string[]
  /** The URL of a SOCKS5 proxy. Peers are dialled both directly and through the proxy. */
  readonly proxy?: string | undefined
  /** Whether `peer` belongs to the mesh. Called after the Noise handshake of every inbound and outbound connection. Must not throw. */
  readonly isAdmitted: (peer: PeerId) => boolean
  readonly guessVersion?: VersionGuesser | undefined
  readonly logger: Logger
  readonly random: Random
  readonly clock: Clock
  /** Overrides for tests, such as smaller limits and shorter times. */
  readonly settings?: Partial<NetSettings>
}
