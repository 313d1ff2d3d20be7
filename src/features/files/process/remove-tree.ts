import { execFile, spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'

/** Commands leave read-only folders, and paths that are too long for one system call. `chmod` and `rm` handle both. */
const BY_TOOLS = ['-c', 'chmod -R u+rwx -- "$0"; rm -rf -- "$0"']
const ALL = { recursive: true, force: true }

export function removeTree(path: string): void {
  try {
    rmSync(path, ALL)
  } catch (thrown) {
    if (spawnSync('/bin/sh', [...BY_TOOLS, path], { stdio: 'ignore' }).status !== 0) throw thrown
  }
}

/** The same while transfers go on. */
export async function removeTreeSlowly(path: string): Promise<void> {
  try {
    await rm(path, ALL)
  } catch (thrown) {
    await promisify(execFile)('/bin/sh', [...BY_TOOLS, path]).catch(() => Promise.reject(thrown))
  }
}
