/** syncfs(2), which writes out one whole file system. Node.js does not offer it. */
import { open } from 'node:fs/promises'
import { promisify } from 'node:util'
import koffi from 'koffi'
import { tryOrUndefined } from '../../base/index.ts'

/** @returns false if the call has failed, or this system lacks it. */
export type DiskSync = (path: string) => Promise<boolean>

export function loadDiskSync(): DiskSync {
  const syncfs = tryOrUndefined(() => promisify(koffi.load(null).func('syncfs', 'int', ['int']).async))
  return async (path) => {
    if (syncfs === undefined) return false
    await using file = await open(path).catch(() => undefined)
    return file !== undefined && (await syncfs(file.fd)) === 0
  }
}
