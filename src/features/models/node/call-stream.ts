/**
 * Requests for models on a byte stream between two nodes, one after the other.
 *
 * The asking node sends `call` and then the body as `data`. The other one answers with `head`, `data` and `end`, or at
 * any point with `error`, and sends `alive` meanwhile. Resetting the stream cancels the request.
 */

import type { Duplex } from 'node:stream'
import { CodedError, KiB, MiB } from '../../../base/index.ts'
import { createBinaryFrameParser, encodeFrameHeader } from '../../../node/index.ts'
import { ignoreStreamErrors } from '../../../node/peers/index.ts'
import { type Body, listBodyPieces, waitForDrain } from '../http/index.ts'

const KINDS = ['call', 'head', 'data', 'end', 'error', 'alive'] as const
type FrameKind = (typeof KINDS)[number]

export const MODEL_KEEPALIVE_MS = 500
const CONTENT_BYTES_MAX = 64 * KiB
const UPLOAD_SLICE_BYTES = MiB
const NOTHING: Buffer = Buffer.alloc(0)

export const unexpectedFrameError = (kind: string): CodedError =>
  new CodedError('wire.unknown_type', { what: 'frame of a request for a model', got: kind })

export class ModelRequestStream {
  readonly stream: Duplex
  /** Called for each received frame. If it throws, the stream is reset. */
  onFrame: (kind: FrameKind, content: Buffer) => void = () => this.stream.destroy()
  onClose: () => void = () => undefined
  private readonly unsent: Uint8Array[] = []

  constructor(stream: Duplex) {
    this.stream = ignoreStreamErrors(stream)
    stream.on('close', () => this.onClose()).on('end', () => stream.destroy())
    const split = createBinaryFrameParser((code, length) => {
      const kind = KINDS[code]
      if (kind === undefined || length > CONTENT_BYTES_MAX) throw unexpectedFrameError(String(kind))
      return kind
    })
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const { kind, payload } of split(chunk)) if (!stream.destroyed) this.onFrame(kind, payload)
      } catch {
        stream.destroy()
      }
    })
  }

  /** Sends a request body in slices with backpressure, so that a large upload is never copied whole. */
  async upload(body: Body): Promise<void> {
    for (const piece of listBodyPieces(body))
      for (let at = 0; at < piece.length && !this.stream.destroyed; at += UPLOAD_SLICE_BYTES)
        await this.send('data', piece.subarray(at, at + UPLOAD_SLICE_BYTES))
  }

  /** Frames sent in the same tick are batched into one write. @returns a promise to wait for if the stream's buffer is full. */
  send(kind: FrameKind, content: Uint8Array = NOTHING): Promise<void> | undefined {
    if (this.unsent.length === 0)
      queueMicrotask(() => this.stream.write(Buffer.concat(this.unsent.splice(0))))
    for (let at = 0; at === 0 || at < content.length; at += CONTENT_BYTES_MAX) {
      const part = content.subarray(at, at + CONTENT_BYTES_MAX)
      this.unsent.push(encodeFrameHeader(KINDS.indexOf(kind), part.length), part)
    }
    return this.stream.writableNeedDrain ? waitForDrain(this.stream) : undefined
  }
}
