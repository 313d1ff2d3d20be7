/** Recognises what a power cut leaves of a file that was not synced, and keeps such results from replacing good files. */
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { devNull } from 'node:os'
import { posix } from 'node:path'
import { KiB, LIMITS } from '../../../base/index.ts'
import {
  conflictName,
  type Entry,
  type FileEntry,
  indexByPath,
  inWalkOrder,
  isFile,
  nameOf,
  parentOf,
} from '../core/index.ts'
import { statIfExists, unlessMissing } from './disk.ts'
import type { TreeMetadata } from './transfer/wire.ts'

/** Longer than the padding of formats such as tar, and shorter than what the kernel writes back at once. */
const ZEROS = Buffer.alloc(64 * KiB)
const piece = Buffer.alloc(ZEROS.length)

/** The kernel writes a file from its beginning, so the end is what a cut loses. Ask this only about files that may not have been synced. */
export const endsInZeros = (path: string): boolean => hasZerosAt('end', path)

/** Whether nothing of a file seems to have reached the disk. */
export const isBlank = (path: string): boolean => hasZerosAt('start', path) && endsInZeros(path)

function hasZerosAt(where: 'start' | 'end', path: string): boolean {
  const file = unlessMissing(() => openSync(path, constants.O_NONBLOCK), ['EACCES', 'ENXIO'])
  if (file === undefined) return false
  try {
    const position = where === 'start' ? 0 : Math.max(0, fstatSync(file).size - piece.length)
    const length = readSync(file, piece, 0, piece.length, position)
    return length > 0 && piece.compare(ZEROS, 0, length, 0, length) === 0
  } finally {
    closeSync(file)
  }
}

interface ServedResults {
  readonly entries: readonly Entry[]
  readonly about?: TreeMetadata | undefined
  readonly locate: (entry: FileEntry) => string | FileEntry
}

/**
 * Gives damaged results names such as `model.from-power-cut.pt`. So they replace no file of the receiver.
 * @param remains where the rest of each damaged result is, by its path.
 */
export function renameDamaged(tree: ServedResults, remains: ReadonlyMap<string, string>): ServedResults {
  if (remains.size === 0) return tree
  const taken = indexByPath(tree.entries)
  const renamed = new Map<string, { path: string; location: string }>()
  const entries = tree.entries.map((entry) => {
    const { path } = entry
    const location = remains.get(path)
    if (location === undefined || !isFile(entry)) return entry
    let as = path
    for (let count = 1; taken.has(as) || renamed.has(as); count++)
      as = posix.join(parentOf(path), conflictName(nameOf(path), 'power-cut', count))
    const size = statIfExists(location)?.size
    renamed.set(as, { path, location: size === undefined ? devNull : location })
    return { ...entry, path: as, size: size ?? 0 }
  })
  const damaged = Array.from(renamed, ([as, { path }]) => ({ path, as })).slice(0, LIMITS.namedPathsMax)
  return {
    entries: inWalkOrder(entries),
    about: { ...tree.about, damaged },
    locate: (entry) => renamed.get(entry.path)?.location ?? tree.locate(entry),
  }
}
