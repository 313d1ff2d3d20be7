/** Finds checkpoints that are complete: a program may be writing to the newest one at this moment. */

import { lstatSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../../base/index.ts'
import { filesOpenForWriting } from '../../../os/index.ts'

/** A file or folder directly in the folder of the checkpoints. */
interface Settled {
  readonly name: string
  /** Changes with the content. */
  readonly stamp: string
}

/** @returns what nothing has changed for a while, and no process has open for writing. The rest does not hold it up. */
export function settledIn(folder: string, nowMs: number): readonly Settled[] {
  const found = namesIn(folder).flatMap((name) => {
    const { count, bytes, newestMs } = sizeOf(join(folder, name))
    const isSettled = nowMs - newestMs >= LIMITS.checkpointSettledMs
    return isSettled ? [{ name, stamp: `${count} ${bytes} ${newestMs}` }] : []
  })
  if (found.length === 0) return []
  const written = [...filesOpenForWriting(folder).keys()]
  return found.filter(({ name }) => {
    const path = join(folder, name)
    return !written.some((file) => file === path || file.startsWith(`${path}/`))
  })
}

function namesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder).slice(0, LIMITS.checkpointsMax)
  } catch {
    // The program has not made it yet.
    return []
  }
}

interface Size {
  readonly count: number
  readonly bytes: number
  readonly newestMs: number
}

function sizeOf(path: string): Size {
  try {
    const stats = lstatSync(path)
    const own = {
      count: 1,
      bytes: stats.isFile() ? stats.size : 0,
      newestMs: Math.max(stats.mtimeMs, stats.ctimeMs),
    }
    return stats.isDirectory()
      ? readdirSync(path)
          .map((name) => sizeOf(join(path, name)))
          .reduce(add, own)
      : own
  } catch {
    // It was renamed or deleted a moment ago.
    return { count: 0, bytes: 0, newestMs: Number.POSITIVE_INFINITY }
  }
}

const add = (one: Size, other: Size): Size => ({
  count: one.count + other.count,
  bytes: one.bytes + other.bytes,
  newestMs: Math.max(one.newestMs, other.newestMs),
})
