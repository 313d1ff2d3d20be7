/** Decides which interim downloads a result may replace, and backs up those of other attempts. */

import { constants, copyFileSync, linkSync, mkdtempSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { makeFolderSync, syncPathSync } from '../../../../os/index.ts'
import { statIfExists } from '../disk.ts'
import { isUneditedResult, type PlacedResult, type PlacedResultsByPath } from '../store/placed-results.ts'
import type { TaskResultMetadata } from '../store/result-log.ts'
import { compareFileContents } from './versions.ts'

/** Whether a file was fetched earlier from the same task, or from the copy that it shares with other members of its array. */
export function isOwnInterim(
  placed: PlacedResult | undefined,
  { task, node, sharedCopy }: Pick<TaskResultMetadata, 'task' | 'node' | 'sharedCopy'>,
): boolean {
  if (placed === undefined) return false
  if (sharedCopy === undefined) return placed.task === -Number(task)
  const position = -placed.task - Number(sharedCopy.array)
  return placed.node === node && position >= 0 && position <= LIMITS.arrayMembersMax
}

/**
 * Saves the files from another attempt, before the results of one that never had them replace them.
 * They go into a new folder, because a pattern such as `runs/*.json` would also match them next to the results.
 * @param placed the earlier downloads at the paths that are about to be replaced or deleted.
 * @returns the paths of the saved versions, relative to `folder`.
 */
export function setFetchedVersionsAside(
  { task, attempts, folder }: Pick<TaskResultMetadata, 'task' | 'attempts'> & { readonly folder: string },
  staging: string,
  placed: PlacedResultsByPath,
): string[] {
  if (attempts === undefined) return []
  let aside: string | undefined
  return [...placed].flatMap(([path, fetched]) => {
    const { attempt = attempts.last } = fetched
    if (fetched.task !== -Number(task) || (attempts.first <= attempt && attempt <= attempts.last)) return []
    const [here, result] = [join(folder, path), join(staging, path)]
    const now = tryOrUndefined(() => statIfExists(here))
    // A second link keeps the content, and an interrupted download may have made it.
    if (now?.isFile() !== true || now.nlink > 1 || !isUneditedResult(fetched, now)) return []
    const relation = tryOrUndefined(() => compareFileContents(here, result))
    if (relation === 'same' || relation === 'beginning_of_result') return []
    aside ??= mkdtempSync(join(folder, `fetched-${task}-`))
    const to = join(aside, path)
    makeFolderSync(dirname(to))
    try {
      linkSync(here, to)
    } catch {
      copyFileSync(here, to, constants.COPYFILE_FICLONE)
    }
    for (const saved of [to, dirname(to), folder]) syncPathSync(saved)
    return relative(folder, to)
  })
}
