import type { TLSSocket } from 'node:tls'
import { CodedError, KiB, MiB } from '../../../../base/index.ts'
import { HEADER_BYTES, type Header, malformed, readHeader } from './wire.ts'

const CAPACITY = 4 * MiB
/** Headroom for the data that Node.js still decrypts and delivers after a pause. */
const MARGIN = 512 * KiB

/** Buffers a connection's bytes, so that chunks of any size can be read without a promise each. A chunk is a view into the buffer, valid until the next `await`. */
export class ByteReader {
  /** Starts small and grows, because a large buffer for each small transfer would keep the garbage collector busy. */
  private buffer = Buffer.allocUnsafe(KiB)
  private start = 0
  private end = 0
  private socket: TLSSocket | undefined
  private isPaused = false
  private ended: Error | undefined
  private waiting: (PromiseWithResolvers<void> & { readonly bytes: number }) | undefined

  /** With `isFed`, the receiver's socket calls `put` itself (`onread`), which saves allocating a buffer per 16 KiB. */
  attach(socket: TLSSocket, isFed: boolean): void {
    this.socket = socket
    if (!isFed) socket.on('data', (bytes: Buffer) => void (this.put(bytes) || socket.pause()))
    socket.on('close', () => this.stop(new CodedError('net.files_interrupted')))
  }

  /** Returns false when the socket has to pause. */
  put(bytes: Uint8Array): boolean {
    if (this.end + bytes.length > this.buffer.length) this.grow(bytes.length)
    this.buffer.set(bytes, this.end)
    this.end += bytes.length
    if (this.waiting !== undefined && this.available >= this.waiting.bytes) this.wake()
    this.isPaused = this.end > CAPACITY - MARGIN
    return !this.isPaused
  }

  get available(): number {
    return this.end - this.start
  }

  /** Waits until `bytes` are buffered. @param bytes at most 1 MiB */
  async wait(bytes: number): Promise<void> {
    if (this.available >= bytes) return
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
    this.start += bytes
    return this.buffer.subarray(this.start - bytes, this.start)
  }

  async header(): Promise<Header> {
    await this.wait(HEADER_BYTES)
    return readHeader(this.take(HEADER_BYTES))
  }

  /** Reads a whole message into a buffer of its own. */
  async payload(length: number, max: number): Promise<Buffer> {
    if (length > max) throw malformed(`a message has ${length} bytes, and at most ${max} are allowed`)
    const payload = Buffer.allocUnsafe(length)
    for (let at = 0; at < length; ) {
      await this.wait(1)
      at += this.take(Math.min(length - at, this.available)).copy(payload, at)
    }
    return payload
  }

  /** Buffered bytes can still be read afterwards. */
  stop(reason: Error): void {
    this.ended ??= reason
    this.waiting?.reject(this.ended)
    this.waiting = undefined
  }

  /** Deferred, so that the reader resumes after all pending socket data has been read, not just the first 16 KiB. */
  private wake(): void {
    const { waiting } = this
    this.waiting = undefined
    setImmediate(() => waiting?.resolve())
  }

  private grow(bytes: number): void {
    const larger = Buffer.allocUnsafe(this.available + bytes + Math.min(CAPACITY, 2 * (this.end + bytes)))
    this.buffer.copy(larger, 0, this.start, this.end)
    this.end -= this.start
    this.start = 0
    this.buffer = larger
  }
}
