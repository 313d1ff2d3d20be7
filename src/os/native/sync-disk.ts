/** syncfs(2), which writes out one whole file system. Node.js does not offer it. */
import { open, statfs } from 'node:fs/promises'
import { promisify } from 'node:util'
import koffi from 'koffi'
import { tryOrUndefined } from '../../base/index.ts'

/** FUSE_SUPER_MAGIC. A file system such as ntfs-3g or mergerfs is told of `fsync`, but usually not of `syncfs`. */
const FUSE = 0x65735546

/** @returns false if the call has failed, or this system or file system lacks it. */
type DiskSync = (path: string) => Promise<boolean>

export function loadDiskSync(): DiskSync {
  const syncfs = tryOrUndefined(() => promisify(koffi.load(null).func('syncfs', 'int', ['int']).async))
  return async (path) => {
    if (syncfs === undefined || (await statfs(path).catch(() => undefined))?.type === FUSE) return false
    await using file = await open(path).catch(() => undefined)
    return file !== undefined && (await syncfs(file.fd)) === 0
  }
}
