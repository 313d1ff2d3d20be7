/** Compresses messages of a transfer with zstd, as hard as the link leaves time for. */
import { promisify } from 'node:util'
import { constants, type ZstdOptions, zstdCompress, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import { KiB, MiB } from '../../../../base/index.ts'
import { encodeTransferMessage, malformedTransferError, TRANSFER_MESSAGE } from './wire.ts'

/** 0 is no compression. Above 9, zstd takes twice the time for a few percent. */
const LEVELS = [0, 1, 3, 6, 9]
/** A link with a longer round trip is taken to be slow until it has been measured. */
const FAR_MS = 20
/** The kernel buffers up to this much, so only longer spans show the speed of the link. */
const SPAN_BYTES = 4 * MiB
/** Less fits into one packet anyway. */
const BYTES_MIN = KiB
const SHARE_MAX = 0.97
/** A link that takes longer than this for a span is slower than zstd at level 1. */
const SLOW_MS = 20
/** After a wait this long, trying the next pack costs nothing. */
const VERY_SLOW_MS = 40
const SKIPPED_PACKS_MAX = 32
/** The levels above need a window of at most 4 MiB. A frame could otherwise ask for 128 MiB. */
const WINDOW_LOG_MAX = 23

const optionsFor = (level: number): ZstdOptions => ({
  params: { [constants.ZSTD_c_compressionLevel]: level },
  chunkSize: 256 * KiB,
})

const smallerOf = (messages: Buffer, frame: Buffer): Buffer =>
  frame.length < SHARE_MAX * messages.length
    ? encodeTransferMessage(TRANSFER_MESSAGE.packed, frame)
    : messages

/** @param messages whole ones. They are returned unchanged if compression does not pay. */
export const packMessages = (messages: Buffer): Buffer =>
  messages.length < BYTES_MIN ? messages : smallerOf(messages, zstdCompressSync(messages, optionsFor(1)))

/** @throws CodedError `wire.malformed`, also if the frame holds more than `bytesMax`. */
export function unpackMessages(frame: Uint8Array, bytesMax: number): Buffer {
  try {
    const params = { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX }
    return zstdDecompressSync(frame, { params, maxOutputLength: bytesMax, chunkSize: 64 * KiB })
  } catch {
    throw malformedTransferError(`a compressed message is damaged, or holds more than ${bytesMax} bytes`)
  }
}

/** Compresses each pack of content while the one before it is sent. The level rises while the link is the slower of the two, and falls otherwise. */
export class AdaptiveCompressor {
  level: number
  /** The amount sent since the level was chosen. The first bytes only fill the kernel's buffer. */
  private span = { bytes: -SPAN_BYTES, tookMs: 0, waitedMs: 0 }
  private tookMs = 0
  /** After packs that did not shrink, more and more are not tried. */
  private skipped = { inRow: 0, left: 0 }

  constructor(roundTripMs: number) {
    this.level = roundTripMs > FAR_MS ? 6 : 1
  }

  async pack(messages: Buffer): Promise<Buffer> {
    this.tookMs = 0
    if (this.level === 0 || messages.length < BYTES_MIN || this.skipped.left-- > 0) return messages
    const from = performance.now()
    const packed = smallerOf(messages, await promisify(zstdCompress)(messages, optionsFor(this.level)))
    this.tookMs = performance.now() - from
    const inRow = packed === messages ? Math.min(2 * this.skipped.inRow + 1, SKIPPED_PACKS_MAX) : 0
    this.skipped = { inRow, left: inRow }
    return packed
  }

  /** @param waitedMs how long a pack of `bytes` had to wait for the link after it was ready. */
  onSent(bytes: number, waitedMs: number, tookMs = this.tookMs): void {
    if (waitedMs > VERY_SLOW_MS) this.skipped.left = 0
    // A pack without any gain says nothing about the level.
    if (this.skipped.inRow > 0) return
    const { span } = this
    span.bytes += bytes
    span.tookMs += tookMs
    span.waitedMs += waitedMs
    if (span.bytes < SPAN_BYTES) return
    const step = span.waitedMs > Math.max(span.tookMs, SLOW_MS) ? 1 : span.waitedMs < span.tookMs / 8 ? -1 : 0
    this.level = LEVELS[LEVELS.indexOf(this.level) + step] ?? this.level
    this.span = { bytes: 0, tookMs: 0, waitedMs: 0 }
  }
}
