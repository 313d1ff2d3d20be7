/** An ext4 file system on a loop device, whose power can be cut. It needs root, and belongs in a private mount namespace. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { closeSync, fstatSync, mkdirSync, openSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import koffi from 'koffi'

/** The image is sparse. */
const SIZE = '4G'
/**
 * The journal is committed only on request. `noauto_da_alloc` turns off the heuristic with which ext4 protects programs that replace a
 * file without syncing it, because other file systems lack it.
 */
const MOUNT_OPTIONS = 'loop,commit=600,noauto_da_alloc,noinit_itable'
const EXT4_IOC_SHUTDOWN = 0x8004587d
const EXT4_GOING_FLAGS_NOLOGFLUSH = 2

const execute = promisify(execFile)

export class LoopDisk {
  readonly path: string
  private readonly image: string
  private readonly ioctl = koffi.load(null).func('int ioctl(int, unsigned long, void *)')

  constructor(image: string, path: string) {
    this.image = image
    this.path = path
  }

  async create(): Promise<void> {
    mkdirSync(this.path, { recursive: true })
    await execute('mkfs.ext4', ['-q', '-J', 'size=16', '-E', 'lazy_itable_init=1', this.image, SIZE])
    await this.mount()
  }

  async mount(): Promise<void> {
    await execute('mount', ['-o', MOUNT_OPTIONS, this.image, this.path])
  }

  async unmount(): Promise<void> {
    await execute('umount', [this.path])
  }

  /** Saves the names and sizes of all files but not their content, as ext4 usually does every five seconds. */
  commitJournal(): void {
    writeFileSync(join(this.path, 'unrelated'), 'x', { flag: 'a', flush: true })
  }

  /** Stops all writing at once. The next mount finds what had reached the device, and nothing of the page cache. */
  cutPower(): void {
    const root = openSync(this.path, 'r')
    try {
      // Without the mount, the call would shut down the file system of the host.
      assert.notEqual(fstatSync(root).dev, statSync(dirname(this.path)).dev, `${this.path} is not mounted`)
      const result = this.ioctl(root, EXT4_IOC_SHUTDOWN, Uint32Array.of(EXT4_GOING_FLAGS_NOLOGFLUSH))
      assert.equal(result, 0, `the shutdown of ${this.path} failed with errno ${koffi.errno()}`)
    } finally {
      closeSync(root)
    }
  }
}
