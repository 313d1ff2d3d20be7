/** The receiver's end of the connection to a tree that another machine serves. */
import { lstatSync } from 'node:fs'
import { CodedError, encode, LIMITS, MiB } from '../../../../base/index.ts'
import { type FileEntry, freeBytesForDownload, isDoubted, type WantedFile } from '../../core/index.ts'
import { readDiskSpace } from '../disk.ts'
import type { Progress, TransferSource } from '../protocol.ts'
import { comparableBlocks, createBlockChecksummer, sendBlockChecksums } from './blocks.ts'
import { ByteReader } from './byte-reader.ts'
import { type MtimeChooser, ReceivedFileWriter, type ReceivedModes } from './file-writer.ts'
import { Greeting } from './greeting.ts'
import { IncomingContent } from './incoming-content.ts'
import { type Channel, dialTransferSource } from './secure-channel.ts'
import { TransferredTreeRecord } from './tree-record.ts'
import {
  encodeTransferMessage,
  malformedTransferError,
  TRANSFER_MESSAGE,
  type TreeMessage,
  type TreeMetadata,
} from './wire.ts'

const REPORT_MS = 100
const MEGABYTE = 1_000_000
const STREAM_PART_BYTES = MiB
const FEW_FOLDERS = 200

/** The abort signal and progress callback of an operation in the files process. */
export interface FilesOperationContext {
  readonly signal: AbortSignal
  readonly report: (progress: Progress) => void
}

/** The source's description of its tree. */
export interface SourceTreeInfo {
  /** The manifest and local file state. This is the receiver's previous record if the tree is unchanged, otherwise a new one. */
  readonly placed: TransferredTreeRecord
  /** The uploaded files that the command deleted. */
  readonly deleted: readonly string[]
  /** The tree is a single file instead of a folder. */
  readonly isFile: boolean
  readonly about: TreeMetadata
  /** The sender's Unix time in ms at the start of the transfer. */
  readonly nowMs: number
}

export interface ReceiveOptions {
  /** Gets the checksums that cost no read, by path. */
  readonly checksums?: Map<string, number>
  readonly folder: string
  /** The record in which the `stat` values of each written file are stored. */
  readonly placed: TransferredTreeRecord
  readonly mtimeOf?: MtimeChooser | undefined
  readonly modes?: ReceivedModes
  /** The target is a user's disk, on which a reserve of free space must remain. */
  readonly leavesReserve?: boolean | undefined
  /** Finds content that this machine has in memory. */
  readonly findContent?: (entry: FileEntry) => Uint8Array | undefined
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
  private readonly source: TransferSource
  private readonly running: FilesOperationContext
  private readonly message: TreeMessage
  /** Absent as long as everything came through the nodes. */
  private channel: Channel | undefined
  private readonly progress = { files: 0, filesTotal: 0, bytes: 0, bytesTotal: 0 }
  private reportedMs = 0

  private constructor(
    source: TransferSource,
    running: FilesOperationContext,
    message: TreeMessage,
    { old }: Greeting,
  ) {
    const { hash, manifest, deleted, isFile, about, nowMs } = message
    const placed = manifest === undefined ? old : TransferredTreeRecord.of(hash, manifest)
    if (placed?.hash !== hash) throw malformedTransferError('a tree without its manifest')
    placed.times = (about.folderTimes?.length ?? 0) > FEW_FOLDERS ? encode(about.folderTimes) : undefined
    this.told = { placed, deleted, isFile, about, nowMs }
    this.source = source
    this.running = running
    this.message = message
  }

  /** @param greeting the one that `source.opening` answers, if that is present. @throws CodedError */
  static async open(
    source: TransferSource,
    running: FilesOperationContext,
    greeting = new Greeting(),
  ): Promise<IncomingTreeTransfer> {
    const { opening } = source
    const channel = opening === undefined ? await dialTransferSource(source, running.signal) : undefined
    try {
      channel?.socket.write(encodeTransferMessage(TRANSFER_MESSAGE.hello, greeting.encode()))
      const message = await greeting.readReply(
        channel?.reader ?? ByteReader.of(Buffer.from(`${opening}`, 'base64')),
      )
      return Object.assign(new IncomingTreeTransfer(source, running, message, greeting), { channel })
    } catch (thrown) {
      channel?.socket.destroy()
      throw thrown
    }
  }

  [Symbol.dispose](): void {
    this.channel?.socket.destroy()
  }

  private async connect(): Promise<Channel> {
    if (this.channel !== undefined) return this.channel
    this.channel = await dialTransferSource(this.source, this.running.signal)
    const hello = encode({ continues: this.message.key })
    this.channel.socket.write(encodeTransferMessage(TRANSFER_MESSAGE.hello, hello))
    return this.channel
  }

  /** Whether the sender's file is old enough that any later edit is sure to change its `stat` values. */
  isSettled({ entry }: Pick<WantedFile, 'entry'>): boolean {
    return entry.ctimeMs < this.told.nowMs - LIMITS.folderFreshMs && !isDoubted(entry)
  }

  /**
   * Receives the files that are sent whole, then those sent as differences. Can be called once.
   * @throws CodedError with the cause of the failure. The next transfer resumes from what has arrived.
   */
  async receive(files: readonly WantedFile[], receiving: ReceiveOptions): Promise<ReceiveSummary> {
    const asBasis = new Set<WantedFile>()
    if (files.length === 0) return { bytes: 0, basisBytes: 0, asBasis }
    const { folder, placed, mtimeOf, modes } = receiving
    const attached = new Map(this.message.attached)
    const comparable = new Set(files.filter((file) => comparableBlocks(file) > 0 && isUsable(folder, file)))
    this.progress.filesTotal = files.length
    this.progress.bytesTotal = files.reduce((sum, { entry }) => sum + entry.size, 0)
    requireFreeSpace(
      receiving,
      files.filter((file) => !comparable.has(file)),
    )
    const placer = new ReceivedFileWriter({
      folder,
      mtimeOf,
      modes,
      onBytes: (bytes) => this.count(0, bytes),
    })
    const place = async (file: WantedFile, content: Uint8Array | IncomingContent): Promise<void> => {
      const stamps = await placer.place(file, comparable.has(file), content)
      if (stamps === undefined) asBasis.add(file)
      else placed.set(file.index, stamps, this.isSettled(file))
      if (placer.checksum !== undefined) receiving.checksums?.set(file.entry.path, placer.checksum)
      this.count(1, 0)
    }
    const [whole, partly]: [WantedFile[], WantedFile[]] = [[], []]
    let bytes = 0
    for (const file of files) {
      const content = attached.get(file.index) ?? receiving.findContent?.(file.entry)
      if (content?.length !== file.entry.size) (comparable.has(file) ? partly : whole).push(file)
      else {
        await place(file, content)
        if (placer.hasChanged && attached.has(file.index)) bytes += content.length
      }
    }
    if (whole.length + partly.length > 0) {
      const { reader, socket } = await this.connect()
      socket.write(encodeTransferMessage(TRANSFER_MESSAGE.wanted, encodeWanted(whole, partly)))
      const content = new IncomingContent(reader)
      const placeAll = async (): Promise<void> => {
        for (const file of [...whole, ...partly]) await place(file, content)
      }
      const tagOf = createBlockChecksummer(this.message.key)
      await Promise.all([placeAll(), sendBlockChecksums(folder, partly, tagOf, socket)])
      await content.end()
      bytes += content.transferred
    }
    this.running.report(this.progress)
    return { bytes, basisBytes: placer.basisBytes, asBasis }
  }

  /** Streams the tree's only file to `write`, starting at `offset`. @param write may use the bytes until its promise resolves. */
  async stream(size: number, offset: number, write: (bytes: Buffer) => Promise<void>): Promise<void> {
    const [entry] = this.told.placed.entries
    if (!this.told.isFile || entry?.kind !== 'file' || entry.size !== size)
      throw malformedTransferError(`the source has no file of ${size} bytes`)
    Object.assign(this.progress, { filesTotal: 1, bytes: offset, bytesTotal: size })
    const { reader, socket } = await this.connect()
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
    this.running.report(this.progress)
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
