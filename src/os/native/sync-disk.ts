/** syncfs(2), which writes out one whole file system. Node.js does not offer it. */
import { constants, open, statfs } from 'node:fs/promises'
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

/**
 * On macOS, Node.js flushes the cache of the drive with every sync (`F_FULLFSYNC`). The returned function only hands a file to the drive,
 * with fsync(2), and one flush then covers all such files, as fcntl(2) says. It resolves to false if it has failed.
 */
export function loadSyncWithoutFlush(): DiskSync | undefined {
  if (process.platform !== 'darwin') return undefined
  const fsync = tryOrUndefined(() => promisify(koffi.load(null).func('fsync', 'int', ['int']).async))
  if (fsync === undefined) return undefined
  return async (path) => {
    await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(() => undefined)
    return file !== undefined && (await fsync(file.fd)) === 0
  }
}
