import { chdir, cwd } from 'node:process'

/**
 * Runs `work` with a folder as the current one, so that it can use relative paths: a look at a file takes a fifth less time then. `work` must not wait for
 * anything, because the whole process is in that folder meanwhile.
 */
export function inFolder<Result>(folder: string, work: () => Result): Result {
  const before = cwd()
  chdir(folder)
  try {
    return work()
  } finally {
    chdir(before)
  }
}
