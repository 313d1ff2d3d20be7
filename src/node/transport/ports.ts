/**
 * The drivers reach the world through these interfaces, so that a simulation can run the same drivers over a virtual network and clock.
 * `MeshNetwork` in `net/` implements `Transport` as it is.
 */
import type { Duplex } from 'node:stream'
import type { PeerId } from '../../base/index.ts'
import type { LinkFacts, PeerEvent, Protocol, SendResult } from '../../net/index.ts'

export type { PeerEvent, SendResult }

export interface Transport {
  readonly self: PeerId
  isConnected(peer: PeerId): boolean
  /** Connected, or connected to as soon as something is sent. False for a neighbour that cannot be reached now. */
  canReach(peer: PeerId): boolean
  connectedPeers(): readonly PeerId[]
  /** Messages arrive in order per peer and protocol. A message is lost only together with the connection. */
  send(peer: PeerId, protocol: Protocol, message: Uint8Array): SendResult
  /** The sender may continue when the returned promise has settled. This is the back-pressure. */
  onMessage(protocol: Protocol, handler: (from: PeerId, message: Uint8Array) => void | Promise<void>): void
  /**
   * The peers to stay connected to; replaces the earlier list. Before the first call the node stays connected to all
   * peers.
   */
  setNeighbours(peers: readonly PeerId[]): void
  /**
   * Keeps or makes a connection for the next `forMs`. @returns false when too many are wanted, or the peer is not
   * known.
   */
  want(peer: PeerId, forMs: number): boolean
  /** Ends the connection to a silent peer. A neighbour is dialled again. */
  hangUp(peer: PeerId): void
  /** Tries to replace the connection to a suspected neighbour. Absent in simulated networks. */
  doubt?(peer: PeerId): void
  onPeer(handler: (event: PeerEvent) => void): void
  /** `undefined` without a connection, or where the network knows no addresses. */
  linkOf(peer: PeerId): LinkFacts | undefined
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

/**
 * Timers. A callback never runs before the call that made it has returned. With a delay of 0 it runs after everything
 * that has already arrived was handled.
 */
export interface Scheduler {
  /**
   * Milliseconds during which this process could have run. The clock of leases is another one, which also counts sleep.
   */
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
