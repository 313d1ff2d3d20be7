/**
 * Requests for models on a byte stream between two nodes, one after the other. A frame is its kind (1 byte), its length
 * (32 bits, big endian) and its content.
 *
 * The asking node sends `call` and then the body as `data`. The other one answers with `head`, `data` and `end`, or at
 * any point with `error`, and sends `alive` meanwhile. Resetting the stream cancels the request.
 */
import type { Duplex } from 'node:stream'
import { CodedError, KiB } from '../../../base/index.ts'
import { drained } from '../http/index.ts'
import { ignoreFailures } from '../../../node/peers/connect-ends.ts'

const KINDS = ['call', 'head', 'data', 'end', 'error', 'alive'] as const
type FrameKind = (typeof KINDS)[number]

export const ALIVE_EVERY_MS = 500
const HEADER_BYTES = 5
const CONTENT_BYTES_MAX = 64 * KiB
const NOTHING: Buffer = Buffer.alloc(0)

export const unexpected = (kind: string): CodedError =>
  new CodedError('wire.unknown_type', { what: 'frame of a request for a model', got: kind })

export class CallStream {
  readonly stream: Duplex
  /** If it throws, the stream is reset. */
  onFrame: (kind: FrameKind, content: Buffer) => void = () => this.stream.destroy()
  onClose: () => void = () => undefined
  private unread = NOTHING
  private readonly unsent: Uint8Array[] = []

  constructor(stream: Duplex) {
    this.stream = ignoreFailures(stream)
    stream.on('close', () => this.onClose()).on('end', () => stream.destroy())
    stream.on('data', (chunk: Buffer) => {
      try {
        this.read(chunk)
      } catch {
        stream.destroy()
      }
    })
  }

  /** Frames of the same moment travel in one packet. @returns as `AnswerSink.data` */
  send(kind: FrameKind, content: Uint8Array = NOTHING): Promise<void> | undefined {
    if (this.unsent.length === 0)
      queueMicrotask(() => this.stream.write(Buffer.concat(this.unsent.splice(0))))
    for (let at = 0; at === 0 || at < content.length; at += CONTENT_BYTES_MAX) {
      const part = content.subarray(at, at + CONTENT_BYTES_MAX)
      const header = Buffer.allocUnsafe(HEADER_BYTES)
      header.writeUInt8(KINDS.indexOf(kind))
      header.writeUInt32BE(part.length, 1)
      this.unsent.push(header, part)
    }
    return this.stream.writableNeedDrain ? drained(this.stream) : undefined
  }

  private read(chunk: Buffer): void {
    let bytes = this.unread.length === 0 ? chunk : Buffer.concat([this.unread, chunk])
    while (bytes.length >= HEADER_BYTES && !this.stream.destroyed) {
      const kind = KINDS[bytes.readUInt8()]
      const end = HEADER_BYTES + bytes.readUInt32BE(1)
      if (kind === undefined || end > HEADER_BYTES + CONTENT_BYTES_MAX) throw unexpected(String(kind))
      if (bytes.length < end) break
      this.onFrame(kind, bytes.subarray(HEADER_BYTES, end))
      bytes = bytes.subarray(end)
    }
    this.unread = bytes
  }
}
