/** Finds checkpoints that are complete: a program may be writing to the newest one at this moment. */
import { constants, lstatSync, readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS } from '../../../base/index.ts'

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

/** Access mode bits of `open`: 0 is reading only. */
const ACCESS_MODE = 0o3

/** By their paths. */
export type OpenFiles = ReadonlyMap<string, 'writes' | 'appends'>

/** Linux tells this of the processes of one's own account. Elsewhere the time since the last change has to do. */
export function filesOpenForWriting(folder: string): OpenFiles {
  const real = realpathSync(folder)
  const open = new Map<string, 'writes' | 'appends'>()
  for (const pid of namesOf('/proc').filter((name) => /^\d+$/.test(name)))
    for (const fd of namesOf(`/proc/${pid}/fd`))
      try {
        const file = readlinkSync(`/proc/${pid}/fd/${fd}`)
        if (!file.startsWith(`${real}/`)) continue
        const [, digits = '0'] =
          /flags:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'utf8')) ?? []
        const flags = Number.parseInt(digits, 8)
        if ((flags & ACCESS_MODE) !== 0)
          open.set(folder + file.slice(real.length), flags & constants.O_APPEND ? 'appends' : 'writes')
      } catch {
        // It was closed meanwhile.
      }
  return open
}

function namesOf(path: string): readonly string[] {
  try {
    return readdirSync(path)
  } catch {
    return []
  }
}
