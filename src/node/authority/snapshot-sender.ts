/**
 * Sends snapshots to followers, in chunks over a stream of their own, so that heartbeats do not wait behind them. The transport's
 * queue limits the speed: when it is full, the next chunk waits, and only the snapshot itself is kept here.
 *
 * The follower reports the installed snapshot like an append, so this class does not learn of success. A transfer fails when the
 * connection closes, when the follower refuses it, or after a timeout. The timeout covers a follower that has lost power. A false
 * timeout only causes the snapshot to be sent again.
 */
import { LIMITS, type PeerId } from '../../base/index.ts'
import type { Scheduler, SendResult, StopTimer } from '../transport/ports.ts'
import { buildSnapshotChunk, encodeSnapshotFrame } from './snapshot-frames.ts'

interface SnapshotSenderInit {
  readonly scheduler: Scheduler
  readonly send: (peer: PeerId, frame: Uint8Array) => SendResult
  /** Called when the transfer to the peer has failed. */
  readonly failed: (peer: PeerId) => void
}

interface Transfer {
  readonly id: number
  /** The encoded snapshot message. It is emptied, to free memory, once all chunks are queued. */
  message: Uint8Array
  offset: number
  /** Cancels the transfer's retry or timeout timer. */
  cancel: StopTimer | undefined
}

/** Retry interval while the send queue is full. The queue holds tenths of a second of traffic, so polling faster would only waste time. */
const RETRY_MS = 20

export class SnapshotSender {
  private readonly init: SnapshotSenderInit
  private readonly transfers = new Map<PeerId, Transfer>()
  private lastId = 0

  constructor(init: SnapshotSenderInit) {
    this.init = init
  }

  /** Whether another transfer may start. Transfers are limited because each holds its snapshot in memory. */
  get hasCapacity(): boolean {
    let active = 0
    for (const { message } of this.transfers.values()) if (message.byteLength > 0) active++
    return active < LIMITS.snapshotsSentAtOnceMax
  }

  /** Starts sending an encoded snapshot message to `peer`, replacing any transfer to that peer that is in progress. */
  start(peer: PeerId, message: Uint8Array): void {
    this.forget(peer)
    this.lastId++
    const transfer: Transfer = { id: this.lastId, message, offset: 0, cancel: undefined }
    this.transfers.set(peer, transfer)
    this.proceed(peer, transfer)
  }

  /** Aborts transfer `id` and reports it as failed. Does nothing if it is no longer the peer's current transfer. */
  refused(peer: PeerId, id: number): void {
    if (this.transfers.get(peer)?.id !== id) return
    this.forget(peer)
    this.init.failed(peer)
  }

  /** Drops the transfer without calling `failed`, for example after a disconnect, which the Raft core already knows about. */
  forget(peer: PeerId): void {
    this.transfers.get(peer)?.cancel?.()
    this.transfers.delete(peer)
  }

  /** Drops all transfers. Called when this node stops being the leader. */
  forgetAll(): void {
    for (const peer of [...this.transfers.keys()]) this.forget(peer)
  }

  private proceed(peer: PeerId, transfer: Transfer): void {
    while (this.transfers.get(peer) === transfer && transfer.offset < transfer.message.byteLength) {
      const frame = encodeSnapshotFrame(buildSnapshotChunk(transfer.id, transfer.message, transfer.offset))
      const result = this.init.send(peer, frame)
      if (result === 'full') {
        transfer.cancel = this.init.scheduler.after(RETRY_MS, () => this.proceed(peer, transfer))
        return
      }
      if (result !== 'queued') {
        this.refused(peer, transfer.id)
        return
      }
      transfer.offset += LIMITS.snapshotChunkBytesMax
    }
    if (this.transfers.get(peer) !== transfer) return
    transfer.message = new Uint8Array(0)
    const giveUp = (): void => this.refused(peer, transfer.id)
    transfer.cancel = this.init.scheduler.after(LIMITS.snapshotAnswerMsMax, giveUp)
  }
}
