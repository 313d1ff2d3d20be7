/**
 * A server is a task with `--restart always` (ADR 0122). With a key, its data outlives the task: the next server with the same key takes
 * its place, and finds the data. A guest's server has no key. Its data then counts as its results, and its volumes end with it.
 */

import type { Resources } from './resources.ts'
import { TASK_KINDS, type TaskTraits } from './task-kinds.ts'

export const isServer = (resources: Resources | undefined): boolean => resources?.restart === 'always'

/** The traits that all kinds but servers share, for code that has only the resources of a task. */
const traitsOf = (resources: Resources | undefined): Pick<TaskTraits, 'isEndless' | 'keepsCopy'> =>
  TASK_KINDS[isServer(resources) ? 'server' : 'job']

export const isEndless = (resources: Resources | undefined): boolean => traitsOf(resources).isEndless
export const keepsCopy = (resources: Resources | undefined): boolean => traitsOf(resources).keepsCopy

export function serverKeyOf(resources: Resources | undefined): string | undefined {
  return isServer(resources) ? resources?.server : undefined
}
