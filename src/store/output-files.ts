/**
 * The files that hold output logs, in a folder (`OutputFolder`) or in memory (`MemoryFolder`). There are no subfolders.
 */

import { type FileHandle, mkdir, open, readdir, stat, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { CodedError, LIMITS } from '../base/index.ts'
import { SerialQueue, syncPath } from '../os/index.ts'
import { hasErrorCode, readErrorMessage, writeFailedError } from './file-errors.ts'

export interface OutputFile {
  readonly name: string
  readonly bytes: number
}

/** File access for output logs. Methods that write throw CodedError `store.write_failed`; those that read throw `store.unreadable`. */
export interface OutputFiles {
  /** The location shown in error messages. */
  readonly path: string
  /** Lists the files, least recently written first. */
  list(): Promise<readonly OutputFile[]>
  /** Creates an empty file or truncates an existing one. The directory entry is synced with the first `write`. */
  create(name: string): Promise<void>
  /**
   * Resolves when the bytes and the file's name are durable. After a failure the contents after `position` are unknown.
   */
  write(name: string, position: number, parts: readonly Uint8Array[]): Promise<void>
  /** Returns fewer bytes at the end of the file, and none when there is no such file. */
  read(name: string, position: number, bytesMax: number): Promise<Buffer>
  /** Cuts the file to its first `bytes`. Durable with the next write. */
  truncate(name: string, bytes: number): Promise<void>
  /** Deletes the file if it exists. The deletion is not synced, so the file may reappear after a crash. */
  remove(name: string): Promise<void>
  close(): Promise<void>
}

/** Only the owner may read the output of commands. */
const FILE_MODE = 0o600
const FOLDER_MODE = 0o700

interface Handle {
  readonly file: Promise<FileHandle>
  users: number
  isRemoved: boolean
}

/** Stores output files in a folder, which is created with the first file. Keeps the `LIMITS.outputOpenFilesMax` most recently used files open. */
export class OutputFolder implements OutputFiles {
  readonly path: string
  /** The open file handles by name, least recently used first. */
  private readonly handles = new Map<string, Handle>()
  /** New files whose directory entries have not been synced yet, and could be lost in a crash. */
  private readonly unnamed = new Set<string>()
  private readonly closing = new Set<Promise<unknown>>()
  private made: Promise<void> | undefined
  private readonly nameSyncs = new SerialQueue()
  private nextSync: Promise<void> | undefined

  constructor(path: string) {
    this.path = path
  }

  async list(): Promise<readonly OutputFile[]> {
    const found: { name: string; bytes: number; writtenMs: number }[] = []
    try {
      for (const name of await readdir(this.path)) {
        const { size, mtimeMs } = await stat(join(this.path, name))
        found.push({ name, bytes: size, writtenMs: mtimeMs })
      }
    } catch (cause) {
      if (!hasErrorCode(cause, 'ENOENT')) throw this.unreadable(this.path, cause)
    }
    return found.sort((a, b) => a.writtenMs - b.writtenMs)
  }

  async create(name: string): Promise<void> {
    await this.writing(name, async () => {
      await this.make()
      await this.use(name, 'w+', async () => undefined)
      this.unnamed.add(name)
    })
  }

  async write(name: string, position: number, parts: readonly Uint8Array[]): Promise<void> {
    await this.writing(name, async () => {
      // Running the folder sync and the file write concurrently lets them share one file system journal commit.
      const named = this.unnamed.has(name) ? this.syncNames() : undefined
      const written = this.use(name, 'r+', async (file) => {
        if (parts.length === 0) return
        await writeAll(file, position, parts)
        await file.datasync()
      })
      // Waits for both even if one fails, so that no part of this write is still running when the next one begins.
      for (const ended of await Promise.allSettled([written, named]))
        if (ended.status === 'rejected') throw ended.reason
      this.unnamed.delete(name)
    })
  }

  async read(name: string, position: number, bytesMax: number): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(bytesMax)
    let length = 0
    try {
      await this.use(name, 'r+', async (file) => {
        while (length < bytesMax) {
          const { bytesRead } = await file.read(buffer, length, bytesMax - length, position + length)
          if (bytesRead === 0) return
          length += bytesRead
        }
      })
    } catch (cause) {
      if (!hasErrorCode(cause, 'ENOENT')) throw this.unreadable(join(this.path, name), cause)
    }
    return buffer.subarray(0, length)
  }

  async truncate(name: string, bytes: number): Promise<void> {
    await this.writing(name, () => this.use(name, 'r+', (file) => file.truncate(bytes)))
  }

  async remove(name: string): Promise<void> {
    this.unnamed.delete(name)
    const handle = this.handles.get(name)
    if (handle !== undefined) {
      handle.isRemoved = true
      this.handles.delete(name)
      if (handle.users === 0) this.closeLater(handle)
    }
    await this.writing(name, () =>
      unlink(join(this.path, name)).catch((cause: unknown) => {
        if (!hasErrorCode(cause, 'ENOENT')) throw cause
      }),
    )
  }

  async close(): Promise<void> {
    const handles = [...this.handles.values()]
    this.handles.clear()
    await Promise.all([...handles.map(closeIgnoringErrors), ...this.closing])
  }

  private closeLater(handle: Handle): void {
    const closed: Promise<unknown> = closeIgnoringErrors(handle).then(() => this.closing.delete(closed))
    this.closing.add(closed)
  }

  private async use<Value>(
    name: string,
    flags: string,
    work: (file: FileHandle) => Promise<Value>,
  ): Promise<Value> {
    const handle: Handle = this.handles.get(name) ?? {
      file: open(join(this.path, name), flags, FILE_MODE),
      users: 0,
      isRemoved: false,
    }
    this.handles.delete(name)
    this.handles.set(name, handle)
    handle.users += 1
    try {
      return await work(await handle.file)
    } catch (cause) {
      // Drop the cached handle after any error, so that the next call reopens the file.
      if (this.handles.get(name) === handle) this.handles.delete(name)
      handle.isRemoved = true
      throw cause
    } finally {
      handle.users -= 1
      if (handle.isRemoved && handle.users === 0) this.closeLater(handle)
      this.closeUnused()
    }
  }

  private closeUnused(): void {
    for (const [name, handle] of this.handles) {
      if (this.handles.size <= LIMITS.outputOpenFilesMax) return
      if (handle.users > 0) continue
      this.handles.delete(name)
      this.closeLater(handle)
    }
  }

  /** Creates the folder and syncs its parent folders, which may be new too, so that the path survives a crash. */
  private make(): Promise<void> {
    this.made ??= (async () => {
      await mkdir(this.path, { recursive: true, mode: FOLDER_MODE })
      await syncPath(dirname(this.path))
      await syncPath(dirname(dirname(this.path)))
    })().catch((cause: unknown) => {
      this.made = undefined
      throw cause
    })
    return this.made
  }

  /** Fsyncs the folder. Callers that arrive during an fsync share the following fsync. */
  private syncNames(): Promise<void> {
    this.nextSync ??= this.nameSyncs.run(() => {
      this.nextSync = undefined
      return syncPath(this.path)
    })
    return this.nextSync
  }

  private async writing(name: string, work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (cause) {
      throw writeFailedError(join(this.path, name), cause)
    }
  }

  private unreadable(path: string, cause: unknown): CodedError {
    return new CodedError('store.unreadable', { path, reason: readErrorMessage(cause) }, { cause })
  }
}

async function writeAll(file: FileHandle, position: number, parts: readonly Uint8Array[]): Promise<void> {
  const bytes = parts.reduce((sum, part) => sum + part.length, 0)
  const { bytesWritten } = await file.writev([...parts], position)
  if (bytesWritten === bytes) return
  // A nearly full disk may accept only a part. Writing the rest either succeeds or returns the error.
  const whole = Buffer.concat(parts)
  for (let at = bytesWritten; at < bytes;)
    at += (await file.write(whole, at, bytes - at, position + at)).bytesWritten
}

async function closeIgnoringErrors({ file }: Handle): Promise<void> {
  // Errors are safe to ignore: all data is already synced, and a file that failed to open needs no closing.
  await file.then((opened) => opened.close()).catch(() => undefined)
}
