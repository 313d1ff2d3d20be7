import { CodedError, decode, KiB } from '../../../../base/index.ts'
import type { ByteReader } from './byte-reader.ts'
import { malformedTransferError, TRANSFER_MESSAGE, transferErrorSchema } from './wire.ts'

/** The largest part of a file that is written at once. */
const PART_BYTES = 512 * KiB

/** A part of a file: literal bytes, or the length of a run of zeros or of unchanged bytes. */
type Part =
  | { readonly kind: typeof TRANSFER_MESSAGE.data; readonly bytes: Buffer }
  | { readonly kind: typeof TRANSFER_MESSAGE.zeros | typeof TRANSFER_MESSAGE.same; readonly length: number }

/** The content of all wanted files, which arrives as one sequential stream. */
export class IncomingContent {
  private readonly reader: ByteReader
  /** The number of data bytes received, not counting runs of zeros or unchanged blocks. */
  transferred = 0
  private kind: number = TRANSFER_MESSAGE.data
  /** The remaining bytes of the current message. */
  private left = 0

  constructor(reader: ByteReader) {
    this.reader = reader
  }

  /** Reads a whole small file synchronously. @returns `undefined` if it is not fully buffered yet, or spans several messages. */
  takeWhole(bytes: number): Buffer | undefined {
    if (this.kind !== TRANSFER_MESSAGE.data || this.left < bytes || this.reader.available < bytes)
      return undefined
    this.left -= bytes
    this.transferred += bytes
    return this.reader.take(bytes)
  }

  /** Reads the next part of a file, at most `missing` bytes. The returned bytes are valid until the next call. */
  async next(missing: number): Promise<Part> {
    if (this.left === 0) await this.begin()
    const length = Math.min(missing, this.left)
    if (this.kind !== TRANSFER_MESSAGE.data) {
      this.left -= length
      return {
        kind: this.kind === TRANSFER_MESSAGE.same ? TRANSFER_MESSAGE.same : TRANSFER_MESSAGE.zeros,
        length,
      }
    }
    await this.reader.wait(Math.min(length, PART_BYTES))
    const bytes = this.reader.take(Math.min(length, this.reader.available))
    this.left -= bytes.length
    this.transferred += bytes.length
    return { kind: TRANSFER_MESSAGE.data, bytes }
  }

  /** Reads the end-of-content message. @throws CodedError if the sender sends more content than was requested. */
  async end(): Promise<void> {
    if (this.left === 0) await this.begin()
    if (this.kind !== TRANSFER_MESSAGE.end) throw malformedTransferError('more content than was wanted')
  }

  private async begin(): Promise<void> {
    const { kind, length } = await this.reader.header()
    if (kind === TRANSFER_MESSAGE.failed) throw await readTransferError(this.reader, length)
    if (
      kind !== TRANSFER_MESSAGE.end &&
      (kind < TRANSFER_MESSAGE.data || kind > TRANSFER_MESSAGE.same || length === 0)
    )
      throw malformedTransferError(`message ${kind} among the content`)
    this.kind = kind
    this.left = length
  }
}

/** Reads and decodes the sender's error message. */
export async function readTransferError(reader: ByteReader, length: number): Promise<CodedError> {
  const shape = decode(transferErrorSchema, await reader.payload(length, 64 * KiB), 'error of a transfer')
  return CodedError.fromShape(shape)
}
