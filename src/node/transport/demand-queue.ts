/**
 * Buffers messages of one protocol for peers that are dialled on demand. The messages are sent in order once the peer is connected, and
 * dropped on timeout. Senders resend important messages, as they do after any lost connection.
 */
import { LIMITS, type PeerId } from '../../base/index.ts'
import type { Protocol } from '../../net/index.ts'
import type { Scheduler, SendResult, StopTimer, Transport } from './ports.ts'

/** How long a message waits for a peer to be dialled before the peer counts as unreachable. A dial takes only a few round trips. */
export const ON_DEMAND_DIAL_TIMEOUT_MS = 2000

interface Waiting {
  readonly message: Uint8Array
  /** Called when the message was not sent. */
  readonly dropped: () => void
  readonly cancelTimer: StopTimer
}

export class DialOnDemandQueue {
  private readonly transport: Transport
  private readonly scheduler: Scheduler
  private readonly protocol: Protocol
  private readonly waiting = new Map<PeerId, Waiting[]>()

  constructor(transport: Transport, scheduler: Scheduler, protocol: Protocol) {
    this.transport = transport
    this.scheduler = scheduler
    this.protocol = protocol
    transport.onPeer(({ type, peer }) => {
      if (type === 'connected') this.flush(peer)
    })
  }

  /**
   * Like `Transport.send`, but a message that would have to wait for a dial is kept here for at most `timeoutMs`, and
   * counts as queued.
   */
  send(
    peer: PeerId,
    message: Uint8Array,
    timeoutMs: number,
    dropped: () => void = () => undefined,
  ): Exclude<SendResult, 'dialling'> {
    const sent = this.waiting.has(peer) ? 'dialling' : this.transport.send(peer, this.protocol, message)
    return sent === 'dialling' ? this.hold(peer, message, timeoutMs, dropped) : sent
  }

  /** Keeps a message for a peer that is being dialled already. */
  hold(
    peer: PeerId,
    message: Uint8Array,
    timeoutMs: number,
    dropped: () => void = () => undefined,
  ): 'queued' | 'full' {
    const queue = this.waiting.get(peer) ?? []
    if (queue.length >= LIMITS.demandQueueMessagesMax) return 'full'
    const cancelTimer = this.scheduler.after(timeoutMs, () => this.drop(peer, entry))
    const entry: Waiting = { message, dropped, cancelTimer }
    queue.push(entry)
    this.waiting.set(peer, queue)
    return 'queued'
  }

  private flush(peer: PeerId): void {
    const queue = this.waiting.get(peer) ?? []
    this.waiting.delete(peer)
    for (const { message, dropped, cancelTimer } of queue) {
      cancelTimer()
      if (this.transport.send(peer, this.protocol, message) !== 'queued') dropped()
    }
  }

  private drop(peer: PeerId, entry: Waiting): void {
    const left = (this.waiting.get(peer) ?? []).filter((other) => other !== entry)
    if (left.length > 0) this.waiting.set(peer, left)
    else this.waiting.delete(peer)
    entry.dropped()
  }
}
