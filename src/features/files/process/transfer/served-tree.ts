import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { CodedError } from '../../../../base/index.ts'
import { isOpenBelow } from '../../../../os/index.ts'
import { type Entry, encodeManifest, type FileEntry, haveSameStamps } from '../../core/index.ts'
import { codeOf, readError, reading } from '../disk.ts'
import type { Packed } from '../store/snapshots.ts'
import { sha256 } from './blocks.ts'
import type { About } from './wire.ts'

/** The SHA-256 of fresh files, whose stamps alone will not tell whether they have changed. */
export type SentHashes = Map<string, string>

/** Gives the tree for one transfer. @param version that of the receiver. */
export type TreeSource = (version: number) => ServedTree

interface ServedTreeInit {
  readonly folder: string
  readonly entries: readonly Entry[]
  /** The entries as bytes, if they are known. */
  readonly manifest?: Uint8Array | undefined
  /** Files that were sent, and that the command has deleted. */
  readonly deleted?: readonly string[]
  readonly about?: About | undefined
  /** Whether a symbolic link in the place of a file stands for what it leads to. */
  readonly isFollowed?: boolean
  /** A running command can change this folder. A file that a new link has put outside of it is refused. */
  readonly within?: string | undefined
  /** Whether the tree is a single file that somebody has named. */
  readonly isFile?: boolean
  /** How a file may differ from its entry when it has been read. By default it may not. */
  readonly tolerates?: 'growth' | 'changes'
  /** Finds a file in a snapshot. */
  readonly packed?: ((path: string) => Packed | undefined) | undefined
  /** The hashes from earlier transfers of the same tree. */
  readonly hashes?: SentHashes
  /** Called before a receiver learns that it has everything, if there are new hashes. */
  readonly keep?: () => void
}

/** A tree that others may pull. */
export class ServedTree {
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
  readonly about: About
  readonly manifest: Uint8Array
  readonly hash: string
  readonly isFile: boolean
  private readonly init: ServedTreeInit

  constructor(init: ServedTreeInit) {
    this.init = init
    this.entries = init.entries
    this.deleted = init.deleted ?? []
    this.about = init.about ?? {}
    this.isFile = init.isFile ?? false
    this.manifest = init.manifest ?? encodeManifest(init.entries)
    this.hash = sha256(this.manifest).toString('hex')
  }

  files(): TreeFiles {
    return new TreeFiles(this.init)
  }
}

/** The files of a tree, for one transfer. */
export class TreeFiles {
  private readonly init: ServedTreeInit
  private readonly packs = new Map<string, number>()
  private hasNews = false

  constructor(init: ServedTreeInit) {
    this.init = init
  }

  /** Its content is that of the manifest if `check` does not throw. */
  open(entry: FileEntry): OpenFile {
    const { folder, packed, isFollowed = false, tolerates, within } = this.init
    const { pack, offset = 0 } = packed?.(entry.path) ?? {}
    if (pack === undefined) {
      const file = open(`${folder}/${entry.path}`, entry, isFollowed)
      if (within === undefined || isOpenBelow(file, within)) return new OpenFile(file, entry, { tolerates })
      closeSync(file)
      throw new CodedError('files.changed', { path: entry.path })
    }
    const file = this.packs.get(pack) ?? open(pack, entry, false)
    this.packs.set(pack, file)
    return new OpenFile(file, entry, { tolerates: 'changes', offset })
  }

  noteSent(path: string, hash: string): void {
    const { hashes } = this.init
    if (hashes === undefined || hashes.get(path) === hash) return
    hashes.set(path, hash)
    this.hasNews = true
  }

  keepNotes(): void {
    if (this.hasNews) this.init.keep?.()
    this.hasNews = false
  }

  [Symbol.dispose](): void {
    for (const file of this.packs.values()) closeSync(file)
  }
}

function open(location: string, { path }: FileEntry, isFollowed: boolean): number {
  try {
    // Without O_NONBLOCK, a pipe that has taken the name would block the process.
    return openSync(
      location,
      constants.O_RDONLY | constants.O_NONBLOCK | (isFollowed ? 0 : constants.O_NOFOLLOW),
    )
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(codeOf(cause)))
      throw new CodedError('files.changed', { path })
    throw readError(cause, path)
  }
}

interface Reading {
  readonly tolerates: ServedTreeInit['tolerates'] | undefined
  /** Set for a part of a pack, which stays open. */
  readonly offset?: number
}

class OpenFile {
  private readonly file: number
  private readonly entry: FileEntry
  private readonly reading: Reading

  constructor(file: number, entry: FileEntry, reading: Reading) {
    this.file = file
    this.entry = entry
    this.reading = reading
  }

  /** Fills the buffer with the content at a position. */
  read(into: Uint8Array, position: number): void {
    const from = (this.reading.offset ?? 0) + position
    for (let at = 0; at < into.length; ) {
      const bytes = reading(this.entry.path, () => readSync(this.file, into, at, into.length - at, from + at))
      if (bytes === 0) throw this.changed()
      at += bytes
    }
  }

  /** Checks that the file still matches the manifest. If it does, it did all along, because every write updates `ctime`. */
  check(): void {
    const { tolerates } = this.reading
    if (tolerates === 'changes') return
    const now = fstatSync(this.file)
    const hasGrown = tolerates === 'growth' && now.ino === this.entry.ino && now.size > this.entry.size
    if (!hasGrown && !haveSameStamps(now, this.entry)) throw this.changed()
  }

  [Symbol.dispose](): void {
    if (this.reading.offset === undefined) closeSync(this.file)
  }

  private changed(): CodedError {
    return new CodedError('files.changed', { path: this.entry.path })
  }
}
