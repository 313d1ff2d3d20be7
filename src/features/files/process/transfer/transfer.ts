/** The receiver's end of the connection to a tree that another machine serves. */
import { lstatSync } from 'node:fs'
import { CodedError, decode, encode, LIMITS, MiB } from '../../../../base/index.ts'
import { freeBytesForDownload, type WantedFile } from '../../core/index.ts'
import { readDiskSpace } from '../disk.ts'
import type { Progress, TransferSource } from '../operations.ts'
import {
  type BlockChecksummer,
  comparableBlocks,
  createBlockChecksummer,
  sendBlockChecksums,
} from './blocks.ts'
import { type MtimeChooser, ReceivedFileWriter } from './file-writer.ts'
import { IncomingContent, readTransferError } from './incoming-content.ts'
import { type Channel, dialTransferSource } from './secure-channel.ts'
import { TransferredTreeRecord } from './tree-record.ts'
import {
  encodeTransferMessage,
  type Hello,
  malformedTransferError,
  TRANSFER_MESSAGE,
  TRANSFER_PROTOCOL_VERSION,
  type TreeMetadata,
  treeSchema,
} from './wire.ts'

const REPORT_MS = 100
const MEGABYTE = 1_000_000
const STREAM_PART_BYTES = MiB

/** The abort signal and progress callback of an operation in the files process. */
export interface FilesOperationContext {
  readonly signal: AbortSignal
  readonly report: (progress: Progress) => void
}

type Report = FilesOperationContext['report']

/** The source's description of its tree. */
export interface SourceTreeInfo {
  /** The manifest and local file state. This is the receiver's previous record if the tree is unchanged, otherwise a new one. */
  readonly placed: TransferredTreeRecord
  /** The uploaded files that the command deleted. */
  readonly deleted: readonly string[]
  /** The tree is a single file instead of a folder. */
  readonly isFile: boolean
  /** The tree's metadata. Absent if the sender runs version 0.2. */
  readonly about?: TreeMetadata | undefined
  /** The sender's Unix time in ms at the start of the transfer. */
  readonly nowMs: number
}

export interface ReceiveOptions {
  readonly folder: string
  /** The record in which the `stat` values of each written file are stored. */
  readonly placed: TransferredTreeRecord
  readonly mtimeOf?: MtimeChooser | undefined
  /** The files get the modes of their source, whatever the umask is. */
  readonly copiesModes?: boolean
  /** The target is a user's disk, on which a reserve of free space must remain. */
  readonly leavesReserve?: boolean | undefined
}

export interface ReceiveSummary {
  /** The bytes of file content that crossed the network. */
  readonly bytes: number
  /** `basisBytes`: bytes reused from existing local files. `asBasis`: files not written, because they equal their existing `basis` file. */
  readonly basisBytes: number
  readonly asBasis: ReadonlySet<WantedFile>
}

export class IncomingTreeTransfer {
  readonly told: SourceTreeInfo
  private readonly channel: Channel
  private readonly tagOf: BlockChecksummer
  private readonly report: Report
  private readonly progress = { files: 0, filesTotal: 0, bytes: 0, bytesTotal: 0 }
  private reportedMs = 0

  private constructor(channel: Channel, told: SourceTreeInfo, tagOf: BlockChecksummer, report: Report) {
    this.channel = channel
    this.told = told
    this.tagOf = tagOf
    this.report = report
  }

  /** @param old the record of the last transfer to the same destination. @throws CodedError */
  static async open(
    source: TransferSource,
    old: TransferredTreeRecord | undefined,
    { report, signal }: FilesOperationContext,
    wishes: Pick<Hello, 'revision' | 'changes'> = {},
  ): Promise<IncomingTreeTransfer> {
    const channel = await dialTransferSource(source, signal)
    const { reader, socket } = channel
    try {
      const version = Math.min(source.version ?? 1, TRANSFER_PROTOCOL_VERSION)
      const hello = encode({ version, has: old?.hash, ...(version >= 3 && wishes) })
      socket.write(encodeTransferMessage(TRANSFER_MESSAGE.hello, hello))
      const { kind, length } = await reader.header()
      if (kind === TRANSFER_MESSAGE.failed) throw await readTransferError(reader, length)
      if (kind !== TRANSFER_MESSAGE.tree)
        throw malformedTransferError(`message ${kind} came instead of a tree`)
      const payload = await reader.payload(length, LIMITS.folderManifestBytesMax)
      const { hash, manifest, key, ...told } = decode(treeSchema, payload, 'tree')
      const placed = manifest === undefined ? old : TransferredTreeRecord.of(hash, manifest)
      if (placed?.hash !== hash) throw malformedTransferError('a tree without its manifest')
      const tagOf = createBlockChecksummer(key, version)
      return new IncomingTreeTransfer(channel, { ...told, placed }, tagOf, report)
    } catch (thrown) {
      socket.destroy()
      throw thrown
    }
  }

  [Symbol.dispose](): void {
    this.channel.socket.destroy()
  }

  /** Whether the sender's file is old enough that any later edit is sure to change its `stat` values. */
  isSettled({ entry }: Pick<WantedFile, 'entry'>): boolean {
    return entry.ctimeMs < this.told.nowMs - LIMITS.folderFreshMs
  }

  /**
   * Receives the files that are sent whole, then those sent as differences. Can be called once.
   * @throws CodedError with the cause of the failure. The next transfer resumes from what has arrived.
   */
  async receive(files: readonly WantedFile[], receiving: ReceiveOptions): Promise<ReceiveSummary> {
    const asBasis = new Set<WantedFile>()
    if (files.length === 0) return { bytes: 0, basisBytes: 0, asBasis }
    const { folder, placed, mtimeOf, copiesModes = false } = receiving
    const { reader, socket } = this.channel
    const partly = files.filter((file) => comparableBlocks(file) > 0 && isUsable(folder, file))
    const known = new Set(partly)
    const whole = files.filter((file) => !known.has(file))
    this.progress.filesTotal = files.length
    this.progress.bytesTotal = files.reduce((sum, { entry }) => sum + entry.size, 0)
    requireFreeSpace(receiving, whole)
    socket.write(encodeTransferMessage(TRANSFER_MESSAGE.wanted, encodeWanted(whole, partly)))
    const content = new IncomingContent(reader)
    const placer = new ReceivedFileWriter({
      folder,
      content,
      mtimeOf,
      copiesModes,
      onBytes: (bytes) => this.count(0, bytes),
    })
    const place = async (list: readonly WantedFile[], keepsOld: boolean): Promise<void> => {
      for (const file of list) {
        const stamps = await placer.place(file, keepsOld)
        if (stamps === undefined) asBasis.add(file)
        else placed.set(file.index, stamps, this.isSettled(file))
        this.count(1, 0)
      }
    }
    const placing = place(whole, false).then(() => place(partly, true))
    await Promise.all([placing, sendBlockChecksums(folder, partly, this.tagOf, socket)])
    await content.end()
    this.report(this.progress)
    return { bytes: content.transferred, basisBytes: placer.basisBytes, asBasis }
  }

  /** Streams the tree's only file to `write`, starting at `offset`. @param write may use the bytes until its promise resolves. */
  async stream(size: number, offset: number, write: (bytes: Buffer) => Promise<void>): Promise<void> {
    const [entry] = this.told.placed.entries
    if (!this.told.isFile || entry?.kind !== 'file' || entry.size !== size)
      throw malformedTransferError(`the source has no file of ${size} bytes`)
    Object.assign(this.progress, { filesTotal: 1, bytes: offset, bytesTotal: size })
    const { reader, socket } = this.channel
    const wanted = encode({ whole: bytesOf([0, 1]), partly: bytesOf([]), offset })
    socket.write(encodeTransferMessage(TRANSFER_MESSAGE.wanted, wanted))
    const content = new IncomingContent(reader)
    while (this.progress.bytes < size) {
      const part = await content.next(Math.min(size - this.progress.bytes, STREAM_PART_BYTES))
      if (part.kind === TRANSFER_MESSAGE.same)
        throw malformedTransferError('a reference to an older version that does not exist')
      const bytes = part.kind === TRANSFER_MESSAGE.data ? part.bytes : Buffer.alloc(part.length)
      await write(bytes)
      this.count(0, bytes.length)
    }
  }

  private count(files: number, bytes: number): void {
    this.progress.files += files
    this.progress.bytes += bytes
    const nowMs = performance.now()
    if (nowMs - this.reportedMs < REPORT_MS) return
    this.reportedMs = nowMs
    this.report(this.progress)
  }
}

/** Whether the existing file can be updated in place. A hard-linked or read-only file is replaced instead. */
function isUsable(folder: string, { entry, basis }: WantedFile): boolean {
  if (basis !== undefined) return true
  const { mode, nlink } = lstatSync(`${folder}/${entry.path}`)
  return nlink === 1 && (mode & 0o600) === 0o600
}

function requireFreeSpace(
  { folder, leavesReserve = false }: ReceiveOptions,
  files: readonly WantedFile[],
): void {
  const freed = ({ present, basis }: WantedFile): number => (basis === undefined ? (present?.size ?? 0) : 0)
  const needed = files.reduce((sum, file) => sum + file.entry.size - freed(file), 0)
  const disk = readDiskSpace(folder)
  if (needed <= (leavesReserve ? freeBytesForDownload(disk) : disk.freeBytes)) return
  const details = {
    needed: Math.ceil(needed / MEGABYTE),
    free: Math.floor(disk.freeBytes / MEGABYTE),
    path: folder,
  }
  throw new CodedError(leavesReserve ? 'files.no_room_here' : 'files.no_room', details)
}

function encodeWanted(whole: readonly WantedFile[], partly: readonly WantedFile[]): Uint8Array {
  const ranges: number[] = []
  for (const { index } of whole) {
    const [first = 0, count = 0] = ranges.slice(-2)
    if (ranges.length > 0 && first + count === index) ranges[ranges.length - 1] = count + 1
    else ranges.push(index, 1)
  }
  return encode({
    whole: bytesOf(ranges),
    partly: bytesOf(partly.flatMap((file) => [file.index, comparableBlocks(file)])),
    ...(partly.some(({ tail }) => tail) && { tails: partly.map(({ tail = 0 }) => tail) }),
  })
}

const bytesOf = (numbers: readonly number[]): Uint8Array => new Uint8Array(Uint32Array.from(numbers).buffer)
