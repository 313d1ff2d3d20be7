import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { CodedError, toUserPath, tryOrUndefined } from '../../../../base/index.ts'
import { isOpenFileInFolder } from '../../../../os/index.ts'
import { type Entry, encodeManifest, type FileEntry, haveSameStamps } from '../../core/index.ts'
import { systemErrorCode, toReadError, wrapReadErrors } from '../disk.ts'
import { sha256 } from './blocks.ts'
import { PinnedFile } from './pinned-file.ts'
import type { Hello, TreeMetadata } from './wire.ts'

/** Returns the tree to send in one transfer, given the receiver's hello message. */
export type TreeSource = (hello: Hello) => ServedTree

/** Which changes to a file since its listing are allowed: only `growth`, or any `changes`. Without either, a change fails the transfer. */
export type Tolerance = 'growth' | 'changes' | undefined

interface ServedTreeInit {
  readonly folder: string
  readonly entries: readonly Entry[]
  /** The encoded `entries`, if the caller already has them. */
  readonly manifest?: Uint8Array | undefined
  /** The uploaded files that the command deleted. */
  readonly deleted?: readonly string[]
  readonly about?: TreeMetadata | undefined
  /** Whether a symbolic link at a file's path is followed. */
  readonly isFollowed?: boolean
  /** Opened files must be inside this folder, because a running command can add links that lead out of it. */
  readonly within?: string | undefined
  /** Whether the tree is a single file instead of a folder. */
  readonly isFile?: boolean
  readonly tolerates?: Tolerance | ((entry: FileEntry) => Tolerance)
  /** Overrides the tree's identifier, which defaults to the hash of its manifest. */
  readonly hash?: string
  /** Finds a file's content. Returns a path to read unchecked, or an entry with the `stat` values that the file in `folder` must have. */
  readonly locate?: (entry: FileEntry) => string | FileEntry
  /** Where a file lies, if that need not be in `folder`. */
  readonly placeOf?: (path: string) => string
}

/** A file tree that other machines can download. */
export class ServedTree {
  readonly entries: readonly Entry[]
  readonly deleted: readonly string[]
  readonly about: TreeMetadata
  readonly manifest: Uint8Array
  readonly hash: string
  readonly isFile: boolean
  private readonly init: ServedTreeInit
  private readonly pinned = new Map<string, PinnedFile>()

  constructor(init: ServedTreeInit) {
    this.init = init
    this.entries = init.entries
    this.deleted = init.deleted ?? []
    this.about = init.about ?? {}
    this.isFile = init.isFile ?? false
    this.manifest = init.manifest ?? encodeManifest(init.entries)
    this.hash = init.hash ?? sha256(this.manifest).toString('hex')
  }

  /** Reads a whole small file. @throws CodedError `files.changed`, `files.unreadable` */
  read(entry: FileEntry, into: Buffer = Buffer.allocUnsafe(entry.size)): Buffer {
    using file = this.open(entry)
    file.read(into, 0)
    file.check()
    return into
  }

  /** Opens a file for sending. Call `check` after reading, to verify that the content matched the manifest. */
  open(entry: FileEntry): OpenFile {
    const pinned = this.pinned.get(entry.path)
    return pinned ? wrapPinnedFile(pinned) : wrapOpenFile(...this.openByPath(entry))
  }

  /** Sends the present version of a file from now on. The caller closes it. @returns `undefined` for a file that may change, or has. */
  pin(entry: FileEntry): PinnedFile | undefined {
    const [file, found, tolerates] = tryOrUndefined(() => this.openByPath(entry)) ?? []
    if (file === undefined || found === undefined) return undefined
    if (tolerates !== undefined || !tryOrUndefined(() => haveSameStamps(fstatSync(file), found)))
      return void closeSync(file)
    const pinned = new PinnedFile(found, file)
    this.pinned.set(entry.path, pinned)
    return pinned
  }

  private openByPath(entry: FileEntry): [file: number, found: FileEntry, tolerates: Tolerance] {
    const { folder, locate, isFollowed = false, tolerates, within } = this.init
    const found = locate?.(entry) ?? entry
    const isElsewhere = typeof found === 'string'
    const location = isElsewhere ? found : (this.init.placeOf?.(entry.path) ?? `${folder}/${entry.path}`)
    const file = open(location, entry, isFollowed && !isElsewhere)
    const mayLeadOut = within !== undefined && location.startsWith(`${folder}/`)
    if (!mayLeadOut || isOpenFileInFolder(file, within))
      return isElsewhere
        ? [file, entry, 'changes']
        : [file, found, typeof tolerates === 'function' ? tolerates(entry) : tolerates]
    closeSync(file)
    throw new CodedError('files.changed', { path: entry.path })
  }
}

function open(location: string, entry: FileEntry, isFollowed: boolean): number {
  const path = toUserPath(entry.path)
  try {
    // Without O_NONBLOCK, a named pipe that has replaced the file would block the process.
    return openSync(
      location,
      constants.O_RDONLY | constants.O_NONBLOCK | (isFollowed ? 0 : constants.O_NOFOLLOW),
    )
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(systemErrorCode(cause)))
      throw new CodedError('files.changed', { path })
    throw toReadError(cause, path)
  }
}

function readFully(file: number, path: string, into: Uint8Array, position: number): void {
  for (let at = 0; at < into.length;) {
    const bytes = wrapReadErrors(path, () => readSync(file, into, at, into.length - at, position + at))
    if (bytes === 0) throw new CodedError('files.changed', { path })
    at += bytes
  }
}

function wrapPinnedFile(pinned: PinnedFile): OpenFile {
  const path = toUserPath(pinned.entry.path)
  // Checks before each read too, because the rest of an overwritten file would only keep a slow link busy.
  const requireIntact = (): number => {
    if (pinned.descriptor === undefined || pinned.isOverwritten)
      throw new CodedError('files.changed', { path })
    return pinned.descriptor
  }
  return {
    read: (into, position) => readFully(requireIntact(), path, into, position),
    check: () => {
      requireIntact()
      pinned.wasSent = true
    },
    [Symbol.dispose]: () => undefined,
  }
}

function wrapOpenFile(file: number, entry: FileEntry, tolerates: Tolerance): OpenFile {
  const { ino, size } = entry
  const path = toUserPath(entry.path)
  return {
    read: (into, position) => readFully(file, path, into, position),
    check: () => {
      if (tolerates === 'changes') return
      const now = fstatSync(file)
      const hasGrown = tolerates === 'growth' && now.ino === ino && now.size > size
      if (!hasGrown && !haveSameStamps(now, entry)) throw new CodedError('files.changed', { path })
    },
    [Symbol.dispose]: () => closeSync(file),
  }
}

interface OpenFile extends Disposable {
  read(into: Uint8Array, position: number): void
  /** Throws if the file changed since it was listed. One check after reading suffices, because every write updates `ctime`. */
  check(): void
}
