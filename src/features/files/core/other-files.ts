/** Chooses the files outside `--checkpoint` that move with the checkpoints to another worker, such as a log or the best model (ADR 0153). */
import { isAtOrBelow, LIMITS } from '../../../base/index.ts'
import { INCOMPLETE_FOLDER_NAME } from './checkpoint-names.ts'
import { type Entry, isFile, pickSmallestWithinBudget } from './entry.ts'
import { groupOf } from './file-types.ts'

const sumSizes = (entries: readonly Entry[]): number =>
  entries.reduce((bytes, entry) => bytes + (isFile(entry) ? entry.size : 0), 0)

/**
 * @param changes all that a command has created or changed.
 * @param below the path of `--checkpoint`. If that is a file, it moves in this way too.
 * @param logs the files in that folder that are never complete, because the command goes on writing them.
 * @returns files and links. The smallest ones move.
 */
export function splitOtherFiles(
  changes: readonly Entry[],
  below: string,
  logs: ReadonlySet<Entry> = new Set(),
): { moving: Entry[]; tooLarge: Entry[] } {
  const files = changes.filter(
    ({ kind, path }) => kind !== 'folder' && !isAtOrBelow(path, INCOMPLETE_FOLDER_NAME),
  )
  const saved = files.filter(({ path }) => isAtOrBelow(path, below))
  const others = files.filter((entry) => !entry.path.startsWith(`${below}/`) || logs.has(entry))
  const groups = Array.from(Map.groupBy(others, groupOf), ([key, all]) => ({ key, size: sumSizes(all) }))
  const fitting = pickSmallestWithinBudget(groups, sumSizes(saved) + LIMITS.otherFilesBytesMax)
  const keys = new Set(Array.from(fitting, ({ key }) => key))
  return {
    moving: others.filter((entry) => keys.has(groupOf(entry))),
    tooLarge: others.filter((entry) => !keys.has(groupOf(entry))),
  }
}
