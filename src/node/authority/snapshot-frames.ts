/** The frames of a snapshot transfer between two nodes: CBOR lists, validated by zod. */
import { z } from 'zod'
import { bytesSchema, decode, encode, LIMITS, type PeerId } from '../../base/index.ts'

const count = z.int().nonnegative()
const frameSchema = z.union([
  // Bytes of the encoded message from `offset` on; `total` is the length of the whole message.
  z
    .tuple([z.literal('chunk'), count, count, count, bytesSchema])
    .transform(([type, transfer, total, offset, bytes]) => ({ type, transfer, total, offset, bytes })),
  // Sent by the receiver to abort a transfer that it does not need, or of which it missed a chunk.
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
 * Reassembles a snapshot from its chunks. A new transfer replaces the current one, even from another peer, because only the newest
 * leader's snapshot is useful. Memory is allocated as chunks arrive, not for the announced size.
 */
export class SnapshotReceiver {
  private assembly: Assembly | undefined

  /** Adds a chunk. Returns the complete message after the last chunk, or `refused` if the chunk does not continue the current transfer. */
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
