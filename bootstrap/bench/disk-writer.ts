/** Keeps a disk busy as a download or a training does: it writes new files as fast as it can, and never syncs. */
import { execFile } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'

/** Only the oldest file is deleted for a new one, so most of the data always waits in the page cache or is being written back. */
const FILES = 8

export class DiskWriter {
  writtenMiB = 0
  /** Why it has stopped early, such as a full disk. */
  failure: unknown
  private readonly prefix: string
  private readonly fileMiB: number
  private isEnded = false
  private writing: Promise<void> | undefined

  /** @param sizeMiB the size of all its files together. */
  constructor(prefix: string, sizeMiB: number) {
    this.prefix = prefix
    this.fileMiB = Math.ceil(sizeMiB / FILES)
  }

  /** Resolves when it has written its whole size once. */
  async start(): Promise<void> {
    await this.writeFiles()
    this.writing = this.keepWriting()
  }

  async end(): Promise<void> {
    this.isEnded = true
    await this.writing
  }

  private async keepWriting(): Promise<void> {
    try {
      while (!this.isEnded) await this.writeFiles()
    } catch (thrown) {
      this.failure = thrown
    }
  }

  private async writeFiles(): Promise<void> {
    for (let index = 0; index < FILES && !this.isEnded; index += 1) {
      const path = `${this.prefix}-${index}`
      await rm(path, { force: true })
      await promisify(execFile)('dd', ['if=/dev/zero', `of=${path}`, 'bs=1M', `count=${this.fileMiB}`])
      this.writtenMiB += this.fileMiB
    }
  }
}
