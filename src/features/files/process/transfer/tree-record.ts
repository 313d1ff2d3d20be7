import { z } from 'zod'
import { bytesSchema, decode, encode } from '../../../../base/index.ts'
import {
  decodeManifest,
  type Entry,
  type FileStamps,
  NO_STAMPS,
  stampsFromNumbers,
  type TransferredFileStamps,
} from '../../core/index.ts'
import { isSealed, type WriteBarrier } from '../barrier.ts'
import { decodeFileIfValid, statIfExists, writeViaRename } from '../disk.ts'

const STAMPS = 4

const recordSchema = z.strictObject({
  hash: z.string(),
  manifest: bytesSchema,
  /** Each entry's local stamps: size, modification time, change time and inode. All zero if it is not a file, or was not placed. */
  local: bytesSchema,
  /** One byte per entry: 1 if the source file was old enough that any later change will alter its `stat` values. */
  settled: bytesSchema,
  /** The encoded times of the tree's folders, if there are many. */
  times: bytesSchema.optional(),
})

/** Records the files that a transfer has written, so that the next one can tell what has changed at either end. */
export class TransferredTreeRecord {
  readonly hash: string
  readonly manifest: Uint8Array
  times: Uint8Array | undefined
  private readonly local: Float64Array
  private readonly settled: Uint8Array
  private decoded: readonly Entry[] | undefined
  private indexes: Map<string, number> | undefined

  private constructor(hash: string, manifest: Uint8Array, local: Float64Array, settled: Uint8Array) {
    this.hash = hash
    this.manifest = manifest
    this.local = local
    this.settled = settled
  }

  /** Creates the record for a manifest, with no file marked as written yet. */
  static of(hash: string, manifest: Uint8Array): TransferredTreeRecord {
    const entries = decodeManifest(manifest)
    const local = new Float64Array(entries.length * STAMPS)
    const placed = new TransferredTreeRecord(hash, manifest, local, new Uint8Array(entries.length))
    placed.decoded = entries
    return placed
  }

  /** @returns `undefined` if the record is missing or damaged. Then, and if its files may not have been synced, all are compared by content. */
  static read(path: string): TransferredTreeRecord | undefined {
    const record = decodeFileIfValid(path, TransferredTreeRecord.decode)
    return isSealed(statIfExists(path)) ? record : record?.distrust()
  }

  static decode(bytes: Uint8Array): TransferredTreeRecord | undefined {
    const { hash, manifest, local, settled, times } = decode(recordSchema, bytes, 'record of placed files')
    const stamps = new Float64Array(local.slice().buffer)
    if (stamps.length !== settled.length * STAMPS) return undefined
    return Object.assign(new TransferredTreeRecord(hash, manifest, stamps, settled), { times })
  }

  /** The long parts of the message that described this tree. */
  get listed(): Uint8Array {
    return this.times ? Buffer.concat([this.manifest, this.times]) : this.manifest
  }

  get entries(): readonly Entry[] {
    this.decoded ??= decodeManifest(this.manifest)
    return this.decoded
  }

  /** Makes the next transfer compare every file by content. @throws CodedError if the manifest itself is damaged. */
  distrust(): this {
    this.settled.fill(0, 0, this.entries.length)
    return this
  }

  /** @param barrier has the files that the record lists. */
  write(path: string, barrier: WriteBarrier): void {
    writeViaRename(path, this.encode())
    barrier.seal(path)
  }

  encode(): Uint8Array {
    const { hash, manifest, settled, times } = this
    const local = new Uint8Array(this.local.buffer)
    return encode({ hash, manifest, local, settled, ...(times && { times }) })
  }

  /** Whether the `stat` values of every source will show its next change. */
  isSettled(): boolean {
    return !this.settled.includes(0)
  }

  unset(index: number): void {
    this.set(index, NO_STAMPS, false)
  }

  set(index: number, { size, mtimeMs, ctimeMs, ino }: FileStamps, isSettled: boolean): void {
    this.local.set([size, mtimeMs, ctimeMs, ino], index * STAMPS)
    this.settled[index] = isSettled ? 1 : 0
  }

  find(path: string): TransferredFileStamps | undefined {
    this.indexes ??= new Map(this.entries.map((entry, index) => [entry.path, index]))
    const index = this.indexes.get(path)
    const source = index === undefined ? undefined : this.entries[index]
    if (index === undefined || source?.kind !== 'file') return undefined
    return { source, local: this.localAt(index), isSettled: this.settled[index] === 1 }
  }

  /** Whether the local file is unchanged since it was written, and the source's `stat` values can be trusted to show changes. */
  isUnchanged(index: number, { size, mtimeMs, ctimeMs, ino }: FileStamps): boolean {
    const { local, settled } = this
    const at = index * STAMPS
    return (
      settled[index] === 1 &&
      local[at + 3] === ino &&
      local[at + 2] === ctimeMs &&
      local[at + 1] === mtimeMs &&
      local[at] === size
    )
  }

  localAt(index: number): FileStamps {
    return stampsFromNumbers(this.local, index * STAMPS)
  }
}
