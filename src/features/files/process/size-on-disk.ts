import { lstatSync, readdirSync, type Stats } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'

const BLOCK_BYTES = 512
/** Transfers go on after each part of this size. */
const LOOKS_AT_ONCE = 500

/** The files in a folder, and the room that they take. The folder may change meanwhile. */
export async function sizeOnDisk(folder: string): Promise<{ files: number; bytes: number }> {
  const folders = [folder]
  const size = { files: 0, bytes: 0 }
  let looks = 0
  for (let next = folders.pop(); next !== undefined; next = folders.pop())
    for (const name of namesIn(next)) {
      const path = join(next, name)
      const found = statsOf(path)
      if (found?.isDirectory() === true) folders.push(path)
      else if (found !== undefined) size.files += 1
      size.bytes += (found?.blocks ?? 0) * BLOCK_BYTES
      looks += 1
      if (looks % LOOKS_AT_ONCE === 0) await setImmediate()
    }
  return size
}

/** A command can leave paths that are too long, or folders that cannot be entered. */
function statsOf(path: string): Stats | undefined {
  try {
    return lstatSync(path, { throwIfNoEntry: false })
  } catch {
    return undefined
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    return []
  }
}
