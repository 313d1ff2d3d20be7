/**
 * The frames of `run`, `logs` and `events --follow`.
 * Output crosses as the bytes that the command wrote, everything else as JSON. Rejected: NDJSON, which would
 * make output a third larger as base64 and need a scan for line ends.
 */

import { assert, CodedError, KiB, LIMITS } from '../../base/index.ts'
import { createBinaryFrameParser, encodeFrameHeader } from '../transport/bytes.ts'

export type FrameKind = 'event' | 'stdout' | 'stderr' | 'error'

export interface Frame {
  readonly kind: FrameKind
  readonly payload: Uint8Array
}

const COPIED_BYTES_MAX = 64 * KiB
const CODES: Readonly<Record<FrameKind, number>> = { event: 1, stdout: 2, stderr: 3, error: 4 }
const KINDS = new Map(Object.entries(CODES).map(([kind, code]) => [code, kind as FrameKind]))

export const encodeFrame = (kind: FrameKind, payload: string | Uint8Array): Uint8Array =>
  Buffer.concat(encodeFrameBuffers(kind, payload))

/** Encodes a frame as buffers to write. A large payload stays a separate buffer, which saves a copy. */
export function encodeFrameBuffers(kind: FrameKind, payload: string | Uint8Array): readonly Uint8Array[] {
  const body = typeof payload === 'string' ? Buffer.from(payload) : payload
  assert(body.length <= LIMITS.controlFrameBytesMax, 'a control frame fits its limit')
  const parts = [encodeFrameHeader(CODES[kind], body.length), body]
  return body.length < COPIED_BYTES_MAX ? [Buffer.concat(parts)] : parts
}

/** Decodes a stream into frames. An incomplete last frame is dropped; the caller detects a premature end. @throws CodedError `wire.malformed` */
export async function* decodeFrames(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Frame> {
  const split = createBinaryFrameParser((code, length) => {
    const kind = KINDS.get(code)
    if (kind === undefined) throw malformed('unknown kind of frame')
    if (length > LIMITS.controlFrameBytesMax) throw malformed(`a frame of ${length} bytes`)
    return kind
  })
  for await (const chunk of chunks) yield* split(chunk)
}

function malformed(reason: string): CodedError {
  return new CodedError('wire.malformed', { what: 'answer of the node', reason })
}
