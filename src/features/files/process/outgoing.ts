import { KiB, MiB } from '../../../base/index.ts'
import { HEADER_BYTES, KIND, type Kind, writeHeader } from './wire.ts'

const DATA_BYTES = MiB
/** Messages without data have room here when the data fill a pack. */
const PACK_BYTES = DATA_BYTES + KiB
/** One is filled while the other is on its way to the socket. */
const PACKS = 2

/**
 * Collects content in packs of 1 MiB. Files are read directly into a pack, so their bytes are copied only once more, when they are enciphered. The packs
 * are used in turn: one that was taken must have left when the next one is taken.
 */
export class Outgoing {
  private readonly packs = Array.from({ length: PACKS }, () => Buffer.allocUnsafe(PACK_BYTES))
  private turn = 0
  private end = 0
  /** Where the header of the open message with data is. */
  private open: number | undefined

  private get pack(): Buffer {
    return this.packs[this.turn] as Buffer
  }

  /** Bytes of data that still fit. */
  get room(): number {
    return DATA_BYTES - this.end
  }

  /** Where the next data belong. `add` says how many there are. @param bytes at most `room` */
  space(bytes: number): Buffer {
    const from = this.end + (this.open === undefined ? HEADER_BYTES : 0)
    return this.pack.subarray(from, from + bytes)
  }

  add(bytes: number): void {
    if (bytes === 0) return
    if (this.open === undefined) {
      this.open = this.end
      this.end += HEADER_BYTES
    }
    this.end += bytes
  }

  /** Adds a message without data. There must be `room`. */
  mark(kind: Kind, length: number): void {
    this.close()
    writeHeader(this.pack, this.end, kind, length)
    this.end += HEADER_BYTES
  }

  take(): Buffer {
    this.close()
    const pack = this.pack.subarray(0, this.end)
    this.end = 0
    this.turn = (this.turn + 1) % PACKS
    return pack
  }

  private close(): void {
    if (this.open === undefined) return
    writeHeader(this.pack, this.open, KIND.data, this.end - this.open - HEADER_BYTES)
    this.open = undefined
  }
}
