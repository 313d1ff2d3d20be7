/** A file that only takes up space. When a command has filled the disk, deleting it lets the worker collect the results and record the end. */
import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, MiB, tryOrUndefined } from '../../../../base/index.ts'
import { readDiskSpace, statIfExists } from '../disk.ts'

const BYTES = LIMITS.collectionReserveBytes

/** A task also runs without it. @param folder the `files` subfolder of the node's data directory. */
export function keepDiskReserve(folder: string): void {
  const file = join(folder, 'reserve')
  // A file system that compresses would take no space for zeros.
  if (statIfExists(file)?.size !== BYTES && readDiskSpace(folder).freeBytes > 4 * BYTES)
    tryOrUndefined(() => writeFileSync(file, Buffer.alloc(BYTES, randomBytes(MiB))))
}

export function releaseDiskReserveIfFull(folder: string): void {
  tryOrUndefined(() => readDiskSpace(folder).freeBytes < BYTES && rmSync(join(folder, 'reserve')))
}
