/**
 * One peer over one connection, with an outbound and an inbound stream for each protocol.
 *
 * An open connection proves nothing, because js-libp2p resolves a dial that the other side's gate refuses afterwards. A
 * link counts as *connected* when each outbound stream was answered with a first credit word. The other side sends it
 * only to a peer that it admits, on the connection that it has chosen, with its reader in place. The other side waits
 * for the same, so both are sure. Until then nothing is delivered and nothing can be sent.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { LIMITS, type Logger, type PeerId, present, type Random, type ScopeId } from '../base/index.ts'
import type { NetworkCounters } from './counters.ts'
import type { CreditViolation } from './frame.ts'
import { InboundStream, type InboundViolation } from './inbound-stream.ts'
import { OutboundStream } from './outbound-stream.ts'
import { PROTOCOLS, type Protocol, protocolName } from './protocols.ts'
import type { ReceiveWindow } from './receive-window.ts'
import type { NetSettings } from './settings.ts'
import { WriteScheduler } from './write-turns.ts'

export type LinkProtocolViolation = InboundViolation | CreditViolation

export interface LinkDeps {
  readonly scopeId: ScopeId
  readonly settings: NetSettings
  readonly random: Random
  readonly counters: NetworkCounters
  readonly logger: Logger
  readonly windowOf: (peer: PeerId, protocol: Protocol) => ReceiveWindow
  /** Passes a received message to its protocol's handler. Never throws or rejects. */
  readonly deliver: (peer: PeerId, protocol: Protocol, message: Uint8Array) => void | Promise<void>
  readonly onConnected: (link: Link) => void
  readonly onViolation: (link: Link, protocol: Protocol, violation: LinkProtocolViolation) => void
  /** Called when the link has failed for good. The callback must close the link. */
  readonly onHopeless: (link: Link, why: 'linksUnconfirmed' | 'linksGivenUp', reason: string) => void
}

export class Link {
  readonly peer: PeerId
  readonly connection: Connection
  readonly turns = new WriteScheduler()
  /** How many idle checks (`link-monitor.ts`) have run since the link last carried a mesh message in either direction. */
  idlePolls = 0
  /** True if no message has arrived since the failure detector began to suspect the peer. */
  isSilent = false
  private readonly deps: LinkDeps
  private readonly outbound = new Map<Protocol, OutboundStream>()
  private readonly inbound = new Map<Protocol, InboundStream>()
  private readonly unanswered = new Set<Protocol>(PROTOCOLS)
  private readonly confirmTimer: NodeJS.Timeout
  private state: 'opening' | 'connected' | 'closed' = 'opening'

  constructor(peer: PeerId, connection: Connection, deps: LinkDeps) {
    this.peer = peer
    this.connection = connection
    this.deps = deps
    this.confirmTimer = setTimeout(
      () => deps.onHopeless(this, 'linksUnconfirmed', `no answer on ${[...this.unanswered].join(', ')}`),
      deps.settings.confirmTimeoutMs,
    )
    for (const protocol of PROTOCOLS) this.outbound.set(protocol, this.outboundStream(protocol))
  }

  get isConnected(): boolean {
    return this.state === 'connected'
  }

  open(): void {
    for (const stream of this.outbound.values()) stream.open()
  }

  send(protocol: Protocol, message: Uint8Array): 'queued' | 'full' | 'disconnected' {
    if (this.state !== 'connected') return 'disconnected'
    this.idlePolls = 0
    return present(this.outbound.get(protocol), 'an outbound stream per protocol').send(message)
  }

  /** Accepts the peer's inbound stream for `protocol`, closing any earlier one. */
  accept(protocol: Protocol, stream: Stream): void {
    this.inbound.get(protocol)?.close()
    const inbound = new InboundStream({
      stream,
      window: this.deps.windowOf(this.peer, protocol),
      traffic: this.deps.counters.traffic[protocol],
      messageBytesMax: this.deps.settings.messageBytesMax,
      deliver: (message) => {
        this.idlePolls = 0
        this.isSilent = false
        return this.deps.deliver(this.peer, protocol, message)
      },
      onViolation: (violation) => this.deps.onViolation(this, protocol, violation),
    })
    this.inbound.set(protocol, inbound)
    if (this.state === 'connected') inbound.startDelivery()
    inbound.open()
  }

  /** Ends the streams. Nothing is delivered afterwards. The caller closes the connection. */
  close(reason: string): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    clearTimeout(this.confirmTimer)
    for (const stream of this.outbound.values()) stream.close()
    for (const stream of this.inbound.values()) stream.close()
    this.deps.logger.debug({ peer: this.peer, reason }, 'a link ended')
  }

  private outboundStream(protocol: Protocol): OutboundStream {
    const { settings, random, counters, logger } = this.deps
    const name = protocolName(this.deps.scopeId, protocol)
    return new OutboundStream({
      open: (signal) =>
        this.connection.newStream(name, { signal, maxOutboundStreams: LIMITS.peerStreamsMax }),
      settings,
      random,
      counters,
      traffic: counters.traffic[protocol],
      turns: protocol === 'task' ? this.turns : undefined,
      logger: logger.child({ peer: this.peer, protocol }),
      onReady: () => this.onAnswered(protocol),
      onViolation: (violation) => this.deps.onViolation(this, protocol, violation),
      onHopeless: (reason) => this.deps.onHopeless(this, 'linksGivenUp', `${protocol}: ${reason}`),
    })
  }

  private onAnswered(protocol: Protocol): void {
    this.unanswered.delete(protocol)
    if (this.state !== 'opening' || this.unanswered.size > 0) return
    this.state = 'connected'
    clearTimeout(this.confirmTimer)
    this.deps.onConnected(this)
    for (const stream of this.inbound.values()) stream.startDelivery()
  }
}
