/** The node's handlers for messages, gossip and peer events. A handler's error is logged and does not reach the network code. */
import { assert, InvariantError, type Logger, type PeerId, present } from '../base/index.ts'
import type { NetworkCounters } from './counters.ts'
import { describeLibp2pError } from './failure.ts'
import type { LogThrottle } from './log-throttle.ts'
import type { PeerEvent } from './peer-facts.ts'
import { PROTOCOLS, type Protocol } from './protocols.ts'

export type MessageHandler = (from: PeerId, message: Uint8Array) => void | Promise<void>
export type PeerHandler = (event: PeerEvent) => void
export type GossipHandler = (from: PeerId, message: Uint8Array) => void

interface HandlersInit {
  readonly counters: NetworkCounters
  readonly logger: Logger
  readonly throttle: LogThrottle
}

export class NetworkEventDispatcher {
  private readonly init: HandlersInit
  private readonly ofMessages = new Map<Protocol, MessageHandler>()
  private readonly ofPeers: PeerHandler[] = []
  private readonly ofGossip: GossipHandler[] = []

  constructor(init: HandlersInit) {
    this.init = init
  }

  onMessage(protocol: Protocol, handler: MessageHandler): void {
    assert(!this.ofMessages.has(protocol), `one handler for ${protocol}`)
    this.ofMessages.set(protocol, handler)
  }

  onPeer(handler: PeerHandler): void {
    this.ofPeers.push(handler)
  }

  onGossip(handler: GossipHandler): void {
    this.ofGossip.push(handler)
  }

  assertComplete(): void {
    for (const protocol of PROTOCOLS)
      assert(this.ofMessages.has(protocol), `a handler for ${protocol} is set before the network starts`)
  }

  deliver(peer: PeerId, protocol: Protocol, message: Uint8Array): void | Promise<void> {
    this.init.counters.count('messagesReceived')
    const handler = present(this.ofMessages.get(protocol), 'a handler per protocol')
    const failed = (failure: unknown) => this.onFailure(protocol, failure, peer)
    try {
      return handler(peer, message)?.catch(failed)
    } catch (failure) {
      failed(failure)
    }
  }

  deliverGossip(from: PeerId, message: Uint8Array): void {
    for (const handler of this.ofGossip) {
      try {
        handler(from, message)
      } catch (failure) {
        this.onFailure('gossip', failure, from)
      }
    }
  }

  tellPeer(event: PeerEvent): void {
    this.init.logger.debug({ peer: event.peer }, event.type)
    for (const handler of this.ofPeers) {
      try {
        handler(event)
      } catch (failure) {
        this.onFailure('peer event', failure, event.peer)
      }
    }
  }

  private onFailure(what: string, failure: unknown, peer: PeerId): void {
    if (failure instanceof InvariantError) {
      // A broken invariant has to stop the node. libp2p would swallow the error, so it is thrown outside of its event handler.
      queueMicrotask(() => {
        throw failure
      })
    }
    this.init.counters.count('handlerFailures')
    this.init.throttle.warn(
      `${what} ${peer}`,
      { peer, what, reason: describeLibp2pError(failure) },
      'a handler of messages failed',
    )
  }
}
