/**
 * Reports the changed paths in a set of folders, with inotify(7). `fs.watch` cannot do this: it reports neither a write through `mmap` nor
 * an overflow of the kernel's queue, and cannot be asked for all events so far.
 */
import { closeSync, constants, readFileSync, readSync } from 'node:fs'
import koffi from 'koffi'

/** As in sys/inotify.h: IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE, IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE. */
const CHANGED = 0x3ce
/** The events for a watched folder that was deleted or moved: IN_DELETE_SELF and IN_MOVE_SELF. */
const GONE = 0xc00
/** The events that mean changes may have been missed: IN_UNMOUNT, IN_Q_OVERFLOW and IN_IGNORED. They arrive without a subscription. */
const LOST = 0xe000
const IN_IGNORED = 0x8000
const IN_DONT_FOLLOW = 0x2000000
const IN_CLOEXEC = 0x80000
const HEADER_BYTES = 16
const BUFFER_BYTES = 16_384

let calls: { init(flags: number): number; add(file: number, path: string, mask: number): number } | undefined

/** How many more files this process may watch. */
let freeWatches = 0

/** Returns half of the account's inotify watch limit, leaving the rest to other programs. */
function readOwnWatches(): number {
  try {
    return Number(readFileSync('/proc/sys/fs/inotify/max_user_watches', 'utf8')) / 2
  } catch {
    return 0
  }
}

export class FolderWatch {
  private readonly file: number
  private readonly root: string
  private readonly prefixes = new Map<number, string>()
  private readonly files = new Map<number, string>()
  private readonly buffer = Buffer.allocUnsafe(BUFFER_BYTES)
  private isComplete = true

  private constructor(file: number, root: string) {
    this.file = file
    this.root = root
  }

  /** @returns `undefined` on a system without inotify, and when the account has used up its instances. */
  static open(root: string): FolderWatch | undefined {
    if (process.platform !== 'linux') return undefined
    if (calls === undefined) freeWatches = readOwnWatches()
    calls ??= {
      init: koffi.load(null).func('inotify_init1', 'int', ['int']),
      add: koffi.load(null).func('inotify_add_watch', 'int', ['int', 'str', 'uint']),
    }
    const file = calls.init(constants.O_NONBLOCK | IN_CLOEXEC)
    return file < 0 ? undefined : new FolderWatch(file, root)
  }

  /** Watches a folder's direct entries. @param folder relative to the root, and empty for the root itself. */
  add(folder: string): void {
    const watch = calls?.add(this.file, `${this.root}/${folder}`, CHANGED | GONE) ?? -1
    if (watch < 0) this.isComplete = false
    else this.prefixes.set(watch, folder && `${folder}/`)
  }

  /** Watches each file itself, because a folder's watch misses writes through a hard link elsewhere. @returns false if too few watches are left. */
  addFiles(paths: readonly string[]): boolean {
    if (paths.length > freeWatches) return false
    for (const path of paths) {
      const watch = calls?.add(this.file, `${this.root}/${path}`, CHANGED | IN_DONT_FOLLOW) ?? -1
      if (watch < 0) return false
      if (!this.files.has(watch)) freeWatches -= 1
      this.files.set(watch, path)
    }
    return true
  }

  /** @returns the paths changed since the last call. Once an event may have been lost, always `undefined`. */
  read(): Set<string> | undefined {
    const { buffer } = this
    const paths = new Set<string>()
    for (let bytes = this.fill(); bytes > 0; bytes = this.fill())
      for (let at = 0; at < bytes;) {
        const end = at + HEADER_BYTES + buffer.readUInt32LE(at + 12)
        const name = buffer.toString('utf8', at + HEADER_BYTES, end).replace(/\0+$/, '')
        const path = this.interpret(buffer.readInt32LE(at), buffer.readUInt32LE(at + 4), name)
        if (path !== undefined) paths.add(path)
        at = end
      }
    return this.isComplete ? paths : undefined
  }

  close(): void {
    closeSync(this.file)
    freeWatches += this.files.size
  }

  /** @returns the path that an event is about. */
  private interpret(watch: number, mask: number, name: string): string | undefined {
    const file = this.files.get(watch)
    if (file !== undefined) {
      if ((mask & IN_IGNORED) !== 0 && this.files.delete(watch)) freeWatches += 1
      return file
    }
    if ((mask & (GONE | LOST)) !== 0 || name.includes('\uFFFD')) this.isComplete = false
    return name === '' ? undefined : this.prefixes.get(watch) + name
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
