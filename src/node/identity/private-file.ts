/**
 * Files that only their owner may read, and that exist either whole or not at all.
 *
 * A file is written under another name, synced, and then *linked* into place. `link` fails when the name is taken, so
 * two processes that create the same key at the same time both end with the first one's key. A crash leaves no half
 * file, at most a `.new-…` that nothing reads. Rejected: `O_EXCL` on the final name (a crash leaves a short key that
 * blocks the next try) and `rename` (the second process would silently replace the first one's key).
 */
import { randomBytes } from 'node:crypto'
import { constants, link, open, rm, stat, unlink, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { CodedError } from '../../base/index.ts'
import { isOpenByConsent, makeFolder, syncPath, UNSUPPORTED_CODES } from '../../os/index.ts'

/** File modes are not checked on Windows, which uses access control lists instead. */
const HAS_POSIX_MODES = process.platform !== 'win32'

/**
 * Makes the folder, for its owner only, unless it exists.
 * @throws CodedError `store.not_private` when other accounts can put files into it, `store.write_failed`.
 */
export async function ensurePrivateFolder(path: string): Promise<void> {
  try {
    await makeFolder(path, 0o700)
    const { mode } = await stat(path)
    if (HAS_POSIX_MODES && (mode & 0o022) !== 0 && !isOpenByConsent(path)) throw notPrivate(path, mode, '700')
  } catch (cause) {
    throw writeFailed(path, cause)
  }
}

/**
 * Writes a new file durably.
 * @returns false, with nothing changed, when the name is taken.
 * @throws CodedError `store.write_failed`
 */
export async function createPrivateFile(path: string, bytes: Uint8Array): Promise<boolean> {
  const draft = `${path}.new-${randomBytes(8).toString('hex')}`
  try {
    await writeFile(draft, bytes, { flag: 'wx', mode: 0o600, flush: true })
    const created = await linkUnlessTaken(draft, path)
    await unlink(draft)
    if (created) await syncPath(dirname(path))
    return created
  } catch (cause) {
    await unlink(draft).catch(() => undefined)
    throw writeFailed(path, cause)
  }
}

/**
 * The file's bytes; `undefined` when there is no such file.
 * @throws CodedError `store.not_private`, `store.unreadable`, `store.corrupt` when it is longer than `bytesMax`.
 */
export async function readPrivateFile(path: string, bytesMax: number): Promise<Uint8Array | undefined> {
  try {
    const file = await open(path, constants.O_RDONLY)
    try {
      const { mode, size } = await file.stat()
      if (HAS_POSIX_MODES && (mode & 0o077) !== 0 && !isOpenByConsent(dirname(path)))
        throw notPrivate(path, mode, '600')
      if (size > bytesMax)
        throw new CodedError('store.corrupt', {
          path,
          what: `it has ${size} bytes, but the limit is ${bytesMax}`,
        })
      return Uint8Array.from(await file.readFile())
    } finally {
      await file.close()
    }
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT') return undefined
    if (cause instanceof CodedError) throw cause
    throw new CodedError('store.unreadable', { path, reason: systemCode(cause) }, { cause })
  }
}

/** Deletes the file durably. It may be gone already. @throws CodedError `store.write_failed` */
export async function removePrivateFile(path: string): Promise<void> {
  try {
    await rm(path, { force: true })
    await syncPath(dirname(path))
  } catch (cause) {
    throw writeFailed(path, cause)
  }
}

async function linkUnlessTaken(draft: string, path: string): Promise<boolean> {
  try {
    await link(draft, path)
    return true
  } catch (cause) {
    if (systemCode(cause) === 'EEXIST') return false
    if (UNSUPPORTED_CODES.includes(systemCode(cause)))
      throw new CodedError(
        'store.wrong_file_system',
        { path: dirname(path), feature: 'hard links' },
        { cause },
      )
    throw cause
  }
}

function notPrivate(path: string, mode: number, wanted: string): CodedError {
  return new CodedError('store.not_private', { path, mode: (mode & 0o777).toString(8), wanted })
}

function writeFailed(path: string, cause: unknown): CodedError {
  if (cause instanceof CodedError) return cause
  return new CodedError('store.write_failed', { path, reason: systemCode(cause) }, { cause })
}

/** Returns only the code, such as `ENOENT`, because the message of a system error repeats the path. */
function systemCode(cause: unknown): string {
  return cause instanceof Error && 'code' in cause ? String(cause.code) : String(cause)
}
