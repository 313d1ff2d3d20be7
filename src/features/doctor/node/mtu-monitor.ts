/**
 * Detects paths on which only short messages arrive. A VPN whose MTU exceeds that of its path silently drops every long packet. The two
 * nodes then connect, see each other as alive, and lose the connection as soon as a task prints more than a few lines.
 *
 * Each new connection is probed once, because a connection blocked by long messages is soon re-established.
 */

import type { NodeId, PeerId } from '../../../base/index.ts'
import type { EventSink, Scheduler, StopTimer, Transport } from '../../../node/index.ts'

/** The minimum interval between probes of a peer that keeps reconnecting, or of a path that loses long messages. */
const PAUSE_MS = 60_000

interface LongMessagesInit {
  readonly transport: Pick<Transport, 'onPeer' | 'isConnected'>
  readonly scheduler: Scheduler
  readonly events: EventSink
  readonly nameOf: (peer: PeerId) => NodeId | undefined
  /** Probes whether large messages reach the peer; `undefined` if the probe is not possible. */
  readonly arrive: (peer: PeerId) => Promise<boolean | undefined>
}

export class MtuBlackHoleMonitor {
  private readonly init: LongMessagesInit
  /** Peers probed within the last `PAUSE_MS`. Bounded by the number of nodes in the mesh. */
  private readonly tried = new Map<PeerId, StopTimer>()
  private readonly lossy = new Set<PeerId>()
  private isStopped = false

  constructor(init: LongMessagesInit) {
    this.init = init
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'connected' && !this.tried.has(peer)) void this.probe(peer)
    })
  }

  stop(): void {
    this.isStopped = true
    for (const cancel of this.tried.values()) cancel()
  }

  /** Whether this node's long messages to the peer get lost. */
  areLostTo(peer: PeerId): boolean {
    return this.lossy.has(peer)
  }

  private async probe(peer: PeerId): Promise<void> {
    if (this.isStopped) return
    const { scheduler, transport, arrive } = this.init
    const cancel = scheduler.after(PAUSE_MS, () => {
      this.tried.delete(peer)
      if (this.lossy.has(peer) && transport.isConnected(peer)) void this.probe(peer)
    })
    this.tried.set(peer, cancel)
    // A failed probe is repeated, because a busy machine can time out once.
    const first = await arrive(peer)
    const doArrive = first === false ? await arrive(peer) : first
    if (!this.isStopped && doArrive !== undefined) this.report(peer, !doArrive)
  }

  private report(peer: PeerId, isLossy: boolean): void {
    if (isLossy === this.lossy.has(peer)) return
    if (isLossy) this.lossy.add(peer)
    else this.lossy.delete(peer)
    const type = isLossy ? 'link:long_lost' : 'link:long_arrive'
    this.init.events.record({ kind: 'link', type, node: this.init.nameOf(peer) })
  }
}
