import type { Readable, Writable } from 'node:stream'
import type { z } from 'zod'
import {
  type CodedError,
  countStreamedBytes,
  decodeZeroCopy,
  encodeZeroCopy,
  LIMITS,
  limitExceeded,
  toCodedError,
  validateDecoded,
} from '../base/index.ts'

/** A frame on a pipe: 4 bytes of length, big-endian, then the CBOR of one message. */
const HEADER_BYTES = 4
const WHAT = 'guardian message'

export class FrameWriter {
  private readonly pipe: Writable

  constructor(pipe: Writable) {
    this.pipe = pipe
  }

  /** @throws CodedError `limit.exceeded`: the message is larger than a frame may be; nothing was written. */
  write(message: object): void {
    const parts = partsOf(message)
    if (!this.pipe.writable) return
    this.pipe.cork()
    for (const part of parts) this.pipe.write(part)
    this.pipe.uncork()
  }

  /** Resolves when all writes so far have been flushed to the OS, or the pipe is closed. */
  flushed(): Promise<void> {
    return new Promise((resolve) => this.pipe.write('', () => resolve()))
  }

  /** Bytes not yet flushed to the OS. */
  get queuedBytes(): number {
    return this.pipe.writableLength
  }
}

/** Encodes a frame into a single buffer, for callers without a `FrameWriter`. @throws CodedError `limit.exceeded` */
export function encodePipeFrame(message: object): Uint8Array {
  return Buffer.concat(partsOf(message))
}

function partsOf(message: object): readonly Uint8Array[] {
  const body = encodeZeroCopy(message)
  const bytes = body.reduce((sum, { length }) => sum + length, 0)
  if (bytes > LIMITS.execFrameBytesMax) throw tooLarge(bytes)
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header.writeUInt32BE(bytes)
  countStreamedBytes('out', bytes)
  return [header, ...body]
}

/** Splits a stream of bytes into the frames that `encodePipeFrame` made. */
export function createFrameSplitter(onFrame: (frame: Uint8Array) => void): (piece: Buffer) => void {
  const frames = new FrameSplitter()
  return (piece) => frames.push(piece, onFrame)
}

/**
 * Calls `onMessage` for each frame of `pipe`, and `onMalformed` once when the bytes are not a valid frame. Everything
 * after that is discarded.
 */
export function readFrames<Schema extends z.ZodType>(
  pipe: Readable,
  schema: Schema,
  onMessage: (message: z.output<Schema>) => void,
  onMalformed: (error: CodedError) => void,
): void {
  const frames = new FrameSplitter()
  let malformed = false
  pipe.on('data', (piece: Buffer) => {
    if (malformed) return
    const messages: z.output<Schema>[] = []
    let error: CodedError | undefined
    try {
      frames.push(piece, (frame) => messages.push(validateDecoded(schema, decodeZeroCopy(frame, WHAT), WHAT)))
    } catch (thrown) {
      malformed = true
      error = toCodedError(thrown)
    }
    for (const message of messages) onMessage(message)
    if (error !== undefined) onMalformed(error)
  })
}

class FrameSplitter {
  private pieces: Buffer[] = []
  private length = 0
  /** How many bytes must arrive before decoding: the next frame's size, or the header's size while that is unknown. */
  private wanted = HEADER_BYTES

  push(piece: Buffer, onFrame: (frame: Buffer) => void): void {
    countStreamedBytes('in', piece.length)
    this.pieces.push(piece)
    this.length += piece.length
    if (this.length < this.wanted) return
    let bytes = this.pieces.length === 1 ? piece : Buffer.concat(this.pieces, this.length)
    for (;;) {
      this.wanted = frameBytes(bytes)
      if (bytes.length < this.wanted) break
      onFrame(bytes.subarray(HEADER_BYTES, this.wanted))
      bytes = bytes.subarray(this.wanted)
    }
    this.pieces = [bytes]
    this.length = bytes.length
  }
}

function frameBytes(bytes: Buffer): number {
  if (bytes.length < HEADER_BYTES) return HEADER_BYTES
  const size = bytes.readUInt32BE(0)
  if (size > LIMITS.execFrameBytesMax) throw tooLarge(size)
  return HEADER_BYTES + size
}

function tooLarge(got: number): CodedError {
  return limitExceeded('the message to the guardian', `${got} bytes`, `${LIMITS.execFrameBytesMax} bytes`)
}
