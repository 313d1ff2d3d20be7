import type { Release } from '../../../bootstrap/testbeds/released/releases.ts'
import { isShortRun } from '../../nightly.ts'

/** The default stage has the oldest and the newest of these releases, and the night has all. */
export const selectOldestAndNewest = (releases: readonly Release[]): readonly Release[] =>
  isShortRun() ? releases.toSpliced(1, releases.length - 2) : releases
