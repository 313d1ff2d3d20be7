/**
 * A stream of bytes to another node, with the behaviour of a TCP connection: each side ends its own direction, a reset
 * ends both at once, and a slow reader slows the writer.
 *
 * On the libp2p stream are frames: a kind (1 byte), a number (unsigned, 32 bits, big endian), and for `data` as many
 * bytes. `credit` allows the other side to send that many more bytes, and `end` ends one direction. A reset of the libp2p
 * stream is a reset here. js-libp2p's own back-pressure is not reliable (ADR 0001).
 *
 * Written bytes are not copied, so they must not change afterwards.
 */
import { Duplex } from 'node:stream'
import type { Stream } from '@libp2p/interface'
import { CodedError, countStreamedBytes, KiB, LIMITS } from '../base/index.ts'
import type { StreamWindowBudget } from './active-streams.ts'
import type { TrafficCounts } from './counters.ts'
import { joinWriteBuffers } from './parts.ts'
import type { ReceiveWindowPool } from './window-pool.ts'
import type { ScheduledBulkWriter, WriteScheduler } from './write-turns.ts'

const KINDS = { data: 1, credit: 2, end: 3 } as const
const HEADER_BYTES = 5

/** The readable high-water mark. It must be small enough that credit is returned even with the smallest window, or both sides would deadlock. */
const UNREAD_BYTES = 16 * KiB

interface Write {
  readonly chunks: Uint8Array[]
  readonly done: () => void
}

/** State shared by the streams of one connection. `pool` is shared by the whole node. */
export interface SharedStreamState {
  readonly pool: ReceiveWindowPool
  readonly turns: WriteScheduler
  readonly active: StreamWindowBudget
  readonly traffic: TrafficCounts
}

export class ByteStream extends Duplex implements ScheduledBulkWriter {
  private readonly stream: Stream
  private readonly shares: SharedStreamState
  /** The receive window: the maximum bytes that the other side may have sent and this side not yet read. Reserved in `pool`. */
  private window: number = LIMITS.streamWindowBytesMin
  /** Bytes that the other side may still send. */
  private allowed = this.window
  /** Bytes that this side may still send. */
  private credit: number = LIMITS.streamWindowBytesMin
  private readonly header = Buffer.alloc(HEADER_BYTES)
  private headerFilled = 0
  /** Bytes of the current `data` frame that have not arrived. */
  private dataLeft = 0
  private readSinceGrowth = 0
  private otherHasEnded = false
  private waiting: Write | undefined

  /** @param shares the connection's shared state. The caller must have reserved the minimum window in `shares.pool`; destroying the stream releases it. */
  constructor(stream: Stream, shares: SharedStreamState) {
    super({ readableHighWaterMark: UNREAD_BYTES, writableHighWaterMark: LIMITS.streamWindowBytesMin })
    this.stream = stream
    this.shares = shares
    stream.addEventListener('message', ({ data }) => {
      for (const chunk of data instanceof Uint8Array ? [data] : data) this.onBytes(chunk)
    })
    stream.addEventListener('drain', () => shares.turns.goOn())
    stream.addEventListener('close', () => this.onClosed())
    if (stream.status !== 'open') this.onClosed()
  }

  /** Grants credit in a microtask, because Node calls `_read` before it removes the consumed data from the buffer. */
  override _read(): void {
    queueMicrotask(() => this.grant())
  }

  override _writev(writes: { chunk: Uint8Array }[], done: () => void): void {
    this.waiting = { chunks: writes.map(({ chunk }) => chunk), done }
    this.shares.turns.ask(this)
  }

  override _final(done: () => void): void {
    this.sendFrame('end', 0)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const { pool, turns, active } = this.shares
    pool.give(this.window)
    turns.leave(this)
    active.leave(this)
    const { stream } = this
    if (this.readableEnded && this.writableFinished) stream.close().catch(() => undefined)
    else if (stream.status === 'open' || stream.status === 'closing')
      stream.abort(new CodedError('operation.cancelled', { what: 'the stream' }))
    done(error)
  }

  private onClosed(): void {
    // If both directions have ended, the close is normal and buffered data stays readable.
    if (!(this.otherHasEnded && this.writableFinished)) this.break('the stream was reset')
  }

  private break(reason: string): void {
    this.destroy(new Error(reason))
  }

  private onBytes(chunk: Uint8Array): void {
    countStreamedBytes('in', chunk.length)
    this.shares.traffic.bytesReceived += chunk.length
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    let at = 0
    while (at < bytes.length && !this.destroyed) {
      if (this.dataLeft > 0) {
        const part = bytes.subarray(at, at + this.dataLeft)
        at += part.length
        this.dataLeft -= part.length
        this.readSinceGrowth += part.length
        this.shares.active.carried(this)
        this.push(part)
        continue
      }
      const filled = bytes.copy(this.header, this.headerFilled, at)
      at += filled
      this.headerFilled += filled
      if (this.headerFilled < HEADER_BYTES) return
      this.headerFilled = 0
      this.onHeader(this.header.readUInt8(0), this.header.readUInt32BE(1))
    }
  }

  private onHeader(kind: number, value: number): void {
    if (kind === KINDS.credit) {
      this.credit += value
      this.shares.turns.goOn()
    } else if (kind === KINDS.data && value <= this.allowed && !this.otherHasEnded) {
      this.allowed -= value
      this.dataLeft = value
    } else if (kind === KINDS.end && !this.otherHasEnded) {
      this.otherHasEnded = true
      this.push(null)
    } else this.break('the other side broke the rules of the stream')
  }

  /** Grants credit for the data that was read, at least a quarter of the window at a time, so that few frames are needed. */
  private grant(): void {
    if (this.otherHasEnded || this.destroyed) return
    const held = this.allowed + this.dataLeft + this.readableLength
    this.resize(held)
    const space = this.window - held
    if (space < this.window / 4) return
    this.allowed += space
    this.sendFrame('credit', space)
  }

  /**
   * Adjusts the receive window. It grows (at most doubling) after each full window received, because high-latency links need more data in
   * flight. It shrinks when other streams on the connection are active, but never below the credit already granted.
   */
  private resize(held: number): void {
    const { pool, active } = this.shares
    const { windowMax } = active
    if (this.window > windowMax) {
      const smaller = Math.min(this.window, Math.max(windowMax, held))
      pool.give(this.window - smaller)
      this.window = smaller
    } else if (this.readSinceGrowth >= this.window) {
      const more = Math.min(this.window, windowMax - this.window)
      if (!pool.takeMore(more)) return
      this.window += more
      this.readSinceGrowth = 0
    }
  }

  get isBlocked(): boolean {
    return this.credit === 0 || this.stream.writableNeedsDrain
  }

  writePart(bytesMax: number): number {
    if (this.waiting === undefined || this.destroyed) return 0
    const { chunks, done } = this.waiting
    const parts = takeBytes(chunks, Math.min(this.credit, bytesMax))
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    this.credit -= bytes
    if (chunks.length === 0) this.waiting = undefined
    const hasSpace = this.sendFrame('data', bytes, parts)
    if (chunks.length === 0) done()
    else this.shares.turns.ask(this)
    return hasSpace ? bytes : 0
  }

  /** Sends one frame. @returns false if libp2p signals backpressure, or the stream has ended. */
  private sendFrame(kind: keyof typeof KINDS, value: number, data: readonly Uint8Array[] = []): boolean {
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.writeUInt32BE(value, header.writeUInt8(KINDS[kind]))
    const frame = joinWriteBuffers([header, ...data])
    countStreamedBytes('out', frame.length)
    this.shares.traffic.bytesSent += frame.length
    try {
      return this.stream.send(frame)
    } catch {
      this.break('the stream has ended')
      return false
    }
  }
}

/** Removes up to `bytesMax` from the front of `chunks`. */
function takeBytes(chunks: Uint8Array[], bytesMax: number): Uint8Array[] {
  let space = bytesMax
  for (const [at, chunk] of chunks.entries()) {
    if (chunk.length > space) {
      chunks[at] = chunk.subarray(space)
      return [...chunks.splice(0, at), chunk.subarray(0, space)]
    }
    space -= chunk.length
  }
  return chunks.splice(0)
}
