/** Tests with temporary files which names and links a file system takes. */

import { closeSync, lstatSync, mkdirSync, openSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { CodedError, LIMITS } from '../../../../base/index.ts'
import {
  type Entry,
  findCollision,
  isPortableFileName,
  type NameSensitivity,
  nameOf,
  pathsOf,
  renameCollidingEntries,
} from '../../core/index.ts'
import { systemErrorCode } from '../disk.ts'

/** How file systems refuse a name or a link. exfat-fuse says ENOENT of a colon. */
const REFUSALS = ['EINVAL', 'EILSEQ', 'ENAMETOOLONG', 'ENOENT', 'EPERM', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP']

function accepts(folder: string, make: (inside: string) => void): boolean {
  const inside = `${folder}/.populi-trial`
  rmSync(inside, { recursive: true, force: true })
  mkdirSync(inside)
  try {
    make(inside)
    return true
  } catch (thrown) {
    if (REFUSALS.includes(systemErrorCode(thrown))) return false
    throw thrown
  } finally {
    rmSync(inside, { recursive: true, force: true })
  }
}

/** Renames the entries whose names the disk refuses, or cannot tell apart. */
export function withLocalEntryNames(
  folder: string,
  entries: readonly Entry[],
  label: string,
): readonly Entry[] {
  const known = new Map<string, boolean>()
  const isRefused = (name: string): boolean => {
    if (isPortableFileName(name)) return false
    // Names that differ only in their letters and digits need one trial.
    const key = name.replace(/[a-z0-9]/gi, 'a')
    if (!known.has(key))
      known.set(key, !accepts(folder, (inside) => closeSync(openSync(`${inside}/${name}`, 'w'))))
    return known.get(key) === true
  }
  const refused = new Set(entries.map(({ path }) => nameOf(path)).filter(isRefused))
  return renameCollidingEntries(entries, namesOf(folder, entries), label, refused)
}

/** @returns the entries that the disk can hold, and the links if it has none, like exFAT. */
export function splitUnsupportedLinks<One extends Entry>(
  folder: string,
  entries: readonly One[],
): [readonly One[], readonly One[]] {
  const links = entries.filter(({ kind }) => kind === 'link')
  return links.length === 0 || accepts(folder, (inside) => symlinkSync('target', `${inside}/link`))
    ? [entries, []]
    : [entries.filter(({ kind }) => kind !== 'link'), links]
}

/** Rejects a tree with two names that collide on the folder's file system, as they can on macOS. @throws CodedError `files.same_name` */
export function requireDistinctNames(folder: string, entries: readonly Entry[]): void {
  const collision = findCollision(pathsOf(entries), namesOf(folder, entries))
  if (collision !== undefined)
    throw new CodedError('files.same_name', { path: collision[0], other: collision[1] })
}

/** Tests with a temporary file whether the file system distinguishes names by case and by Unicode form. */
function namesOf(folder: string, entries: readonly Entry[]): NameSensitivity {
  // Checking a short list for collisions is faster than probing the disk.
  const few = entries.length < LIMITS.namedPathsMax && pathsOf(entries)
  if (few && !findCollision(few, { hasCases: false, hasForms: false }))
    return { hasCases: true, hasForms: true }
  const name = `.populi-é-${process.pid}`
  const isApart = (other: string): boolean =>
    lstatSync(`${folder}/${other}`, { throwIfNoEntry: false }) === undefined
  closeSync(openSync(`${folder}/${name}`, 'w'))
  try {
    return { hasCases: isApart(name.toUpperCase()), hasForms: isApart(name.normalize('NFD')) }
  } finally {
    unlinkSync(`${folder}/${name}`)
  }
}
