/**
 * The content of snapshots and results. Each stored file is immutable, and is named after its path and its original stamps. Identical
 * versions of a path, as in two worktrees, are hard links to one file. No command can write to a stored file.
 * Content without a seal may be damaged. It is compared again whenever its source is at hand.
 */

import { randomInt } from 'node:crypto'
import {
  constants,
  copyFileSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { copyFile } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { LIMITS, MiB } from '../../../../base/index.ts'
import { type FileEntry, type FileStamps, isDoubted, SYNTHETIC_INODE_BASE } from '../../core/index.ts'
import type { WriteBarrier } from '../barrier.ts'
import { copyWithHoles } from '../copy-with-holes.ts'
import { endsInZeros } from '../damage.ts'
import {
  DISK_FAILURES,
  listFolderIfExists,
  STAT_BLOCK_BYTES,
  statIfExists,
  systemErrorCode,
} from '../disk.ts'
import { compareFileContents, sha256Of } from '../placing/versions.ts'
import { hashedName, sha256 } from '../transfer/blocks.ts'

export const hasSyntheticStamps = ({ ino }: FileStamps): boolean => ino >= SYNTHETIC_INODE_BASE
/** The same merge gives the same inode, so a task's folder can be computed again. */
export const inodeOfMerged = (content: Buffer): number =>
  SYNTHETIC_INODE_BASE + sha256(content).readUIntLE(0, 6)
const inodeOfFile = (path: string): number =>
  SYNTHETIC_INODE_BASE + Number.parseInt(sha256Of(path).slice(0, 12), 16)
const PATH_CHARS = 16

export class ContentStore {
  readonly root: string
  /** The index for `findSimilar`, per store subfolder: maps a path hash, with or without a size, to a stored file. */
  private readonly similar = new Map<string, Map<string, string>>()

  private readonly barrier: WriteBarrier

  constructor(root: string, barrier: WriteBarrier) {
    this.root = root
    this.barrier = barrier
  }

  placeOf({ path, size, mtimeMs, ctimeMs, ino, isFresh }: FileEntry): string {
    return `${this.prefixOf(path)}${size}_${mtimeMs}_${ctimeMs}_${ino}${isFresh ? '~' : ''}`
  }

  /** The start of the path of each stored version of a file. */
  prefixOf(path: string): string {
    const name = hashedName(path).slice(0, PATH_CHARS)
    return `${this.root}/${name.slice(0, 2)}/${name}_`
  }

  /** Whether the content is stored, and needs no comparison with its source. */
  isTrusted(entry: FileEntry): boolean {
    const place = this.placeOf(entry)
    const stats = statIfExists(place)
    return stats?.size === entry.size && this.barrier.trusts(place, stats)
  }

  /** Returns the path of the stored content, unless it is missing or shows damage. */
  find(entry: FileEntry): string | undefined {
    const place = this.placeOf(entry)
    const stats = statIfExists(place)
    return stats?.size === entry.size && (this.barrier.trusts(place, stats) || !endsInZeros(place))
      ? place
      : undefined
  }

  /** Finds any stored version of the same path, preferring this one and then one of the same size. */
  findSimilar(entry: FileEntry): string | undefined {
    const place = this.placeOf(entry)
    const [ofPath = '', ofSize = ''] = keysOf(place)
    const known = this.indexOf(place)
    return existsSync(place) ? place : (known.get(ofSize) ?? known.get(ofPath))
  }

  /** Stores an entry's content unless it is trusted already. The barrier syncs it. @param write creates the file at the given path. */
  add(entry: FileEntry, write: (place: string) => void): void {
    if (this.isTrusted(entry)) return
    const place = this.placeOf(entry)
    const known = this.indexOf(place)
    if (existsSync(place)) {
      // `write` may link to the old file, which a waiting task may need.
      const part = `${this.root}/part-${randomInt(2 ** 47)}`
      write(part)
      renameSync(part, place)
      rmSync(part, { force: true })
    } else write(place)
    this.barrier.seal(place)
    for (const key of keysOf(place)) known.set(key, place)
  }

  /**
   * @param isUnchanged called after the read, to check that the file still matches `entry`.
   * @returns the entry of the stored content, or `undefined` if the file is gone, forbidden or cannot be cloned, or a large one does not fit.
   * @throws if the disk fails for a small file, whose appended lines could not be merged without it.
   */
  async copy(
    entry: FileEntry,
    from: string,
    isUnchanged: () => boolean,
    onlyClones = false,
  ): Promise<FileEntry | undefined> {
    const ino = SYNTHETIC_INODE_BASE + randomInt(2 ** 47)
    const part = `${this.root}/part-${ino}`
    // Such a file is read at every submission. Named by its content, it is stored and uploaded only once.
    const isHashed = isDoubted(entry) && !onlyClones
    try {
      const named = isHashed && { ...entry, ino: inodeOfFile(from), isFresh: false }
      if (named && this.isTrusted(named)) return named
      const like = this.findSimilar(entry)
      const mayBeEqual = like !== undefined && !onlyClones && statIfExists(like)?.size === entry.size
      if (mayBeEqual && compareFileContents(like, from) === 'same') linkOrCopy(like, part)
      else if (onlyClones) await copyFile(from, part, constants.COPYFILE_FICLONE_FORCE)
      else await copyWithHoles(from, part, entry.size)
      const stored =
        !entry.isFresh && isUnchanged()
          ? entry
          : { ...entry, size: lstatSync(part).size, ino: isHashed ? inodeOfFile(part) : ino, isFresh: false }
      this.add(stored, (place) => renameSync(part, place))
      return stored
    } catch (thrown) {
      const code = systemErrorCode(thrown)
      const isNeeded = !onlyClones && entry.size <= LIMITS.mergedTextBytesMax
      if (code === '' || (isNeeded && DISK_FAILURES.includes(code))) throw thrown
      return undefined
    } finally {
      rmSync(part, { force: true })
    }
  }

  /** Lists all stored files, oldest first. Clears the in-memory index, because the caller may delete some. */
  list(): { place: string; bytes: number; diskBytes: number; ageMs: number }[] {
    this.similar.clear()
    const places = listFolderIfExists(this.root).flatMap((name) =>
      name.startsWith('part-')
        ? name
        : listFolderIfExists(`${this.root}/${name}`).map((one) => `${name}/${one}`),
    )
    const files = places.map((path) => {
      const { size = 0, blocks = 0, nlink = 1, ctimeMs = 0 } = statIfExists(`${this.root}/${path}`) ?? {}
      // Some file systems count the blocks of a small file late, or never.
      const diskBytes = Math.max(Math.min(size, MiB), blocks * STAT_BLOCK_BYTES) / nlink
      return {
        place: `${this.root}/${path}`,
        bytes: Math.min(size / nlink, diskBytes),
        diskBytes,
        ageMs: Date.now() - ctimeMs,
      }
    })
    return files.sort((one, other) => other.ageMs - one.ageMs)
  }

  private indexOf(place: string): Map<string, string> {
    const folder = dirname(place)
    const known = this.similar.get(folder) ?? new Map<string, string>()
    if (this.similar.has(folder)) return known
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    this.barrier.add(this.root).add(dirname(this.root))
    for (const name of listFolderIfExists(folder))
      for (const key of keysOf(name)) known.set(key, `${folder}/${name}`)
    this.similar.set(folder, known)
    return known
  }
}

const keysOf = (place: string): string[] => [1, 2].map((parts) => basename(place).split('_', parts).join())

/** Hard-links a file, or copies it if the file system has no hard links or the link limit is reached. */
export function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to)
  } catch {
    copyFileSync(from, to)
  }
}
