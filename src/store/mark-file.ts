/**
 * The high-water mark: the number of the last acknowledged batch, in a file of its own beside the database.
 *
 * Writing the mark must not delay any batch, so it follows the acknowledgement: it reaches the operating system within
 * some ten milliseconds, and a separate loop syncs it to the disk. A lost write or sync only makes the mark older,
 * which is harmless in itself. (Writing it at each acknowledgement is too expensive: a synchronous write waits a
 * millisecond for the file system's journal while the database is being synced, and an asynchronous one wakes two
 * threads after each commit.)
 *
 * The file has three slots, each in a block of its own. While one is being synced, the next acknowledgements go into
 * another, and the third holds the last synced value. No torn write can reach that one, so a value survives every
 * crash. (A single slot could be torn when it is rewritten; with two slots there would be no place to write to during a
 * sync.) Each slot holds its number twice. Otherwise one damaged byte in the newest slot would make an older one count,
 * while a second damaged byte could have hit the last batch of the database.
 */

import { type FileHandle, open, readFile, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { type CodedError, LIMITS } from '../base/index.ts'
import { syncPath } from '../os/index.ts'
import type { HighWaterMark } from './engine.ts'
import { hasErrorCode, writeFailedError } from './file-errors.ts'
import { corruptStoreError, throwIfPermissionDenied } from './record.ts'

const SLOTS = 3
/** The size of one slot in the mark file. Equals the largest disk block, so that a torn write damages only one slot. */
const SLOT_BYTES = 4096
const MAGIC = Buffer.from('populi~1')
/** magic (8) · number (8) · CRC-32 of both (4) · 12 unused */
const COPY_BYTES = 32
const COPIES = 2

interface MarkContents {
  /** The highest batch number in any slot, or `undefined` if no slot is readable. */
  readonly count: number | undefined
  /** Describes each unreadable copy of the batch number. A crash alone can leave one slot unreadable. */
  readonly damage: readonly string[]
}

/** The mark file is kept next to the database folder, so that damaging or restoring one does not affect the other. */
export const highWaterMarkPath = (path: string): string => `${path}.mark`

/** @returns `undefined` when there is no such file. @throws CodedError `store.corrupt` when it cannot be read. */
export async function readHighWaterMarkFile(path: string): Promise<MarkContents | undefined> {
  let file: Buffer
  try {
    file = await readFile(path)
  } catch (cause) {
    if (hasErrorCode(cause, 'ENOENT')) return undefined
    throwIfPermissionDenied(path, cause)
    throw corruptStoreError(path, 'the high-water mark cannot be read', cause)
  }
  const damage: string[] = []
  let count: number | undefined
  for (let slot = 0; slot < SLOTS; slot += 1)
    for (let copy = 0; copy < COPIES; copy += 1) {
      const at = slot * SLOT_BYTES + copy * COPY_BYTES
      const number = numberIn(file.subarray(at, at + COPY_BYTES))
      if (number === undefined) damage.push(`copy ${copy + 1} of slot ${slot + 1}`)
      else count = Math.max(count ?? 0, number)
    }
  return { count, damage }
}

/**
 * Opens the mark of the database in the folder `path`.
 * @throws CodedError `store.corrupt` when there is a mark but none of its slots can be read.
 */
export async function openHighWaterMarkFile(path: string): Promise<HighWaterMarkFile> {
  const contents = await readHighWaterMarkFile(highWaterMarkPath(path))
  if (contents !== undefined && contents.count === undefined)
    throw corruptStoreError(highWaterMarkPath(path), 'no slot of the high-water mark can be read')
  return new HighWaterMarkFile(highWaterMarkPath(path), contents?.count)
}

export class HighWaterMarkFile implements HighWaterMark {
  readonly found: number | undefined
  failure: CodedError | undefined
  private readonly path: string
  private file: FileHandle | undefined
  /** The slot that new batch numbers are written to. Rotates with every sync. */
  private slot = 0
  private newest = 0
  private written = 0
  private synced = 0
  private isWriting = false
  private writeTimer: NodeJS.Timeout | undefined
  private isSyncing = false
  private endPause: (() => void) | undefined
  /** Resolves when nothing is left to write or sync. */
  private settled: PromiseWithResolvers<void> | undefined

  constructor(path: string, found: number | undefined) {
    this.path = path
    this.found = found
  }

  /** Creates the mark file with `batch` in every slot. Writes a new file and renames it, so a crash leaves either the old or the new mark intact. */
  async start(batch: number): Promise<void> {
    const fresh = `${this.path}.new`
    const slot = Buffer.alloc(SLOT_BYTES)
    slot.set(slotOf(batch))
    try {
      this.file = await open(fresh, 'w', 0o600)
      await this.file.write(Buffer.concat([slot, slot, slot]))
      await this.file.sync()
      await rename(fresh, this.path)
      await syncPath(dirname(this.path))
    } catch (cause) {
      throw writeFailedError(this.path, cause)
    }
    this.newest = this.written = this.synced = batch
  }

  advance(batch: number): void {
    this.newest = batch
    this.writeSoon()
  }

  private writeSoon(): void {
    if (this.writeTimer !== undefined || this.isWriting) return
    this.writeTimer = setTimeout(() => {
      this.writeTimer = undefined
      this.proceed()
    }, LIMITS.storeMarkWritePauseMs)
    this.writeTimer.unref()
  }

  /** Resolves when the newest number is on the disk and the file is closed. */
  async close(): Promise<void> {
    if (this.failure === undefined && this.newest > this.synced) {
      this.settled = Promise.withResolvers()
      this.endPause?.()
      clearTimeout(this.writeTimer)
      this.writeTimer = undefined
      this.proceed()
      await this.settled.promise
    }
    const { file } = this
    this.file = undefined
    await file?.close()
  }

  /** Starts the next write or sync of the mark, if due. At most one of each runs at a time, and never on the same slot. */
  private proceed(): void {
    const { file } = this
    if (file === undefined || this.failure !== undefined) return
    if (!this.isWriting && !this.isSyncing && this.written > this.synced) void this.sync(file)
    if (!this.isWriting && this.written < this.newest && this.writeTimer === undefined) void this.write(file)
    if (this.synced === this.newest) this.settled?.resolve()
  }

  private async write(file: FileHandle): Promise<void> {
    const batch = this.newest
    const bytes = slotOf(batch)
    this.isWriting = true
    try {
      await file.write(bytes, 0, bytes.length, this.slot * SLOT_BYTES)
      this.written = batch
    } catch (cause) {
      this.fail(cause)
    }
    this.isWriting = false
    if (this.settled === undefined && this.written < this.newest) this.writeSoon()
    this.proceed()
  }

  private async sync(file: FileHandle): Promise<void> {
    const batch = this.written
    this.slot = (this.slot + 1) % SLOTS
    this.isSyncing = true
    try {
      await file.datasync()
      this.synced = batch
    } catch (cause) {
      this.fail(cause)
    }
    if (this.settled === undefined) await this.pause()
    this.isSyncing = false
    this.proceed()
  }

  /** Waits until the next sync is due or the file is being closed. */
  private async pause(): Promise<void> {
    const due = Promise.withResolvers<void>()
    const timer = setTimeout(due.resolve, LIMITS.storeMarkSyncPauseMs)
    timer.unref()
    this.endPause = due.resolve
    await due.promise
    clearTimeout(timer)
  }

  private fail(cause: unknown): void {
    this.failure ??= writeFailedError(this.path, cause)
    this.settled?.resolve()
  }
}

function slotOf(batch: number): Buffer {
  const copy = Buffer.alloc(COPY_BYTES)
  copy.set(MAGIC)
  copy.writeBigUInt64BE(BigInt(batch), MAGIC.length)
  copy.writeUInt32BE(crc32(copy.subarray(0, 16)), 16)
  return Buffer.concat([copy, copy])
}

function numberIn(copy: Buffer): number | undefined {
  if (copy.length < COPY_BYTES || !copy.subarray(0, MAGIC.length).equals(MAGIC)) return undefined
  if (crc32(copy.subarray(0, 16)) !== copy.readUInt32BE(16)) return undefined
  const batch = copy.readBigUInt64BE(MAGIC.length)
  return batch <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(batch) : undefined
}
