/** Finds the folders `.cache` of a copy from which a command has taken what an earlier one left. Its user cannot see them at home. */

import { readdirSync, statSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { readEnds } from '../../../../os/index.ts'
import type { Command } from '../../../../task/index.ts'
import { isDataList } from '../../core/index.ts'
import type { Script } from './scripts.ts'

/** With the literal start of its path, which `"$(dirname "$0")/.cache"` lacks. That of the home folder is not meant. */
const CACHED_PATH =
  /\.cache(?![\w.-])(?<!(?:[\w.-]|(?:~|HOME[})"']*)\/)\.cache)(?:(?<=(?:^|[\s"'=<>])([\w./-]{0,255})\.cache)|)[\w./-]*/g

const NO_USE = /\brm [^\n;&|]*|--exclude[= ]\S+/g
const STARTS_PROGRAM = /^.*\b(subprocess\.|os\.(system|popen)).*$/gm

/** Other programs than Python have no log, so the paths in their scripts count, and in the lines of Python that start them. */
export const listNamedCaches = (command: Command, copy: string, scripts: readonly Script[]): string[] =>
  [{ name: '', text: command.argv.join(' ') }, ...scripts]
    .filter(({ name, text }) => !isDataList(name) && text.includes('.cache'))
    .flatMap(({ name, text }) => (name.endsWith('.py') ? (text.match(STARTS_PROGRAM) ?? []) : text))
    .flatMap((text) => [...text.replace(NO_USE, '').matchAll(CACHED_PATH)])
    .flatMap(([rest, start = '']) =>
      start.startsWith('/') ? [] : join(copy, command.files?.inside ?? '', start + rest.replace(/\/$/, '')),
    )

/** @param used as the node finds them. @returns paths relative to the copy. */
export function listReusedCaches(copy: string, used: readonly string[], beganUnixMs: number): string[] {
  const isOlder = (path: string): boolean => {
    if (PROJECT_TOOLS.validatedCaches.test(path)) return false
    const stats = tryOrUndefined(() => statSync(join(copy, path)))
    if (stats === undefined) return false
    // populi keeps its own files in that folder too.
    if (basename(path) === '.cache')
      return (tryOrUndefined(() => readdirSync(join(copy, path))) ?? [])
        .slice(0, LIMITS.writtenPathProbesMax)
        .some((name) => isOlder(join(path, name)))
    // Opening a database may change it.
    return (
      (stats.isDirectory() || isDatabase(join(copy, path)) ? stats.birthtimeMs : stats.ctimeMs) < beganUnixMs
    )
  }
  const folders = used
    .map((place) => relative(copy, place))
    .flatMap((path) => {
      const [folder] = /^(?!\.\.\/)(.*?\/)??\.cache(?=\/|$)/.exec(path) ?? []
      return folder && isOlder(path) ? folder : []
    })
  return [...new Set(folders)]
}

const isDatabase = (place: string): boolean =>
  tryOrUndefined(() => statSync(place).isFile() && readEnds(place, 15, 15).toString()) === 'SQLite format 3'
