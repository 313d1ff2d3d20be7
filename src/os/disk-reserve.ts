/** A file that only takes up space. When a command has filled the disk, deleting it lets the worker start, collect the results and record the end. */
import { randomBytes } from 'node:crypto'
import { rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, MiB, tryOrUndefined } from '../base/index.ts'

const BYTES = LIMITS.collectionReserveBytes

/** On a disk that is nearly full, a command gets this much. It must not use up the reserve that its last attempt has needed. */
const LEFT_BYTES = MiB

/** A task also runs without it. @param folder the `files` subfolder of the node's data directory. */
export function keepDiskReserve(folder: string): void {
  const file = join(folder, 'reserve')
  tryOrUndefined(() => {
    const kept = statSync(file, { throwIfNoEntry: false })?.size ?? 0
    const bytes = kept < BYTES ? Math.min(BYTES, kept + readFreeBytes(folder) - LEFT_BYTES) : kept
    // A file system that compresses would take no space for zeros.
    if (bytes > kept) writeFileSync(file, Buffer.alloc(bytes, randomBytes(MiB)))
  })
}

export function releaseDiskReserveIfFull(folder: string): void {
  tryOrUndefined(() => readFreeBytes(folder) < BYTES && rmSync(join(folder, 'reserve')))
}

export function readFreeBytes(path: string): number {
  const { bavail, bsize } = statfsSync(path)
  return bavail * bsize
}
