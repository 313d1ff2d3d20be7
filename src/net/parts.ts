import { Uint8ArrayList } from 'uint8arraylist'
import { KiB } from '../base/index.ts'

/** Buffers smaller than this on average are copied into one. Encrypting and writing a separate buffer costs as much as copying this many bytes. */
const PART_BYTES_MIN = 16 * KiB

/** Combines buffers into one libp2p write. Small parts are copied. Large ones are not, so they must not change afterwards. */
export function joinWriteBuffers(parts: Uint8Array[]): Uint8ArrayList {
  const list = Uint8ArrayList.fromUint8Arrays(parts)
  return list.byteLength < parts.length * PART_BYTES_MIN ? new Uint8ArrayList(list.subarray()) : list
}
