/** Finds the folders `.cache` of a copy from which a command has taken what an earlier one left. Its user cannot see them at home. */

import { statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import type { Command } from '../../../../task/index.ts'
import type { Script } from './scripts.ts'

const CACHED_PATH = /(?<![^\s"'=<>])(\.\/)?\.cache\/[\w./-]*/g

/** @param read the files that Python has read, as the node finds them. @returns paths relative to the copy. */
export function listReusedCaches(
  command: Command,
  copy: string,
  scripts: readonly Script[],
  read: readonly string[],
  beganUnixMs: number,
): string[] {
  // Other programs have no log, so the paths in their scripts count.
  const named = [{ name: '', text: command.argv.join(' ') }, ...scripts]
    .flatMap(({ name, text }) => (name.endsWith('.py') ? [] : (text.match(CACHED_PATH) ?? [])))
    .map((word) => join(copy, command.files?.inside ?? '', word))
  const isOlder = (path: string): boolean => {
    const stats = tryOrUndefined(() => statSync(join(copy, path)))
    return stats !== undefined && (stats.isDirectory() ? stats.birthtimeMs : stats.ctimeMs) < beganUnixMs
  }
  const folders = [...read, ...named]
    .map((place) => relative(copy, place))
    .filter((path) => !path.startsWith('../') && !PROJECT_TOOLS.validatedCaches.test(path))
    .flatMap((path) => {
      const [folder] = /^(.*?\/)??\.cache(?=\/|$)/.exec(path) ?? []
      return folder && isOlder(path) ? folder : []
    })
  return [...new Set(folders)]
}
