/** The drivers' interfaces to the network and timers, which a simulation replaces with virtual ones. `MeshNetwork` in `net/` implements `Transport` directly. */
import type { Duplex } from 'node:stream'
import type { PeerId } from '../../base/index.ts'
import type {
  Greeting,
  PeerConnectionInfo,
  PeerEvent,
  Protocol,
  RelayRules,
  SendResult,
} from '../../net/index.ts'

export type { PeerEvent, SendResult }

export interface Transport {
  readonly self: PeerId
  isConnected(peer: PeerId): boolean
  /** Whether the peer is connected or can be dialled on demand. False for a neighbour that is currently unreachable. */
  canReach(peer: PeerId): boolean
  connectedPeers(): readonly PeerId[]
  /** Messages arrive in order per peer and protocol. A message is lost only together with the connection. */
  send(peer: PeerId, protocol: Protocol, message: Uint8Array): SendResult
  /** A handler applies backpressure by returning a promise: the sender continues only after the promise has settled. */
  onMessage(protocol: Protocol, handler: (from: PeerId, message: Uint8Array) => void | Promise<void>): void
  /**
   * The peers to stay connected to; replaces the earlier list. Before the first call the node stays connected to all
   * peers.
   */
  setNeighbours(peers: readonly PeerId[]): void
  /** Opens or keeps a connection for the next `forMs`. @returns false if too many connections are requested or the peer is unknown. */
  want(peer: PeerId, forMs: number): boolean
  /** Ends the connection to a silent peer. A neighbour is dialled again. */
  hangUp(peer: PeerId): void
  /** Tries to replace the connection to a suspected neighbour. Absent in simulated networks. */
  doubt?(peer: PeerId): void
  /** Absent in networks without relays. */
  setRelayRules?(rules: RelayRules): void
  /** Absent in simulated networks, which have one protocol. */
  onGreeting?(handler: (peer: PeerId, greeting: Greeting) => void): void
  onPeer(handler: (event: PeerEvent) => void): void
  /** Returns the network path and addresses of the peer's connection. `undefined` if disconnected, or if the transport has no addresses. */
  linkOf(peer: PeerId): PeerConnectionInfo | undefined
  publish(message: Uint8Array): Promise<void>
  onGossip(handler: (from: PeerId, message: Uint8Array) => void): void
}

/** Streams of bytes to connected peers, each like a TCP connection. A simulation has none. */
export interface ByteStreams {
  /** @throws CodedError `net.peer_unreachable`, `limit.exceeded` */
  open(peer: PeerId, signal: AbortSignal): Promise<Duplex>
  onStream(handler: (from: PeerId, stream: Duplex) => void): void
}

export type StopTimer = () => void

/** Timers. A callback never runs synchronously. With a delay of 0, it runs after all input that has already arrived is handled. */
export interface Scheduler {
  /** Monotonic milliseconds, excluding system sleep. Leases use a different clock, which includes sleep. */
  now(): number
  every(periodMs: number, callback: () => void): StopTimer
  after(delayMs: number, callback: () => void): StopTimer
}

export class SystemScheduler implements Scheduler {
  now(): number {
    return performance.now()
  }

  every(periodMs: number, callback: () => void): StopTimer {
    const timer = setInterval(callback, periodMs)
    return () => clearInterval(timer)
  }

  after(delayMs: number, callback: () => void): StopTimer {
    if (delayMs === 0) {
      const immediate = setImmediate(callback)
      return () => clearImmediate(immediate)
    }
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  }
}

export const sleep = (scheduler: Pick<Scheduler, 'after'>, ms: number): Promise<void> =>
  new Promise((resolve) => scheduler.after(ms, resolve))
