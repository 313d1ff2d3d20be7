/** Lets tasks call `populi` when it is not on the node's `PATH`, as after an installation into another folder. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { quoteForShell } from '../base/index.ts'
import { findRelaunchCommand } from './service/program.ts'

/**
 * Adds a folder for a `populi` wrapper script to `PATH` in `env`, if needed. Call before the node starts, because tasks inherit `env`.
 * @returns a function that writes the script; call it once the node has accepted the data directory.
 */
export function addPopuliToPath(dataDir: string, env: NodeJS.ProcessEnv): () => void {
  const path = env['PATH'] ?? '/bin:/usr/bin'
  const folder = join(dataDir, 'bin')
  const isFound = path.split(delimiter).some((one) => one !== folder && existsSync(join(one, 'populi')))
  if (isFound || folder.includes(delimiter)) return () => undefined
  env['PATH'] = `${path}${delimiter}${folder}`
  return () => {
    try {
      mkdirSync(folder, { recursive: true, mode: 0o700 })
      const script = `#!/bin/sh\nexec ${quoteForShell(findRelaunchCommand().argv)} "$@"\n`
      writeFileSync(join(folder, 'populi'), script, { mode: 0o700 })
    } catch {
      // Ignore the error, so that the node starts even on a full disk. Only tasks that call `populi` need the script.
    }
  }
}
