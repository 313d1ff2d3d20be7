/** Corrects the recorded stamps of results where they mislead, as `git update-index --refresh` does: content decides. */

import { tryOrUndefined } from '../../../../base/index.ts'
import {
  isSameVersion,
  maySameVersion,
  pickDoubted,
  placeAtHome,
  SYNTHETIC_INODE_BASE,
} from '../../core/index.ts'
import { statIfExists } from '../disk.ts'
import { compareFileContents } from '../placing/versions.ts'
import { fileEntry } from '../walk.ts'
import type { ContentStore } from './content-store.ts'
import {
  isEqualToResult,
  isUneditedResult,
  localStampsOf,
  type PlacedResult,
  type PlacedResultsByPath,
  stampsOf,
} from './placed-results.ts'

/** @returns the results that a remount has given other stamps, those that were edited without a change of theirs, and those that were only touched. */
export function checkStamps(
  folder: string,
  placed: PlacedResultsByPath,
  content: ContentStore,
): Map<string, PlacedResult> {
  const found = [...placed].flatMap(([path, result]) => {
    const local = localStampsOf(result)
    const now = local && tryOrUndefined(() => statIfExists(placeAtHome(folder, path)))
    if (!local || !now || now.isDirectory() || isEqualToResult(result, now)) return []
    // An early file has no stored content, and its command replaces it without asking. So its time must be the same.
    const isAlike = result.early ? isSameVersion(local, now) : maySameVersion(local, now)
    const mayBeTouched = !result.early && now.isFile() && now.size === local.size
    return isAlike || mayBeTouched ? { size: now.size, ctimeMs: now.ctimeMs, path, result, now, isAlike } : []
  })
  const doubted = pickDoubted(found)
  const corrected = new Map<string, PlacedResult>()
  for (const one of found) {
    const { path, result, now, isAlike } = one
    const looksUnedited = isUneditedResult(result, now)
    if (looksUnedited && !doubted.has(one)) continue
    const stored =
      result.origin && content.find({ ...fileEntry(now, path, 0), ...result.origin, isFresh: false })
    const isEdited = stored !== undefined && compareFileContents(placeAtHome(folder, path), stored) !== 'same'
    if (isEdited && looksUnedited)
      corrected.set(path, { ...result, local: { ...stampsOf(now), ino: SYNTHETIC_INODE_BASE } })
    // Without its content, the file stays a result, but nothing proves that it is the worker's version.
    if (!isEdited && !looksUnedited && isAlike)
      corrected.set(path, { ...result, local: stampsOf(now), origin: stored ? result.origin : undefined })
    if (!isEdited && !isAlike && stored) corrected.set(path, { ...result, equal: stampsOf(now) })
  }
  return corrected
}
