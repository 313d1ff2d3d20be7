import { randomUUID } from 'node:crypto'
import { closeSync, constants, fstatSync, openSync, unlinkSync } from 'node:fs'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { FileEntry } from '../../core/index.ts'

/** One version of a file, which stays readable when the file is deleted or another one takes its name. After `copy`, also when it is overwritten. */
export class PinnedFile {
  readonly entry: FileEntry
  /** A transfer has read all of it. */
  wasSent = false
  private original: number | undefined
  private copied: number | undefined
  private isCopying = false
  private isClosed = false

  constructor(entry: FileEntry, descriptor: number) {
    this.entry = entry
    this.original = descriptor
  }

  /** Ask again before each read. `undefined` after `close`. */
  get descriptor(): number | undefined {
    return this.isClosed ? undefined : (this.copied ?? this.original)
  }

  /** The change time does not count, because it also changes when the file loses its name. */
  get isOverwritten(): boolean {
    if (this.original === undefined) return false
    const { size, mtimeMs } = fstatSync(this.original)
    return size !== this.entry.size || mtimeMs !== this.entry.mtimeMs
  }

  /** Goes on with a copy in `folder`. The copy has no name, so a crash leaves nothing behind. */
  async copy(folder: string): Promise<void> {
    if (this.isClosed) return
    const location = join(folder, `pinned-${randomUUID()}`)
    let unused: number | undefined = openSync(location, 'wx+', 0o600)
    this.isCopying = true
    try {
      unlinkSync(location)
      // By its name, a running command could swap the file for a link that leads out of its folder.
      await copyFile(`/dev/fd/${this.original}`, `/dev/fd/${unused}`, constants.COPYFILE_FICLONE)
      if (this.isOverwritten) return
      this.copied = unused
      unused = this.original
      this.original = undefined
    } finally {
      this.isCopying = false
      if (unused !== undefined) closeSync(unused)
      if (this.isClosed) this.close()
    }
  }

  close(): void {
    this.isClosed = true
    if (this.isCopying) return
    for (const one of [this.original, this.copied]) if (one !== undefined) closeSync(one)
    this.original = undefined
    this.copied = undefined
  }
}
