import { Uint8ArrayList } from 'uint8arraylist'
import { KiB } from '../base/index.ts'

/** Each part of a list is encrypted and written by a call of its own, which costs as much as a copy of this size. */
const PART_BYTES_MIN = 16 * KiB

/** Makes one write for libp2p. Small parts are copied. Large ones are not, so they must not change afterwards. */
export function joinParts(parts: Uint8Array[]): Uint8ArrayList {
  const list = Uint8ArrayList.fromUint8Arrays(parts)
  return list.byteLength < parts.length * PART_BYTES_MIN ? new Uint8ArrayList(list.subarray()) : list
}
