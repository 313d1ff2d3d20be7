import { realpathSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import {
  type Entry,
  isReadOnly,
  linkStaysInside,
  markDoubted,
  withWritePermission,
} from '../../core/index.ts'
import { toReadError, wrapReadErrors } from '../disk.ts'
import {
  fileEntry,
  folderEntry,
  isClosedToOthers,
  isPrivate,
  type OmitPredicate,
  privateIfClosedToOthers,
  statEntry,
  walk,
} from '../walk.ts'
import { ServedTree } from './served-tree.ts'

/**
 * The tree that `populi cp` serves. A symbolic link that points outside it is replaced with a copy of its target, because the link would
 * dangle on the other machine.
 * @param isWritable its files get their owner's write permission.
 */
export function buildTreeFromPath(
  path: string,
  deleted: readonly string[] = [],
  isWritable = false,
): ServedTree {
  const stats = wrapReadErrors(path, () => statSync(path))
  // Tolerate files that grow during the transfer, so that an active log can be copied.
  const how = { isFollowed: true, tolerates: 'growth' } as const
  if (stats.isDirectory()) {
    const skipped: string[] = []
    const followed: string[] = []
    const { entries, ...modes } = readPermissions(
      path,
      markDoubted(listWithLinkTargets(path, (one) => skipped.push(one), followed)),
      isWritable,
    )
    const about = {
      ...modes,
      skipped: skipped.slice(0, LIMITS.namedPathsMax),
      followed: followed.slice(0, LIMITS.namedPathsMax),
      isPrivate: isClosedToOthers(stats.mode),
    }
    return new ServedTree({ ...how, folder: path, entries, deleted, about })
  }
  if (!stats.isFile()) throw toReadError('it is no file and no folder', path)
  const { entries, ...about } = readPermissions(
    dirname(path),
    markDoubted([fileEntry(stats, basename(path), Date.now())]),
    isWritable,
  )
  return new ServedTree({ ...how, folder: dirname(path), entries, about, isFile: true })
}

/** Marks the private entries, and lists those whose permissions an entry cannot describe. */
function readPermissions(
  folder: string,
  found: readonly Entry[],
  isWritable: boolean,
): { entries: Entry[]; readOnly: string[]; ofGroup: string[] } {
  const readOnly: string[] = []
  const ofGroup: string[] = []
  const entries = found.map((entry) => {
    const stats = statEntry(folder, entry)
    if (stats === undefined) return entry
    if (entry.kind === 'file' && isReadOnly(stats.mode) && !isWritable) readOnly.push(entry.path)
    if (isClosedToOthers(stats.mode) && !isPrivate(stats.mode)) ofGroup.push(entry.path)
    return privateIfClosedToOthers(entry, stats)
  })
  return {
    entries: isWritable ? entries.map(withWritePermission) : entries,
    readOnly,
    ofGroup: ofGroup.slice(0, LIMITS.namedPathsMax),
  }
}

/** Lists a folder, replacing links that leave it with their targets. @param around the folders being listed, to detect link cycles. */
export function listWithLinkTargets(
  folder: string,
  skip: (path: string) => void,
  followed: string[],
  { entriesMax, omits }: { readonly entriesMax?: number | undefined; readonly omits?: OmitPredicate } = {},
  around: readonly string[] = [folder],
): Entry[] {
  const found = walk(folder, omits, skip, undefined, entriesMax)
  if (!found.some(({ kind }) => kind === 'link')) return found
  return found.flatMap((entry) => {
    if (entry.kind !== 'link' || linkStaysInside(entry.path, entry.target)) return entry
    const location = `${folder}/${entry.path}`
    followed.push(entry.path)
    // The link may dangle, form a loop, or lead to a folder that this account may not enter.
    const stats = tryOrUndefined(() => statSync(location))
    if (stats?.isFile() === true) return fileEntry(stats, entry.path, Date.now())
    const real = stats?.isDirectory() === true ? realpathSync(location) : undefined
    if (stats === undefined || real === undefined || around.some((one) => `${one}/`.startsWith(`${real}/`))) {
      skip(entry.path)
      return []
    }
    const skipInside = (path: string): void => skip(`${entry.path}/${path}`)
    const inside = listWithLinkTargets(real, skipInside, [], { entriesMax }, [...around, real])
    return [
      folderEntry(stats, entry.path),
      ...inside.map((one) => ({ ...one, path: `${entry.path}/${one.path}` })),
    ]
  })
}
