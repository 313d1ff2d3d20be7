/**
 * The content of a folder as it was when a task was submitted. Small files are copied into *packs*, and large ones are cloned where the file system can.
 * A snapshot shares the packs of the one before it, so only what has changed is copied. Hard links count who needs a pack.
 *
 *   packs/<pack>            every pack; one without another link is deleted
 *   of/<task>/index         where each file lies
 *   of/<task>/<pack>        links to the packs that it needs
 *   of/newest-<hash>/…      the same for the newest snapshot of a folder
 */

import { randomBytes } from 'node:crypto'
import {
  close,
  closeSync,
  constants,
  copyFileSync,
  fdatasync,
  fstatSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { z } from 'zod'
import { bytesSchema, decode, encode, LIMITS, MiB } from '../../../../base/index.ts'
import {
  decodeManifest,
  type Entry,
  encodeManifest,
  type FileEntry,
  haveSameStamps,
  smallestWithin,
  usableBytes,
} from '../../core/index.ts'
import { codeOf, diskOf, folderNameOf, namesIn, reading, tryRead } from '../disk.ts'
import { hashedName } from '../transfer/blocks.ts'
import { fileEntry } from '../walk.ts'

const { COPYFILE_FICLONE_FORCE, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
const NEWEST = 'newest-'
/** Ends the name of a pack that is the clone of one file, and so takes no space. */
const CLONE = '.clone'
const BUFFER_BYTES = MiB

const indexSchema = z.object({
  manifest: bytesSchema,
  packs: z.array(z.tuple([z.string(), z.number()])),
  /** For each entry the number of its pack, counted from 1, and its offset. */
  places: bytesSchema,
  /** Files that are not in the snapshot. */
  live: z.array(z.string()),
  /** The next snapshot may use it as a whole: it has no fresh file, and lacks none for want of space. */
  isFinal: z.boolean(),
})
type Index = z.infer<typeof indexSchema>

export interface Packed {
  readonly pack: string
  readonly offset: number
}

type PackedFile = Packed & { readonly entry: FileEntry }

interface Snapshot {
  readonly live: readonly string[]
  readonly packed: (path: string) => Packed | undefined
}

interface Taken {
  readonly entries: readonly Entry[]
  /** Both are absent without a snapshot. */
  readonly manifest?: Uint8Array
  readonly live?: readonly string[]
}

export class Snapshots {
  private readonly root: string

  constructor(root: string) {
    this.root = root
  }

  /** @returns the entries, with those that changed while they were read corrected. On a full disk, there is no snapshot. */
  take(task: string, folder: string, entries: readonly Entry[]): Taken {
    const newest = NEWEST + hashedName(folder)
    this.remove(task)
    try {
      mkdirSync(this.at('packs'), { recursive: true })
      const before = this.read(newest)
      if (before?.isFinal === true && Buffer.compare(before.manifest, encodeManifest(entries)) === 0) {
        this.link(task, newest)
        return { entries, manifest: before.manifest, live: before.live }
      }
      const reused =
        before !== undefined && before.packs.length < LIMITS.folderSnapshotPacksMax ? before : undefined
      using packing = new Packing(folder, this.at('packs'), reused)
      const taken = packing.add(entries, () => this.spaceLeft())
      this.write(task, taken.index)
      this.remove(newest)
      this.link(newest, task)
      return { entries: taken.entries, manifest: taken.index.manifest, live: taken.index.live }
    } catch (thrown) {
      if (codeOf(thrown) === '') throw thrown
      this.forget(task)
      return { entries }
    }
  }

  /** Gives a task the snapshot of another one. */
  share(task: string, other: string): void {
    this.remove(task)
    if (namesIn(this.folderOf(other)).length > 0) this.link(task, other)
  }

  of(task: string): Snapshot | undefined {
    const index = this.read(task)
    if (index === undefined) return undefined
    let places: ReturnType<typeof placesOf> | undefined
    return {
      live: index.live,
      packed: (path) => {
        places ??= placesOf(index)
        const found = places.get(path)
        return found && { pack: this.at('packs', found.pack), offset: found.offset }
      },
    }
  }

  forget(task: string): void {
    this.remove(task)
    this.sweep()
  }

  /** @param tasks those that may still start. */
  cleanUp(tasks: readonly string[]): void {
    const needed = new Set(tasks.map(folderNameOf))
    for (const name of namesIn(this.at('of'))) {
      const keptMs = name.startsWith(NEWEST) ? LIMITS.reusedRecordsKeptMs : LIMITS.sentFolderUnknownMsMax
      const isOld = lstatSync(this.at('of', name)).mtimeMs < Date.now() - keptMs
      if (isOld && !needed.has(name)) rmSync(this.at('of', name), { recursive: true })
    }
    this.sweep()
  }

  /** Deletes the packs that nobody needs. @returns the size of the others. */
  private sweep(): number {
    let bytes = 0
    for (const name of namesIn(this.at('packs'))) {
      const { nlink, size } = lstatSync(this.at('packs', name))
      if (nlink === 1) rmSync(this.at('packs', name))
      else if (!name.endsWith(CLONE)) bytes += size
    }
    return bytes
  }

  private spaceLeft(): number {
    return Math.min(LIMITS.folderSnapshotsBytesMax - this.sweep(), usableBytes(diskOf(this.root)) / 2)
  }

  /** After a power failure, a pack may be shorter than it was. */
  private read(task: string): Index | undefined {
    return tryRead(() => {
      const bytes = readFileSync(join(this.folderOf(task), 'index'))
      const index = decode(indexSchema, bytes, 'index of a snapshot')
      const isIntact = index.packs.every(([name, size]) => lstatSync(this.at('packs', name)).size === size)
      return isIntact ? index : undefined
    })
  }

  private write(task: string, index: Index): void {
    const folder = this.folderOf(task)
    mkdirSync(folder, { recursive: true })
    for (const [name] of index.packs) linkSync(this.at('packs', name), join(folder, name))
    writeFileSync(join(folder, 'index'), encode(index))
  }

  private link(task: string, other: string): void {
    const [from, to] = [this.folderOf(other), this.folderOf(task)]
    mkdirSync(to, { recursive: true })
    for (const name of namesIn(from)) linkSync(join(from, name), join(to, name))
  }

  private remove(task: string): void {
    rmSync(this.folderOf(task), { recursive: true, force: true })
  }

  private folderOf(task: string): string {
    return this.at('of', folderNameOf(task))
  }

  private at(...names: readonly string[]): string {
    return join(this.root, ...names)
  }
}

function placesOf({ manifest, packs, places }: Index): Map<string, PackedFile> {
  const numbers = new Float64Array(places.slice().buffer)
  const found = new Map<string, PackedFile>()
  for (const [at, entry] of decodeManifest(manifest).entries()) {
    const [pack] = packs[(numbers[2 * at] ?? 0) - 1] ?? []
    if (entry.kind === 'file' && pack !== undefined)
      found.set(entry.path, { pack, offset: numbers[2 * at + 1] ?? 0, entry })
  }
  return found
}

/** Writes the files that the snapshot before does not have. */
class Packing {
  private readonly folder: string
  private readonly packs: string
  private readonly before: ReturnType<typeof placesOf>
  private readonly name = randomBytes(8).toString('hex')
  private readonly buffer = Buffer.allocUnsafe(BUFFER_BYTES)
  private buffered = 0
  private written = 0
  private file: number | undefined
  private clonesLeft: number = LIMITS.folderSnapshotPacksMax / 2

  constructor(folder: string, packs: string, before: Index | undefined) {
    this.folder = folder
    this.packs = packs
    this.before = before === undefined ? new Map() : placesOf(before)
  }

  add(all: readonly Entry[], spaceLeft: () => number): { index: Index; entries: Entry[] } {
    const files = all.filter((entry) => entry.kind === 'file').filter(({ isOptional }) => !isOptional)
    const small = files.filter(({ size }) => size <= LIMITS.folderSnapshotFileBytesMax)
    const missing = [...smallestWithin(small, LIMITS.folderSnapshotBytesMax)].filter(
      (one) => !this.known(one),
    )
    const copied = smallestWithin(missing, spaceLeft())
    const numbers = new Map<string, number>()
    const places = new Float64Array(2 * all.length)
    const live: string[] = []
    const entries = all.map((entry, at) => {
      if (entry.kind !== 'file') return entry
      const kept = this.known(entry) ?? (copied.has(entry) ? this.copy(entry) : this.clone(entry))
      if (kept === undefined) live.push(entry.path)
      else
        places.set(
          [numbers.get(kept.pack) ?? numbers.set(kept.pack, numbers.size + 1).size, kept.offset],
          2 * at,
        )
      return kept?.entry ?? entry
    })
    this.flush()
    const packs = Array.from(numbers.keys(), (name): [string, number] => [
      name,
      lstatSync(join(this.packs, name)).size,
    ])
    const isFinal =
      copied.size === missing.length && !entries.some((one) => one.kind === 'file' && one.isFresh)
    const manifest = encodeManifest(entries)
    return { index: { manifest, packs, places: new Uint8Array(places.buffer), live, isFinal }, entries }
  }

  [Symbol.dispose](): void {
    const { file } = this
    if (file !== undefined) fdatasync(file, () => close(file, () => undefined))
  }

  private known(entry: FileEntry): PackedFile | undefined {
    const old = this.before.get(entry.path)
    return old !== undefined && !old.entry.isFresh && haveSameStamps(old.entry, entry)
      ? { ...old, entry }
      : undefined
  }

  /** A file that changes meanwhile is taken as it is read. One that cannot be opened is left to the transfer, which says so. */
  private copy(entry: FileEntry): PackedFile | undefined {
    this.file ??= openSync(join(this.packs, this.name), 'wx', 0o600)
    const source = tryRead(() => openSync(`${this.folder}/${entry.path}`, O_RDONLY | O_NOFOLLOW | O_NONBLOCK))
    if (source === undefined) return undefined
    try {
      const offset = this.written + this.buffered
      const size = this.append(source, entry)
      const stats = fstatSync(source)
      const isSame = size === entry.size && haveSameStamps(stats, entry)
      const read = isSame ? entry : { ...fileEntry(stats, entry.path, 0), size }
      return { pack: this.name, offset, entry: read }
    } finally {
      closeSync(source)
    }
  }

  private append(source: number, { path, size: bytesMax }: FileEntry): number {
    let size = 0
    while (size < bytesMax) {
      if (this.buffered === BUFFER_BYTES) this.flush()
      const length = Math.min(BUFFER_BYTES - this.buffered, bytesMax - size)
      const bytes = reading(path, () => readSync(source, this.buffer, this.buffered, length, size))
      if (bytes === 0) break
      this.buffered += bytes
      size += bytes
    }
    return size
  }

  private flush(): void {
    if (this.file !== undefined) writeFileSync(this.file, this.buffer.subarray(0, this.buffered))
    this.written += this.buffered
    this.buffered = 0
  }

  private clone(entry: FileEntry): PackedFile | undefined {
    if (this.clonesLeft === 0 || entry.isOptional || entry.size <= LIMITS.folderSnapshotFileBytesMax)
      return undefined
    const pack = `${this.name}-${this.clonesLeft--}${CLONE}`
    const location = `${this.folder}/${entry.path}`
    try {
      copyFileSync(location, join(this.packs, pack), COPYFILE_FICLONE_FORCE)
      return haveSameStamps(lstatSync(location), entry) ? { pack, offset: 0, entry } : undefined
    } catch {
      this.clonesLeft = 0
      return undefined
    }
  }
}
