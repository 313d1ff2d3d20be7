/** A small ext4 disk. Unlike a full tmpfs, a full one also refuses new folders. Each fault returns the function that ends it. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, constants, mkdirSync, openSync, readdirSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import koffi from 'koffi'
import { run } from '../isolation.ts'

const FS_IOC_GETFLAGS = 0x80086601
const FS_IOC_SETFLAGS = 0x40086602
const FS_IMMUTABLE_FL = 0x10

export class SmallDisk {
  readonly path: string
  private readonly filler: string
  private readonly ioctl = koffi.load(null).func('int ioctl(int, unsigned long, void *)')

  constructor(path: string) {
    this.path = path
    this.filler = join(path, 'somebody-elses-file')
  }

  async create(size: string): Promise<void> {
    const image = `${this.path}.img`
    mkdirSync(this.path, { recursive: true })
    // The nodes run as root, which could use reserved blocks.
    await run('mkfs.ext4', ['-q', '-m', '0', '-b', '4096', '-E', 'lazy_itable_init=1', image, size])
    await run('mount', ['-o', 'loop,noinit_itable', image, this.path])
    mkdirSync(join(this.path, 'home'))
    writeFileSync(this.filler, '')
  }

  fill(): () => void {
    const { blocks, bsize } = statfsSync(this.path)
    // The call fails, and keeps the blocks that it has got.
    const { error } = spawnSync('fallocate', ['--length', `${blocks * bsize}`, this.filler])
    assert.ifError(error)
    return () => writeFileSync(this.filler, '', { flush: true })
  }

  /** Nothing below `folder` can be created, renamed or deleted. Root ignores permissions, so the folders become immutable. */
  lock(folder: string): () => void {
    const locked: number[] = []
    const descend = (path: string): void => {
      const descriptor = openSync(path, constants.O_DIRECTORY | constants.O_NOFOLLOW)
      this.setImmutable(descriptor, true)
      locked.push(descriptor)
      for (const entry of readdirSync(path, { withFileTypes: true }))
        if (entry.isDirectory()) descend(join(path, entry.name))
    }
    descend(join(this.path, folder))
    return () => {
      for (const descriptor of locked) {
        this.setImmutable(descriptor, false)
        closeSync(descriptor)
      }
    }
  }

  private setImmutable(descriptor: number, isImmutable: boolean): void {
    const flags = Buffer.alloc(8)
    assert.equal(this.ioctl(descriptor, FS_IOC_GETFLAGS, flags), 0)
    flags.writeInt32LE((flags.readInt32LE() & ~FS_IMMUTABLE_FL) | (isImmutable ? FS_IMMUTABLE_FL : 0))
    assert.equal(
      this.ioctl(descriptor, FS_IOC_SETFLAGS, flags),
      0,
      `chattr failed with errno ${koffi.errno()}`,
    )
  }
}
