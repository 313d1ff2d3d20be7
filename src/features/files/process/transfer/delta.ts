/**
 * Sends a long list of files as its difference from an older one that only the receiver has, so the sender needs no memory of its receivers.
 * Both cut their bytes where a rolling hash of the content says so. An edit or an insertion then changes only the chunks around it.
 */
import { hash } from 'node:crypto'
import { z } from 'zod'
import { bytesSchema, decode, encode } from '../../../../base/index.ts'
import { type ChunkChecksums, malformedTransferError } from './wire.ts'

const CHECKSUM_BYTES = 8

/** A fixed random number for each value of a byte. It is part of the protocol. */
const GEARS = Int32Array.from({ length: 256 }, (_, byte) =>
  hash('sha256', Uint8Array.of(byte), 'buffer').readInt32LE(),
)

/** Literal bytes, or the number of one of the receiver's chunks and a count. */
const deltaSchema = z.array(z.union([bytesSchema, z.tuple([z.int().min(0), z.int().min(1)])]))

/** @param bits chunks have about 2^bits bytes. */
function cutIntoChunks(bytes: Uint8Array, bits: number): Uint8Array[] {
  const [least, most] = [2 ** (bits - 2), 2 ** (bits + 2)]
  const chunks: Uint8Array[] = []
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    const last = Math.min(bytes.length, start + most)
    let rolling = -1
    for (end = Math.min(last, start + least); end < last && rolling >>> (32 - bits) !== 0; end++)
      rolling = ((rolling << 1) + (GEARS[bytes[end] as number] as number)) | 0
    chunks.push(bytes.subarray(start, end))
  }
  return chunks
}

const checksumOf = (chunk: Uint8Array): string => hash('sha256', chunk, 'hex').slice(0, 2 * CHECKSUM_BYTES)

/** The receiver's older bytes. */
export class DeltaBasis {
  readonly checksums: ChunkChecksums
  private readonly chunks: readonly Uint8Array[]

  constructor(bytes: Uint8Array) {
    // With this size, the checksums take about as much as a few changed chunks.
    const bits = Math.max(9, Math.round(Math.log2(2 * Math.sqrt(bytes.length))))
    this.chunks = cutIntoChunks(bytes, bits)
    this.checksums = { bits, checksums: Buffer.from(this.chunks.map(checksumOf).join(''), 'hex') }
  }

  /** @throws CodedError `wire.malformed` */
  apply(delta: Uint8Array, bytesMax: number): Buffer {
    const parts: Uint8Array[] = []
    let size = 0
    for (const step of decode(deltaSchema, delta, 'difference of two lists')) {
      const isLiteral = step instanceof Uint8Array
      if (!isLiteral && step[0] + step[1] > this.chunks.length)
        throw malformedTransferError('a difference names a chunk that does not exist')
      for (const part of isLiteral ? [step] : this.chunks.slice(step[0], step[0] + step[1])) {
        size += part.length
        if (size > bytesMax) throw malformedTransferError(`a difference gives more than ${bytesMax} bytes`)
        parts.push(part)
      }
    }
    return Buffer.concat(parts)
  }
}

export function encodeDelta(bytes: Uint8Array, { bits, checksums }: ChunkChecksums): Uint8Array {
  const known = Buffer.from(checksums).toString('hex').match(/.{16}/g) ?? []
  const numbers = new Map(known.map((checksum, number) => [checksum, number]))
  const steps: z.infer<typeof deltaSchema> = []
  for (const chunk of cutIntoChunks(bytes, bits)) {
    const [checksum, last] = [checksumOf(chunk), steps.at(-1)]
    const number = numbers.get(checksum)
    if (Array.isArray(last) && known[last[0] + last[1]] === checksum) last[1] += 1
    else steps.push(number === undefined ? chunk : [number, 1])
  }
  return encode(steps)
}
