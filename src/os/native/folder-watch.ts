/**
 * Names what has changed in some folders, with inotify(7). `fs.watch` cannot do this: it reports neither a write through `mmap` nor
 * an overflow of the kernel's queue, and cannot be asked for all events so far.
 */
import { closeSync, constants, readSync } from 'node:fs'
import koffi from 'koffi'

/** As in sys/inotify.h: IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE. */
const CHANGED = 0x3ce
/** IN_DELETE_SELF and IN_MOVE_SELF. */
const GONE = 0xc00
/** IN_UNMOUNT, IN_Q_OVERFLOW and IN_IGNORED, which need no subscription. */
const LOST = 0xe000
const IN_CLOEXEC = 0x80000
const HEADER_BYTES = 16
const BUFFER_BYTES = 16_384

let calls: { init(flags: number): number; add(file: number, path: string, mask: number): number } | undefined

export class FolderWatch {
  private readonly file: number
  private readonly root: string
  private readonly prefixes = new Map<number, string>()
  private readonly buffer = Buffer.allocUnsafe(BUFFER_BYTES)
  private isComplete = true

  private constructor(file: number, root: string) {
    this.file = file
    this.root = root
  }

  /** @returns `undefined` on a system without inotify, and when the account has used up its instances. */
  static open(root: string): FolderWatch | undefined {
    if (process.platform !== 'linux') return undefined
    calls ??= {
      init: koffi.load(null).func('inotify_init1', 'int', ['int']),
      add: koffi.load(null).func('inotify_add_watch', 'int', ['int', 'str', 'uint']),
    }
    const file = calls.init(constants.O_NONBLOCK | IN_CLOEXEC)
    return file < 0 ? undefined : new FolderWatch(file, root)
  }

  /** Watches the names directly in a folder. @param folder relative to the root, and empty for the root itself. */
  add(folder: string): void {
    const watch = calls?.add(this.file, `${this.root}/${folder}`, CHANGED | GONE) ?? -1
    if (watch < 0) this.isComplete = false
    else this.prefixes.set(watch, folder && `${folder}/`)
  }

  /** @returns the paths that have changed since the last call, or `undefined` from the moment when any may have been missed. */
  read(): Set<string> | undefined {
    const { buffer } = this
    const paths = new Set<string>()
    for (let bytes = this.fill(); bytes > 0; bytes = this.fill())
      for (let at = 0; at < bytes; ) {
        const end = at + HEADER_BYTES + buffer.readUInt32LE(at + 12)
        const name = buffer.toString('utf8', at + HEADER_BYTES, end).replace(/\0+$/, '')
        if ((buffer.readUInt32LE(at + 4) & (GONE | LOST)) !== 0 || name.includes('\uFFFD'))
          this.isComplete = false
        else if (name !== '') paths.add(this.prefixes.get(buffer.readInt32LE(at)) + name)
        at = end
      }
    return this.isComplete ? paths : undefined
  }

  close(): void {
    closeSync(this.file)
  }

  private fill(): number {
    try {
      return readSync(this.file, this.buffer)
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'EAGAIN') this.isComplete = false
      return 0
    }
  }
}
