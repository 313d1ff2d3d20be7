/**
 * Sends messages to one peer on one protocol, over one connection.
 *
 * This class owns a bounded queue and a libp2p stream, which it reopens after a reset. It writes a frame only when the
 * receiver's credit covers it and libp2p accepts more data, so libp2p buffers at most one window. Small messages of one
 * turn of the event loop are sent in one write.
 *
 * When a stream ends, queued and partly written messages are dropped and counted. The receiver may have got the last
 * ones or not. So every protocol retries by its own rules (Raft, request ids, journals), and a retry here would only
 * look like a guarantee.
 */
import type { Stream } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import {
  backoffMs,
  CodedError,
  countStreamedBytes,
  LIMITS,
  type Logger,
  type Random,
  withJitter,
} from '../base/index.ts'
import type { NetworkCounters, TrafficCounts } from './counters.ts'
import { describeLibp2pError } from './failure.ts'
import { type CreditViolation, encodeFrames, SendCreditTracker } from './frame.ts'
import type { NetSettings } from './settings.ts'
import type { ScheduledBulkWriter, WriteScheduler } from './write-turns.ts'

interface OutboundStreamInit {
  /** Opens a negotiated stream on the connection. */
  readonly open: (signal: AbortSignal) => Promise<Stream>
  readonly settings: NetSettings
  readonly random: Random
  readonly counters: NetworkCounters
  readonly traffic: TrafficCounts
  /** Set for a bulk-data protocol: a backlog larger than one write is sent through this round-robin scheduler. */
  readonly turns: WriteScheduler | undefined
  readonly logger: Logger
  /** Called when the receiver first answers on the current stream, which shows that it admits this node and is reading. */
  readonly onReady: () => void
  /** Called after the receiver sent an invalid credit word and the stream was reset. */
  readonly onViolation: (violation: CreditViolation) => void
  /** Called after `reopenAttemptsMax` consecutive failures to open the stream. */
  readonly onHopeless: (reason: string) => void
}

export class OutboundStream implements ScheduledBulkWriter {
  private readonly init: OutboundStreamInit
  private readonly queue: Uint8Array[] = []
  private queuedBytes = 0
  /** The unsent remainder of a partial write. Its flow-control credit has already been deducted. */
  private unwritten: Uint8ArrayList | undefined
  private stream: Stream | undefined
  private account: SendCreditTracker
  private failures = 0
  private timer: NodeJS.Timeout | undefined
  private isFlushing = false
  private isClosed = false

  constructor(init: OutboundStreamInit) {
    this.init = init
    this.account = new SendCreditTracker(LIMITS.peerCreditBytesMax)
  }

  open(): void {
    void this.attach()
  }

  /** Queues `message`, which must not change afterwards, or returns `full`. */
  send(message: Uint8Array): 'queued' | 'full' {
    const { queueMessagesMax, queueBytesMax } = this.init.settings
    const isFull =
      this.queue.length >= queueMessagesMax || this.queuedBytes + message.byteLength > queueBytesMax
    if (isFull) {
      this.init.counters.count('queueFull')
      return 'full'
    }
    this.queue.push(message)
    this.queuedBytes += message.byteLength
    this.flushSoon()
    return 'queued'
  }

  get isBlocked(): boolean {
    const { stream, account } = this
    const next = this.queue[0]
    if (stream === undefined || stream.writableNeedsDrain) return true
    if (this.unwritten !== undefined) return false
    return next === undefined || !account.isOpen || !account.canPay(next.byteLength)
  }

  writePart(bytesMax: number): number {
    const taken = this.write(bytesMax)
    this.flush()
    return taken
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    clearTimeout(this.timer)
    this.detach('the connection closed')
  }

  private async attach(): Promise<void> {
    const { open, settings } = this.init
    try {
      const stream = await open(AbortSignal.timeout(settings.confirmTimeoutMs))
      if (this.isClosed) {
        stream.abort(new CodedError('operation.cancelled', { what: 'opening a stream' }))
        return
      }
      this.listen(stream)
    } catch (failure) {
      this.retry(describeLibp2pError(failure))
    }
  }

  private listen(stream: Stream): void {
    const isCurrent = () => this.stream === stream
    this.stream = stream
    this.account = new SendCreditTracker(LIMITS.peerCreditBytesMax)
    stream.addEventListener('message', ({ data }) => {
      if (isCurrent()) this.onCredit(data.subarray())
    })
    stream.addEventListener('drain', () => {
      if (isCurrent()) this.flushSoon()
    })
    stream.addEventListener('remoteCloseWrite', () => {
      if (isCurrent()) this.retry('the receiver ended the stream')
    })
    stream.addEventListener('close', ({ error }) => {
      if (isCurrent()) this.retry(error === undefined ? 'the stream closed' : describeLibp2pError(error))
    })
    this.timer = setTimeout(
      () => this.retry('the receiver did not answer'),
      this.init.settings.confirmTimeoutMs,
    )
    if (stream.status !== 'open') this.retry(`the stream is ${stream.status}`)
  }

  private onCredit(words: Uint8Array): void {
    const wasOpen = this.account.isOpen
    const violation = this.account.push(words)
    if (violation !== undefined) {
      this.retry(violation)
      this.init.onViolation(violation)
      return
    }
    if (!this.account.isOpen) return
    if (!wasOpen) {
      clearTimeout(this.timer)
      this.timer = setTimeout(() => this.onStable(), this.init.settings.stableMs)
      this.init.onReady()
    }
    this.flushSoon()
  }

  /** Resets the failure count once the stream has lasted `stableMs`. The delay ensures that a peer that resets every stream is disconnected. */
  private onStable(): void {
    this.failures = 0
  }

  private flushSoon(): void {
    if (this.isFlushing || this.stream === undefined) return
    this.isFlushing = true
    queueMicrotask(() => {
      this.isFlushing = false
      this.flush()
    })
  }

  private flush(): void {
    const { turns } = this.init
    const bytes = this.queuedBytes + (this.unwritten?.byteLength ?? 0)
    if (turns !== undefined && bytes > LIMITS.peerWriteBytesMax) turns.ask(this)
    else while (!this.isBlocked) this.write(Number.POSITIVE_INFINITY)
  }

  /** @returns the number of bytes written, or 0 if the connection is full, like `writePart`. */
  private write(bytesMax: number): number {
    const messages = this.unwritten === undefined ? this.takeAffordable() : []
    try {
      const frames = this.unwritten ?? encodeFrames(messages)
      this.unwritten = frames.byteLength > bytesMax ? frames.sublist(bytesMax) : undefined
      const part = this.unwritten === undefined ? frames : frames.sublist(0, bytesMax)
      countStreamedBytes('out', part.byteLength)
      const hasSpace = this.stream?.send(part) === true
      this.init.counters.count('messagesSent', messages.length)
      this.init.traffic.messagesSent += messages.length
      this.init.traffic.bytesSent += part.byteLength
      return hasSpace ? part.byteLength : 0
    } catch (failure) {
      this.init.counters.count('messagesDropped', messages.length)
      this.retry(describeLibp2pError(failure))
      return 0
    }
  }

  /** Dequeues as many messages as one write and the flow-control credit allow. A single large message may take several writes. */
  private takeAffordable(): readonly Uint8Array[] {
    let count = 0
    let bytes = 0
    for (const message of this.queue) {
      if (count > 0 && bytes + message.byteLength > LIMITS.peerWriteBytesMax) break
      if (!this.account.canPay(message.byteLength)) break
      this.account.pay(message.byteLength)
      bytes += message.byteLength
      count += 1
    }
    this.queuedBytes -= bytes
    return this.queue.splice(0, count)
  }

  /** Reopens the stream with back-off after it failed or could not be opened. */
  private retry(reason: string): void {
    if (this.isClosed) return
    clearTimeout(this.timer)
    this.detach(reason)
    this.failures += 1
    const { settings, random, logger } = this.init
    logger.debug({ reason, failures: this.failures }, 'an outbound stream ended')
    if (this.failures >= settings.reopenAttemptsMax) {
      this.init.onHopeless(reason)
      return
    }
    const pauseMs = withJitter(random, backoffMs(this.failures, settings.reopenMsMin, settings.reopenMsMax))
    this.timer = setTimeout(() => {
      this.init.counters.count('streamsReopened')
      void this.attach()
    }, pauseMs)
  }

  private detach(reason: string): void {
    const stream = this.stream
    this.stream = undefined
    if (this.queue.length > 0) this.init.counters.count('messagesDropped', this.queue.length)
    this.queue.length = 0
    this.queuedBytes = 0
    this.unwritten = undefined
    if (stream?.status === 'open' || stream?.status === 'closing')
      stream.abort(new CodedError('operation.cancelled', { what: `the stream (${reason})` }))
  }
}
