/**
 * The files of output logs on a disk in memory. When the power goes, a write that was not synced is lost or cut at any
 * byte. Reading, removing and creating names take effect at once. The disk decides whether writes work.
 */

import { CodedError, present } from '../../src/base/index.ts'
import type { DiskSpace, OutputFile, OutputFiles } from '../../src/store/index.ts'

/** The properties of the disk that the folder needs. */
interface Disk {
  readonly path: string
  readonly isReadable: boolean
  readonly space: DiskSpace
  letWrite(isAlive: () => boolean): Promise<void>
}

interface Write {
  readonly name: string
  readonly position: number
  readonly bytes: Buffer
}

/** The contents of the folder, which outlive the handles on it. */
export class MemoryFolder {
  /** In the order of the last write; the newest comes last. Tests may damage the contents. */
  readonly files = new Map<string, Buffer>()
  /** Receives the size of each write before it reaches the disk. Waiting delays the write, throwing makes it fail. */
  beforeWrite: ((bytes: number) => Promise<void>) | undefined
  private readonly disk: Disk
  private readonly underWay = new Set<Write>()
  /** Counts how often the power went. Handles from before the last time are dead. */
  private life = 0

  constructor(disk: Disk) {
    this.disk = disk
  }

  open(): OutputFiles {
    const { life } = this
    const { path } = this.disk
    const isAlive = (): boolean => this.life === life
    return {
      path,
      list: async () => this.list(),
      create: async (name) => {
        await this.disk.letWrite(isAlive)
        this.put(name, Buffer.alloc(0))
      },
      write: (name, position, parts) => this.write({ name, position, bytes: Buffer.concat(parts) }, isAlive),
      read: async (name, position, bytesMax) => {
        if (!this.disk.isReadable)
          throw new CodedError('store.unreadable', { path, reason: 'EIO: i/o error, read' })
        return Buffer.from(this.files.get(name)?.subarray(position, position + bytesMax) ?? [])
      },
      truncate: async (name, bytes) => {
        await this.disk.letWrite(isAlive)
        this.put(name, Buffer.from(present(this.files.get(name), 'file').subarray(0, bytes)))
      },
      remove: async (name) => {
        await this.disk.letWrite(isAlive)
        this.files.delete(name)
      },
      close: async () => undefined,
    }
  }

  /** The size of all files. */
  get bytes(): number {
    let bytes = 0
    for (const content of this.files.values()) bytes += content.length
    return bytes
  }

  /** For the disk only: the power goes. */
  crash(keptBytes: number): void {
    this.life += 1
    for (const { name, position, bytes } of this.underWay)
      if (keptBytes > 0) this.apply({ name, position, bytes: bytes.subarray(0, keptBytes) })
    this.underWay.clear()
  }

  private list(): OutputFile[] {
    return [...this.files].map(([name, content]) => ({ name, bytes: content.length }))
  }

  private async write(write: Write, isAlive: () => boolean): Promise<void> {
    this.underWay.add(write)
    try {
      await this.beforeWrite?.(write.bytes.length)
      await this.disk.letWrite(isAlive)
      if (write.bytes.length > this.disk.space.free)
        throw new CodedError('store.write_failed', { path: this.disk.path, reason: 'ENOSPC: no space left' })
      this.apply(write)
    } finally {
      this.underWay.delete(write)
    }
  }

  private apply({ name, position, bytes }: Write): void {
    const before = this.files.get(name) ?? Buffer.alloc(0)
    this.put(
      name,
      Buffer.concat([before.subarray(0, position), bytes, before.subarray(position + bytes.length)]),
    )
  }

  private put(name: string, content: Buffer): void {
    this.files.delete(name)
    this.files.set(name, content)
  }
}
