/** Finds what a command or its script seems to use at home, and what is not uploaded: paths above the folder, and the git repository. */

import { readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { MiB, tryOrUndefined } from '../../../base/index.ts'
import { formatPathsByCause } from '../core/index.ts'

const PATH_ABOVE = /(?<![\w./])\.\.\/[\w*.-][\w*./-]{0,200}/g
/** Other ways to go up by one folder: from the script's own, or from the working folder. */
const ONE_UP =
  /__file__.{0,30}?(?:parents\[1\]|\.parent\.parent)|dirname\((?:os\.path\.)?dirname\([\w.(]{0,40}__file__|\bcwd\(\)\.parent\b|["']\.\.["'](?<=join\(.{0,80})|\bcd \.\.(?![\w./])/g
const GIT_CALL = /\bgit["', ]+(?:rev-parse|describe|diff|log|status)\b/g
/** The lookbehind and the bounds keep these searches linear in a long word. */
const SCRIPT = /(?<![\w./-])[\w./-]{1,1000}\.(?:py|sh|R|jl|m?js)\b/g
const SCRIPTS_MAX = 8

interface Upload {
  readonly path: string
  /** The command's working folder, relative to `path`. */
  readonly inside?: string | undefined
  /** The folder is in a git repository, which stays here. */
  readonly lacksRepository: boolean
}

function readScript(path: string): string {
  const stats = tryOrUndefined(() => statSync(path))
  if (stats?.isFile() !== true || stats.size > MiB) return ''
  return tryOrUndefined(() => readFileSync(path, 'utf8')) ?? ''
}

export function warnAboutMissingInputs(
  argv: readonly string[],
  { path, inside = '', lacksRepository }: Upload,
): string[] {
  const command = argv.join(' ')
  const scripts = (command.match(SCRIPT) ?? []).slice(0, SCRIPTS_MAX).map((name) => join(path, inside, name))
  const sources = [
    { text: command, bases: [inside] },
    // A script may resolve a path against its own folder.
    ...scripts.map((script) => ({
      text: readScript(script),
      bases: [inside, relative(path, dirname(script))],
    })),
  ]
  const above = sources.flatMap(({ text, bases }) => {
    const leaves = (named: string): boolean =>
      bases.every((base) => `${join(base, named)}/`.startsWith('../'))
    return [...(text.match(PATH_ABOVE) ?? []).filter(leaves), ...((leaves('..') && text.match(ONE_UP)) || [])]
  })
  const calls = lacksRepository ? sources.flatMap(({ text }) => text.match(GIT_CALL) ?? []) : []
  return formatPathsByCause({
    'the command seems to use paths above this folder, which are not uploaded; an empty populi.project.toml in the outer folder makes that the uploaded one':
      [...new Set(above)],
    'the command seems to ask git, but the repository is uploaded only with `--with .git`': [
      ...new Set(calls.map((call) => call.replace(/["', ]+/, ' '))),
    ],
  })
}
