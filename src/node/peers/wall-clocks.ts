/**
 * Tracks the wall clock skew of other machines. Most times are sent as durations, but an admin order carries its issuer's timestamps, and
 * the replicated state carries the leader's. These are converted here before they are compared with the local clock. The skew also
 * identifies machines whose clock is wrong.
 *
 * Each peer's clock is sampled on every new connection and every few minutes. A peer without a sample is assumed to have no skew. The
 * same samples are used to check this machine's boot clock.
 */

import { type Clock, CodedError, type PeerId, type UnixMs, unixMs } from '../../base/index.ts'
import type { ClockSample } from '../../membership/index.ts'
import type { Scheduler, StopTimer, Transport } from '../transport/ports.ts'
import type { Rpc } from './rpc.ts'
import { READ_CLOCK } from './worker-clocks.ts'

/** How often to sample each peer's clock, which bounds how long a clock change goes unnoticed. */
const ASK_EVERY_MS = 5 * 60_000
/** The delay from startup to the second clock sample. It is short because detecting a wrong clock rate takes two samples. */
const ASK_AGAIN_MS = 60_000
const TIMEOUT_MS = 10_000
/** Smaller skews are ignored: unsynchronised clocks drift by seconds, and the round trip adds error. */
const APART_MS_MIN = 2000

interface WallClocksInit {
  readonly rpc: Pick<Rpc, 'request'>
  readonly transport: Pick<Transport, 'onPeer' | 'connectedPeers' | 'self'>
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly onSample: (peer: PeerId, sample: ClockSample) => void
}

export class ClockSkewTracker {
  private readonly init: WallClocksInit
  /** The peer's wall clock minus this machine's monotonic boot clock. At most one entry for each machine in the roster. */
  private readonly offsets = new Map<PeerId, { readonly offsetMs: number; readonly roundTripMs: number }>()
  private cancelAsking: StopTimer | undefined

  constructor(init: WallClocksInit) {
    this.init = init
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'connected') void this.ask(peer)
    })
  }

  start(): void {
    const { scheduler, transport } = this.init
    const askAll = (): void => {
      for (const peer of transport.connectedPeers()) void this.ask(peer)
    }
    this.cancelAsking = scheduler.after(ASK_AGAIN_MS, () => {
      this.cancelAsking = scheduler.every(ASK_EVERY_MS, askAll)
      askAll()
    })
  }

  stop(): void {
    this.cancelAsking?.()
  }

  /** How far the peer's wall clock is ahead of this machine's; negative if behind. 0 if the skew is negligible or unknown. */
  aheadMs(peer: PeerId): number {
    const { clock } = this.init
    const sample = this.offsets.get(peer)
    if (sample === undefined) return 0
    const aheadMs = Math.round(sample.offsetMs + clock.now() - clock.wall())
    // A request that was delayed in one direction looks like a skew.
    return Math.abs(aheadMs) < Math.max(APART_MS_MIN, sample.roundTripMs) ? 0 : aheadMs
  }

  /** Converts a timestamp from the peer's wall clock to this machine's wall clock. */
  readonly here = (peer: PeerId, time: UnixMs): UnixMs => unixMs(time - this.aheadMs(peer))

  /** The time on the peer's clock now. */
  nowAt(peer: PeerId | undefined): UnixMs {
    const wall = this.init.clock.wall()
    return peer === undefined ? wall : unixMs(wall + this.aheadMs(peer))
  }

  /** The time that more than half of the clocks have reached, among this machine and the connected peers that count. */
  majorityNow(counts: (peer: PeerId) => boolean): UnixMs {
    const { transport, clock } = this.init
    const skews = [0, ...[...transport.connectedPeers()].filter(counts).map((peer) => this.aheadMs(peer))]
    return unixMs(clock.wall() + (skews.sort((a, b) => b - a)[Math.floor(skews.length / 2)] ?? 0))
  }

  private async ask(peer: PeerId): Promise<void> {
    const { rpc, clock, onSample } = this.init
    const sentAt = clock.now()
    try {
      const { life, clockMs, wallMs } = await rpc.request(peer, READ_CLOCK, undefined, TIMEOUT_MS)
      const answeredAt = clock.now()
      this.offsets.set(peer, {
        offsetMs: wallMs - (sentAt + answeredAt) / 2,
        roundTripMs: answeredAt - sentAt,
      })
      onSample(peer, { life, clockMs, wallMs, sentAt, answeredAt, ownWallMs: clock.wall() })
    } catch (thrown) {
      // The peer has disconnected. The next poll tries again.
      if (!(thrown instanceof CodedError)) throw thrown
    }
  }
}
