/** The frames of a snapshot transfer between two nodes: CBOR lists, validated by zod. */
import { z } from 'zod'
import { bytesSchema, decode, encode, LIMITS, type PeerId } from '../../base/index.ts'

const count = z.int().nonnegative()
const frameSchema = z.union([
  // Bytes of the encoded message from `offset` on; `total` is the length of the whole message.
  z
    .tuple([z.literal('chunk'), count, count, count, bytesSchema])
    .transform(([type, transfer, total, offset, bytes]) => ({ type, transfer, total, offset, bytes })),
  // The receiver does not need the transfer, or lost a part of it.
  z.tuple([z.literal('refused'), count]).transform(([type, transfer]) => ({ type, transfer })),
])

export type SnapshotFrame = Readonly<z.output<typeof frameSchema>>

export function encodeSnapshotFrame(frame: SnapshotFrame): Uint8Array {
  return frame.type === 'refused'
    ? encode([frame.type, frame.transfer])
    : encode([frame.type, frame.transfer, frame.total, frame.offset, frame.bytes])
}

/** @throws CodedError `wire.malformed` */
export function decodeSnapshotFrame(bytes: Uint8Array): SnapshotFrame {
  return decode(frameSchema, bytes, 'snapshot frame')
}

/** The part of `message` that begins at `offset`. */
export function buildSnapshotChunk(transfer: number, message: Uint8Array, offset: number): SnapshotFrame {
  const bytes = message.subarray(offset, offset + LIMITS.snapshotChunkBytesMax)
  return { type: 'chunk', transfer, total: message.byteLength, offset, bytes }
}

type Chunk = Extract<SnapshotFrame, { readonly type: 'chunk' }>

interface Assembly {
  readonly from: PeerId
  readonly transfer: number
  readonly total: number
  readonly parts: Uint8Array[]
  received: number
}

/**
 * Puts a snapshot together from its chunks. There is one transfer at a time, whichever peer it comes from: there is one
 * leader, and a new leader's transfer makes an older one useless. No memory is reserved for announced bytes.
 */
export class SnapshotReceiver {
  private assembly: Assembly | undefined

  /** The whole message, when this chunk was its last; `refused` when the chunk cannot be used. */
  take(from: PeerId, chunk: Chunk): Uint8Array | 'incomplete' | 'refused' {
    const { transfer, total, offset, bytes } = chunk
    if (offset === 0 && total <= LIMITS.snapshotBytesMax)
      this.assembly = { from, transfer, total, parts: [], received: 0 }
    const { assembly } = this
    const continues =
      assembly?.from === from &&
      assembly.transfer === transfer &&
      assembly.total === total &&
      assembly.received === offset &&
      offset + bytes.byteLength <= total
    if (!continues) return 'refused'
    assembly.parts.push(bytes)
    assembly.received += bytes.byteLength
    if (assembly.received < total) return 'incomplete'
    this.assembly = undefined
    return Buffer.concat(assembly.parts)
  }

  /** Discards a partial snapshot from a peer whose connection has closed. */
  forget(from: PeerId): void {
    if (this.assembly?.from === from) this.assembly = undefined
  }
}
