/** The sending side of a file transfer. */

import { once } from 'node:events'
import type { TLSSocket } from 'node:tls'
import { pipe } from 'it-pipe'
import { CodedError, decode, encode, KiB, LIMITS, MiB, toCodedError } from '../../../../base/index.ts'
import type { FileEntry } from '../../core/index.ts'
import {
  BLOCK_CHECKSUM_BYTES,
  type BlockChecksummer,
  chooseBlockSize,
  createBlockChecksummer,
} from './blocks.ts'
import { ByteReader } from './byte-reader.ts'
import { AdaptiveCompressor } from './compression.ts'
import { replyToHello, type ToldTree } from './greeting.ts'
import type { ServedTree, TreeSource } from './served-tree.ts'
import {
  encodeTransferMessage,
  HEADER_BYTES,
  type Hello,
  helloSchema,
  malformedTransferError,
  PACK_BYTES,
  requestedFilesSchema,
  TRANSFER_MESSAGE,
  type TransferMessageKind,
  writeHeader,
} from './wire.ts'

/** Larger files are read in chunks, to detect runs of zeros and to let other transfers proceed. */
const PIECE_BYTES = 256 * KiB
const ZEROS = Buffer.alloc(PIECE_BYTES)
const WANTED_BYTES_MAX = 8 * LIMITS.datasetEntriesMax + KiB
/** The longest gap between messages to the receiver, even when it has all blocks and no data needs sending. */
const TELL_MS = 200

interface Wanted {
  readonly whole: readonly FileEntry[]
  readonly partly: readonly (readonly [entry: FileEntry, blocks: number, tail: number])[]
  readonly offset: number
}

/**
 * Serves one pull. Resolves when the receiver has everything, and rejects when the connection breaks.
 * @param handshakeMs about one round trip.
 * @param opened the tree that the receiver was last told of through the nodes.
 */
export async function sendTree(
  source: TreeSource,
  socket: TLSSocket,
  handshakeMs: number,
  opened?: ToldTree,
): Promise<void> {
  const reader = new ByteReader()
  reader.attach(socket, false)
  const tell = (hello: Hello): ToldTree => {
    if (hello.continues !== undefined) {
      if (opened?.key.equals(hello.continues) !== true) throw new CodedError('net.files_interrupted')
      return opened
    }
    const { reply, ...told } = replyToHello(source(hello), hello)
    socket.write(reply)
    return told
  }
  try {
    const bytesMax = LIMITS.watchedPathsMax * LIMITS.copyPathCharsMax
    const greeting = await readMessage(reader, TRANSFER_MESSAGE.hello, bytesMax)
    const hello = decode(helloSchema, greeting, 'greeting of a transfer')
    const { tree, key } = tell(hello)
    const wanted = readWanted(tree, await readMessage(reader, TRANSFER_MESSAGE.wanted, WANTED_BYTES_MAX))
    await pipe(new Content(tree, wanted, reader, createBlockChecksummer(key)), (packs) =>
      writePacks(packs, socket, new AdaptiveCompressor(handshakeMs)),
    )
    socket.end()
  } catch (thrown) {
    if (!socket.destroyed)
      socket.end(encodeTransferMessage(TRANSFER_MESSAGE.failed, encode(toCodedError(thrown).toShape())))
    throw thrown
  }
}

async function readMessage(reader: ByteReader, kind: TransferMessageKind, bytesMax: number): Promise<Buffer> {
  const header = await reader.header()
  if (header.kind !== kind) throw malformedTransferError(`message ${header.kind} came instead of ${kind}`)
  return reader.payload(header.length, bytesMax)
}

function readWanted({ entries }: ServedTree, bytes: Uint8Array): Wanted {
  const {
    whole,
    partly,
    tails = [],
    offset = 0,
  } = decode(requestedFilesSchema, bytes, 'list of wanted files')
  const file = (index: number): FileEntry => {
    const entry = entries[index]
    if (entry?.kind !== 'file') throw malformedTransferError(`entry ${index} is no file`)
    return entry
  }
  return {
    whole: pairs(whole).flatMap(([first, count]) => {
      if (first + count > entries.length) throw malformedTransferError('files are wanted that do not exist')
      return Array.from({ length: count }, (_, at) => file(first + at))
    }),
    partly: pairs(partly).map(([index, blocks], at) => [file(index), blocks, tails[at] ?? 0]),
    offset,
  }
}

function pairs(bytes: Uint8Array): (readonly [number, number])[] {
  const numbers = new Uint32Array(bytes.slice().buffer, 0, bytes.length >> 2)
  return Array.from({ length: numbers.length >> 1 }, (_, at) => [
    numbers[2 * at] ?? 0,
    numbers[2 * at + 1] ?? 0,
  ])
}

/** Writes buffers to the socket, sending each one while the next is being filled. */
async function writePacks(
  packs: AsyncIterable<Buffer>,
  socket: TLSSocket,
  compressor: AdaptiveCompressor,
): Promise<void> {
  const closed = once(socket, 'close').then(() => Promise.reject(new CodedError('net.files_interrupted')))
  closed.catch(() => undefined)
  let written: Promise<void> | undefined
  for await (const pack of packs) {
    const bytes = await compressor.pack(pack)
    const readyAt = performance.now()
    await Promise.race([written, closed])
    compressor.onSent(bytes.length, performance.now() - readyAt)
    written = new Promise((resolve) => socket.write(bytes, () => resolve()))
  }
  await Promise.race([written, closed])
}

/** Yields the content of all requested files as buffers, which `Outgoing` later reuses. */
class Content implements AsyncIterable<Buffer> {
  private readonly tree: ServedTree
  private readonly wanted: Wanted
  private readonly tags: ByteReader
  private readonly tagOf: BlockChecksummer
  private readonly outgoing: Outgoing
  private toldMs = performance.now()

  constructor(tree: ServedTree, wanted: Wanted, tags: ByteReader, tagOf: BlockChecksummer) {
    this.tree = tree
    this.wanted = wanted
    this.tags = tags
    this.tagOf = tagOf
    // Size the buffers for the content plus message headers, since each chunk may need its own header.
    const files = [...wanted.whole, ...wanted.partly.map(([entry]) => entry)]
    this.outgoing = new Outgoing(files.reduce((sum, { size }) => sum + size + 3 * HEADER_BYTES, KiB))
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (const entry of this.wanted.whole) {
      if (entry.size > PIECE_BYTES || this.wanted.offset > 0) yield* this.large(entry)
      else {
        if (entry.size > this.outgoing.freeBytes) yield this.take()
        this.small(entry)
      }
    }
    if (this.wanted.partly.length > 0) yield this.take()
    for (const file of this.wanted.partly) yield* this.compared(...file)
    if (this.outgoing.freeBytes === 0) yield this.take()
    this.outgoing.mark(TRANSFER_MESSAGE.end, 0)
    yield this.take()
  }

  private small(entry: FileEntry): void {
    this.tree.read(entry, this.outgoing.space(entry.size))
    this.outgoing.add(entry.size)
  }

  private async *large(entry: FileEntry): AsyncGenerator<Buffer> {
    using file = this.tree.open(entry)
    const { offset } = this.wanted
    for (let position = offset; position < entry.size; position += PIECE_BYTES) {
      const bytes = Math.min(PIECE_BYTES, entry.size - position)
      if (this.outgoing.freeBytes < bytes || this.isSilent) yield this.take()
      const piece = this.outgoing.space(bytes)
      file.read(piece, position)
      this.add(piece)
    }
    file.check()
  }

  /** Sends only the blocks that differ from the receiver's. The receiver concurrently sends the checksums of its first `blocks` blocks. */
  private async *compared(entry: FileEntry, blocks: number, tail: number): AsyncGenerator<Buffer> {
    using file = this.tree.open(entry)
    const step = chooseBlockSize(entry.size)
    const buffer = Buffer.allocUnsafe(Math.min(step, entry.size))
    for (let position = 0; position < entry.size; position += step) {
      const block = buffer.subarray(0, Math.min(step, entry.size - position))
      file.read(block, position)
      if (this.outgoing.freeBytes < PIECE_BYTES || this.isSilent) yield this.take()
      const known = tail > 0 && position / step === blocks - 1 ? block.subarray(0, tail) : block
      const sameBytes = position / step < blocks && (await this.receiverHasBlock(known)) ? known.length : 0
      if (sameBytes > 0) this.outgoing.mark(TRANSFER_MESSAGE.same, sameBytes)
      yield* this.pieces(block.subarray(sameBytes))
    }
    file.check()
  }

  private async receiverHasBlock(block: Buffer): Promise<boolean> {
    const own = this.tagOf(block)
    await this.tags.wait(BLOCK_CHECKSUM_BYTES)
    return own.equals(this.tags.take(BLOCK_CHECKSUM_BYTES))
  }

  private *pieces(block: Buffer): Generator<Buffer> {
    for (let at = 0; at < block.length; at += PIECE_BYTES) {
      const piece = block.subarray(at, at + PIECE_BYTES)
      if (this.outgoing.freeBytes < piece.length) yield this.take()
      piece.copy(this.outgoing.space(piece.length))
      this.add(piece)
    }
  }

  /** Commits a chunk that is already in the output buffer, or replaces it with a `zeros` message if it is all zeros. */
  private add(piece: Buffer): void {
    if (piece.equals(ZEROS.subarray(0, piece.length)))
      this.outgoing.mark(TRANSFER_MESSAGE.zeros, piece.length)
    else this.outgoing.add(piece.length)
  }

  private get isSilent(): boolean {
    return performance.now() - this.toldMs > TELL_MS
  }

  private take(): Buffer {
    this.toldMs = performance.now()
    return this.outgoing.take()
  }
}

const DATA_BYTES = MiB
/** Double buffering: one buffer is filled while the other is written to the socket. */
const PACKS = 2

/**
 * Collects content in packs of 1 MiB. Files are read directly into a pack, so their bytes are copied only once more, for encryption. The
 * buffers alternate: a taken pack must have been sent by the time the next one is taken.
 */
class Outgoing {
  private readonly packs: Buffer[] = []
  private readonly packBytes: number
  private turn = 0
  private end = 0
  /** The header offset of the data message that is being built. */
  private open: number | undefined

  /** @param bytesMax an upper bound on the total bytes to send. */
  constructor(bytesMax: number) {
    this.packBytes = Math.min(PACK_BYTES, bytesMax)
  }

  private get pack(): Buffer {
    this.packs[this.turn] ??= Buffer.allocUnsafe(this.packBytes)
    return this.packs[this.turn] as Buffer
  }

  /** How many more data bytes fit into the current buffer. */
  get freeBytes(): number {
    return DATA_BYTES - this.end
  }

  /** Returns the buffer for the next data; call `add` with the number of bytes written. @param bytes at most `freeBytes` */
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

  /** Appends a header-only message. The current buffer must not be full. */
  mark(kind: TransferMessageKind, length: number): void {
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
    writeHeader(this.pack, this.open, TRANSFER_MESSAGE.data, this.end - this.open - HEADER_BYTES)
    this.open = undefined
  }
}
