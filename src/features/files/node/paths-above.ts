/** Finds paths like `../data` in a command or its script. They work at home, but only the folder itself is uploaded. */

import { readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { MiB, tryOrUndefined } from '../../../base/index.ts'
import { formatPathsByCause } from '../core/index.ts'

const PATH_ABOVE = /(?<![\w./])(?:\.\.\/)+[\w*.-][\w*./-]*/g
const SCRIPT = /[\w./-]+\.(?:py|sh|R|jl|m?js)\b/g
const SCRIPTS_MAX = 8

const leaves = (path: string): boolean => path.startsWith('../')

/** @param inside the command's working folder, relative to `folder`. */
export function warnAboutPathsAbove(argv: readonly string[], folder: string, inside = ''): string[] {
  const command = argv.join(' ')
  const findIn = (text: string, bases: readonly string[]): string[] =>
    (text.match(PATH_ABOVE) ?? []).filter((path) => bases.every((base) => leaves(join(base, path))))
  const inScripts = (command.match(SCRIPT) ?? []).slice(0, SCRIPTS_MAX).flatMap((name) => {
    const script = join(folder, inside, name)
    const stats = tryOrUndefined(() => statSync(script))
    const isReadable = stats?.isFile() === true && stats.size <= MiB
    const text = isReadable ? tryOrUndefined(() => readFileSync(script, 'utf8')) : undefined
    // A script may resolve a path against its own folder.
    return findIn(text ?? '', [inside, relative(folder, dirname(script))])
  })
  return formatPathsByCause({
    'the command seems to use paths above this folder, which are not uploaded; an empty populi.project.toml in the outer folder makes that the uploaded one':
      [...new Set([...findIn(command, [inside]), ...inScripts])],
  })
}
