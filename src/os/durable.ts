/**
 * Writes that survive a power cut. Syncing a file saves its content. Its name is an entry of its folder, so creating, renaming or
 * deleting it is durable only once that folder is synced too (fsync(2)). All functions throw the errors of `node:fs`.
 */
import {
  closeSync,
  constants,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { mkdir, open, readdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'

/** Without `O_NONBLOCK`, opening a named pipe would wait for a writer. */
const OPEN_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK

/** Some network and FUSE file systems cannot sync. Refusing to write there would make nothing safer. */
const UNSUPPORTED = ['EINVAL', 'ENOTSUP', 'ENOSYS']
/** A folder may be writable without being readable. */
const FOLDER_REFUSALS = ['EBADF', 'EACCES', 'EPERM']

/** Syncs the content of a file, or the entries of a folder. */
export async function syncPath(path: string): Promise<void> {
  try {
    const file = await open(path, OPEN_FLAGS)
    await file.sync().finally(() => file.close())
  } catch (cause) {
    if (!isUnsyncable(path, cause)) throw cause
  }
}

/** As `syncPath`, but blocks. */
export function syncPathSync(path: string): void {
  try {
    const file = openSync(path, OPEN_FLAGS)
    try {
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
  } catch (cause) {
    if (!isUnsyncable(path, cause)) throw cause
  }
}

/** Syncs a folder with all files and folders below it, without following links. */
export async function syncTree(root: string): Promise<void> {
  const entries = await readdir(root, { recursive: true, withFileTypes: true })
  for (const entry of entries)
    if (entry.isFile() || entry.isDirectory()) await syncPath(join(entry.parentPath, entry.name))
  await syncPath(root)
}

function isUnsyncable(path: string, cause: unknown): boolean {
  const { code = '' } = cause as NodeJS.ErrnoException
  return UNSUPPORTED.includes(code) || (FOLDER_REFUSALS.includes(code) && !statSync(path).isFile())
}

/** Creates or replaces a file. A power cut leaves the old or the new content, and the new one once this has returned. */
export function replaceFileSync(path: string, content: string | Uint8Array, mode = 0o666): void {
  const draft = `${path}.new-${process.pid}`
  try {
    const file = openSync(draft, 'w', mode)
    try {
      writeFileSync(file, content)
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
    renameSync(draft, path)
  } catch (cause) {
    rmSync(draft, { force: true })
    throw cause
  }
  syncPathSync(dirname(path))
}

/** Creates a folder and its missing parents durably. A folder that exists costs no sync. */
export async function makeFolder(path: string, mode = 0o777): Promise<void> {
  const first = await mkdir(resolve(path), { recursive: true, mode })
  await Promise.all(listChangedParents(resolve(path), first).map(syncPath))
}

/** As `makeFolder`, but blocks. */
export function makeFolderSync(path: string, mode = 0o777): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode })
  for (const parent of listChangedParents(resolve(path), first)) syncPathSync(parent)
}

/** The folders that got an entry when those from `first` down to `path` were created. */
function listChangedParents(path: string, first: string | undefined): string[] {
  if (first === undefined || path.length < first.length) return []
  return [dirname(path), ...listChangedParents(dirname(path), first)]
}
