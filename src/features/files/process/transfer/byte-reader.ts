import type { TLSSocket } from 'node:tls'
import { CodedError, KiB, MiB } from '../../../../base/index.ts'
import { unpackMessages } from './compression.ts'
import {
  HEADER_BYTES,
  type Header,
  malformedTransferError,
  PACK_BYTES,
  readHeader,
  TRANSFER_MESSAGE,
} from './wire.ts'

const CAPACITY = 4 * MiB
/** Spare buffer space for the data that Node.js still decrypts and delivers after the socket is paused. */
const MARGIN = 512 * KiB

/** Buffers a connection's bytes, so that chunks of any size can be read without a promise each. A chunk is a view into the buffer, valid until the next `await`. */
export class ByteReader {
  /** Starts small and grows, because a large buffer for each small transfer would keep the garbage collector busy. */
  private buffer = Buffer.allocUnsafe(KiB)
  private start = 0
  private end = 0
  /** The unread rest of a `packed` message. It is read before the buffer. */
  private unpacked: Buffer = Buffer.alloc(0)
  private socket: TLSSocket | undefined
  private isPaused = false
  private ended: Error | undefined
  private waiting: (PromiseWithResolvers<void> & { readonly bytes: number }) | undefined

  static of(bytes: Uint8Array): ByteReader {
    const reader = new ByteReader()
    reader.put(bytes)
    reader.stop(malformedTransferError('a message ends too early'))
    return reader
  }

  /** Starts reading from a socket. With `isFed`, the socket's `onread` calls `put` directly, which avoids an allocation per 16 KiB. */
  attach(socket: TLSSocket, isFed: boolean): void {
    this.socket = socket
    if (!isFed) socket.on('data', (bytes: Buffer) => void (this.put(bytes) || socket.pause()))
    socket.on('close', () => this.stop(new CodedError('net.files_interrupted')))
  }

  /** Appends received bytes. Returns false if the buffer is nearly full and the socket must pause. */
  put(bytes: Uint8Array): boolean {
    if (this.end + bytes.length > this.buffer.length) this.grow(bytes.length)
    this.buffer.set(bytes, this.end)
    this.end += bytes.length
    if (this.waiting !== undefined && this.available >= this.waiting.bytes) this.wake()
    this.isPaused = this.end > CAPACITY - MARGIN
    return !this.isPaused
  }

  get available(): number {
    return this.unpacked.length || this.end - this.start
  }

  /** Waits until `bytes` are buffered. @param bytes at most 1 MiB */
  async wait(bytes: number): Promise<void> {
    if (this.available >= bytes) return
    if (this.unpacked.length > 0) throw malformedTransferError('a compressed message ends too early')
    if (this.ended !== undefined) throw this.ended
    this.buffer.copyWithin(0, this.start, this.end)
    this.end -= this.start
    this.start = 0
    this.waiting = { bytes, ...Promise.withResolvers<void>() }
    if (this.isPaused) this.socket?.resume()
    this.isPaused = false
    await this.waiting.promise
  }

  /** Consumes bytes that are already buffered. */
  take(bytes: number): Buffer {
    const { unpacked } = this
    if (unpacked.length > 0) {
      this.unpacked = unpacked.subarray(bytes)
      return unpacked.subarray(0, bytes)
    }
    this.start += bytes
    return this.buffer.subarray(this.start - bytes, this.start)
  }

  /** @param packedBytesMax what a `packed` message may hold here. */
  async header(packedBytesMax = PACK_BYTES): Promise<Header> {
    const isPacked = this.unpacked.length > 0
    await this.wait(HEADER_BYTES)
    const header = readHeader(this.take(HEADER_BYTES))
    if (header.kind !== TRANSFER_MESSAGE.packed || isPacked) return header
    this.unpacked = unpackMessages(await this.payload(header.length, packedBytesMax), packedBytesMax)
    if (this.unpacked.length === 0) throw malformedTransferError('a compressed message is empty')
    return this.header()
  }

  /** Reads a whole message into a buffer of its own. */
  async payload(length: number, max: number): Promise<Buffer> {
    if (length > max)
      throw malformedTransferError(`a message has ${length} bytes, and at most ${max} are allowed`)
    const payload = Buffer.allocUnsafe(length)
    for (let at = 0; at < length;) {
      await this.wait(1)
      at += this.take(Math.min(length - at, this.available)).copy(payload, at)
    }
    return payload
  }

  /** Ends the input: waits for more data fail with `reason`. Buffered bytes can still be read. */
  stop(reason: Error): void {
    this.ended ??= reason
    this.waiting?.reject(this.ended)
    this.waiting = undefined
  }

  /** Resumes the waiting reader via `setImmediate`, so that all pending socket data is buffered first, not just 16 KiB. */
  private wake(): void {
    const { waiting } = this
    this.waiting = undefined
    setImmediate(() => waiting?.resolve())
  }

  private grow(bytes: number): void {
    const larger = Buffer.allocUnsafe(
      this.end - this.start + bytes + Math.min(CAPACITY, 2 * (this.end + bytes)),
    )
    this.buffer.copy(larger, 0, this.start, this.end)
    this.end -= this.start
    this.start = 0
    this.buffer = larger
  }
}
