/**
 * Connections between nodes in virtual time. As in the real network, they follow from what each side keeps and wants,
 * and gossip travels from peer to peer over the existing ones.
 */
import type { PeerId } from '../../../src/base/index.ts'
import type { LinkPath, PeerConnectionInfo } from '../../../src/net/index.ts'
import type { PeerEvent, SendResult, Transport } from '../../../src/node/transport/ports.ts'
import type { Incarnation, VirtualTime } from './virtual-time.ts'

const LATENCY_MS = 2
const DIAL_MS = 6
const DEMAND_MS = 10_000
const IDLE_MS = 20_000
const POLL_MS = 5000
const FORWARDED_TO = 5

export class VirtualTransport implements Transport {
  readonly self: PeerId
  readonly life: Incarnation
  private readonly net: VirtualNetwork
  private readonly handlers = new Map<string, (from: PeerId, message: Uint8Array) => void | Promise<void>>()
  private readonly peerHandlers: ((event: PeerEvent) => void)[] = []
  private readonly gossipHandlers: ((from: PeerId, message: Uint8Array) => void)[] = []
  private readonly heard = new Set<number>()
  private readonly wanted = new Map<PeerId, number>()
  private neighbours: ReadonlySet<PeerId> = new Set()
  /** The connection gate of the node. */
  mayConnect: (peer: PeerId) => boolean = () => true

  constructor(self: PeerId, life: Incarnation, net: VirtualNetwork) {
    this.self = self
    this.life = life
    this.net = net
  }

  isConnected(peer: PeerId): boolean {
    return this.net.isOpen(this.self, peer)
  }

  canReach(peer: PeerId): boolean {
    return this.isConnected(peer) || !this.neighbours.has(peer)
  }

  connectedPeers(): readonly PeerId[] {
    return this.net.connectedTo(this.self)
  }

  send(peer: PeerId, protocol: string, message: Uint8Array): SendResult {
    if (this.isConnected(peer)) {
      this.net.send(this.self, peer, (to) => to.handlers.get(protocol)?.(this.self, message))
      return 'queued'
    }
    if (this.neighbours.has(peer)) return 'disconnected'
    this.want(peer, DEMAND_MS)
    return 'dialling'
  }

  setNeighbours(peers: readonly PeerId[]): void {
    this.neighbours = new Set(peers)
    for (const peer of peers) this.net.connectSoon(this.self, peer)
  }

  want(peer: PeerId, forMs: number): boolean {
    this.wanted.set(peer, Math.max(this.wanted.get(peer) ?? 0, this.life.now() + forMs))
    this.net.connectSoon(this.self, peer)
    return true
  }

  keeps(peer: PeerId): boolean {
    return this.neighbours.has(peer) || this.life.now() < (this.wanted.get(peer) ?? 0)
  }

  hangUp(peer: PeerId): void {
    this.net.close(this.self, peer)
  }

  linkOf(peer: PeerId): PeerConnectionInfo | undefined {
    return this.isConnected(peer) ? this.net.factsOf(this.self, peer) : undefined
  }

  onMessage(protocol: string, handler: (from: PeerId, message: Uint8Array) => void | Promise<void>): void {
    this.handlers.set(protocol, handler)
  }

  onPeer(handler: (event: PeerEvent) => void): void {
    this.peerHandlers.push(handler)
  }

  publish(message: Uint8Array): Promise<void> {
    this.passOn(this.self, this.net.nextGossip(), message)
    return Promise.resolve()
  }

  onGossip(handler: (from: PeerId, message: Uint8Array) => void): void {
    this.gossipHandlers.push(handler)
  }

  /** Delivers an event of the network to this node. */
  tellPeer(event: PeerEvent): void {
    for (const handler of this.peerHandlers) handler(event)
  }

  /** The author sends to every connected peer, like the real network; each relay sends to some. */
  private passOn(author: PeerId, id: number, message: Uint8Array): void {
    this.heard.add(id)
    const peers = this.connectedPeers()
    const some = Array.from({ length: FORWARDED_TO }, (_, at) => peers[(id + at * 3) % peers.length])
    for (const peer of author === this.self || peers.length <= FORWARDED_TO ? peers : new Set(some))
      if (peer !== undefined) this.net.send(this.self, peer, (to) => to.hear(author, id, message))
  }

  private hear(author: PeerId, id: number, message: Uint8Array): void {
    if (this.heard.has(id)) return
    if (!this.mayConnect(author)) return
    this.passOn(author, id, message)
    for (const handler of this.gossipHandlers) handler(author, message)
  }
}

interface Connection {
  usedAt: number
}

export class VirtualNetwork {
  /** Errors that handlers threw or rejected with. */
  readonly failures: unknown[] = []
  private readonly time: VirtualTime
  private readonly up = new Map<PeerId, VirtualTransport>()
  private readonly connections = new Map<string, Connection>()
  /** Links that are closed. */
  private readonly cut = new Set<string>()
  /** Directions in which every message is lost silently. */
  private readonly mute = new Set<string>()
  private readonly paths = new Map<string, LinkPath>()
  /** One-way latencies of links that are longer than the others. */
  private readonly latencies = new Map<string, number>()
  private gossips = 0

  constructor(time: VirtualTime) {
    this.time = time
    time.every(POLL_MS, () => this.closeIdle())
  }

  /** A process has started or dials again. Its connections replace those of another process with the same identity. */
  attach(transport: VirtualTransport): void {
    const { self } = transport
    for (const peer of this.up.has(self) ? this.connectedTo(self) : []) {
      this.connections.delete(linkName(self, peer))
      this.tell(self, { type: 'disconnected', peer, byPeer: true })
      this.tell(peer, { type: 'disconnected', peer: self, byPeer: false })
    }
    this.up.set(self, transport)
    for (const peer of this.up.keys()) this.connectSoon(peer, transport.self)
  }

  /** A process has ended. Its kernel tells every peer that can be reached. */
  detach(self: PeerId): void {
    this.up.delete(self)
    for (const peer of this.up.keys()) this.close(self, peer)
  }

  isOpen(a: PeerId, b: PeerId): boolean {
    return this.connections.has(linkName(a, b))
  }

  connectedTo(self: PeerId): readonly PeerId[] {
    return [...this.up.keys()].filter((peer) => this.isOpen(self, peer))
  }

  factsOf(self: PeerId, peer: PeerId): PeerConnectionInfo {
    return { path: this.paths.get(linkName(self, peer)) ?? 'lan', remoteAddress: '10.0.0.1' }
  }

  nextGossip(): number {
    return ++this.gossips
  }

  send(from: PeerId, to: PeerId, work: (to: VirtualTransport) => unknown): void {
    const connection = this.connections.get(linkName(from, to))
    if (connection === undefined) return
    connection.usedAt = this.time.now()
    this.time.after(this.latencyMs(from, to), () => {
      const target = this.up.get(to)
      const isLost = this.connections.get(linkName(from, to)) !== connection || this.mute.has(way(from, to))
      if (target === undefined || isLost) return
      target.life.take(() => this.guarded(() => work(target)))
    })
  }

  connectSoon(a: PeerId, b: PeerId): void {
    if (a === b || this.isOpen(a, b) || !this.isWanted(a, b)) return
    this.time.after(DIAL_MS, () => {
      if (this.isOpen(a, b) || !this.isWanted(a, b) || !this.isPossible(a, b)) return
      this.connections.set(linkName(a, b), { usedAt: this.time.now() })
      this.tell(a, { type: 'connected', peer: b })
      this.tell(b, { type: 'connected', peer: a })
    })
  }

  /** `by` ends the connection. If it is wanted, it is made again. */
  close(by: PeerId, peer: PeerId): void {
    if (!this.connections.delete(linkName(by, peer))) return
    this.tell(by, { type: 'disconnected', peer, byPeer: false })
    this.tellLater(by, peer)
    this.connectSoon(by, peer)
  }

  /** Closes the link between two nodes from outside, or allows it again. */
  link(a: PeerId, b: PeerId, open: boolean): void {
    const name = linkName(a, b)
    if (open) this.cut.delete(name)
    else this.cut.add(name)
    if (!open && this.connections.delete(name)) {
      this.tell(a, { type: 'disconnected', peer: b, byPeer: true })
      this.tell(b, { type: 'disconnected', peer: a, byPeer: true })
    }
    this.connectSoon(a, b)
  }

  /** Messages in this direction are lost silently. */
  silence(from: PeerId, to: PeerId): void {
    this.mute.add(way(from, to))
  }

  /** The link works again, whatever was done to it. */
  restore(a: PeerId, b: PeerId): void {
    const wasMute = [this.mute.delete(way(a, b)), this.mute.delete(way(b, a))].includes(true)
    // Messages that were lost in the silence stay lost, and a stream does not continue after a gap.
    if (wasMute) this.link(a, b, false)
    this.link(a, b, true)
  }

  setLatency(a: PeerId, b: PeerId, oneWayMs: number): void {
    this.latencies.set(linkName(a, b), oneWayMs)
  }

  setPath(a: PeerId, b: PeerId, path: LinkPath): void {
    this.paths.set(linkName(a, b), path)
  }

  /** A stopped process continues and can be connected to again. */
  wentOn(self: PeerId): void {
    for (const peer of this.up.keys()) this.connectSoon(self, peer)
  }

  private latencyMs(a: PeerId, b: PeerId): number {
    return this.latencies.get(linkName(a, b)) ?? LATENCY_MS
  }

  private isWanted(a: PeerId, b: PeerId): boolean {
    return (this.up.get(a)?.keeps(b) || this.up.get(b)?.keeps(a)) ?? false
  }

  private isPossible(a: PeerId, b: PeerId): boolean {
    const answers = (peer: PeerId): boolean => this.up.get(peer)?.life.isStopped === false
    const isAdmitted = this.up.get(a)?.mayConnect(b) === true && this.up.get(b)?.mayConnect(a) === true
    const isMute = this.mute.has(way(a, b)) || this.mute.has(way(b, a))
    return isAdmitted && answers(a) && answers(b) && !this.cut.has(linkName(a, b)) && !isMute
  }

  private closeIdle(): void {
    for (const [name, { usedAt }] of [...this.connections]) {
      const [a, b] = name.split('~') as [PeerId, PeerId]
      if (this.time.now() - usedAt > IDLE_MS && !this.isWanted(a, b)) this.close(a, b)
    }
  }

  private tell(self: PeerId, event: PeerEvent): void {
    const transport = this.up.get(self)
    transport?.life.take(() => this.guarded(() => transport.tellPeer(event)))
  }

  /** `peer` learns that `by` is gone as soon as that can reach it. */
  private tellLater(by: PeerId, peer: PeerId): void {
    const event: PeerEvent = { type: 'disconnected', peer: by, byPeer: true }
    const oneWayMs = this.latencies.get(linkName(by, peer))
    if (oneWayMs === undefined) this.tell(peer, event)
    else this.time.after(oneWayMs, () => this.tell(peer, event))
  }

  private guarded(work: () => unknown): void {
    try {
      const outcome = work()
      if (outcome instanceof Promise) outcome.catch((error: unknown) => this.failures.push(error))
    } catch (error) {
      this.failures.push(error)
    }
  }
}

const linkName = (a: PeerId, b: PeerId): string => [a, b].sort().join('~')
const way = (from: PeerId, to: PeerId): string => `${from}>${to}`
