/** Chooses the files outside `--checkpoint` that move with the checkpoints to another worker, such as a log or the best model (ADR 0153). */
import { isAtOrBelow, LIMITS } from '../../../base/index.ts'
import { INCOMPLETE_FOLDER_NAME } from './checkpoint-names.ts'
import { type Entry, isFile, pickSmallestWithinBudget } from './entry.ts'
import { findDatabaseOfJournal } from './file-types.ts'

/** A database moves only together with its journals. */
export const groupOf = ({ path }: Pick<Entry, 'path'>): string => findDatabaseOfJournal(path) ?? path

const sumSizes = (entries: readonly Entry[]): number =>
  entries.reduce((bytes, entry) => bytes + (isFile(entry) ? entry.size : 0), 0)

/**
 * @param changes all that a command has created or changed.
 * @param below the folder of `--checkpoint`.
 * @returns files and links. The smallest ones move.
 */
export function splitOtherFiles(
  changes: readonly Entry[],
  below: string,
): { moving: Entry[]; tooLarge: Entry[] } {
  const { saved = [], others = [] } = Object.groupBy(
    changes.filter(({ kind, path }) => kind !== 'folder' && !isAtOrBelow(path, INCOMPLETE_FOLDER_NAME)),
    ({ path }) => (isAtOrBelow(path, below) ? 'saved' : 'others'),
  )
  const groups = Array.from(Map.groupBy(others, groupOf), ([key, all]) => ({ key, size: sumSizes(all) }))
  const fitting = pickSmallestWithinBudget(groups, sumSizes(saved) + LIMITS.otherFilesBytesMax)
  const keys = new Set(Array.from(fitting, ({ key }) => key))
  return {
    moving: others.filter((entry) => keys.has(groupOf(entry))),
    tooLarge: others.filter((entry) => !keys.has(groupOf(entry))),
  }
}
