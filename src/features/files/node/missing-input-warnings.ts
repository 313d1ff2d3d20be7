/** Finds what a command, its scripts or their settings seem to use at home, and what is not uploaded: paths above the folder, and the git repository. */

import { readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { MiB, tryOrUndefined } from '../../../base/index.ts'
import { formatPathsByCause } from '../core/index.ts'

const PATH_ABOVE = /(?<![\w./])\.\.\/[\w*.-][\w*./-]{0,200}/g
/** Other ways to go up by one folder: from the script's own, or from the working folder. */
const ONE_UP =
  /__file__.{0,30}?(?:parents\[1\]|\.parent\.parent)|dirname\((?:os\.path\.)?dirname\([\w.(]{0,40}__file__|\bcwd\(\)\.parent\b|["']\.\.["'](?<=join\(.{0,80})|\bcd \.\.(?![\w./])/g
const GIT_CALL = /\bgit["', ]+(?:rev-parse|describe|diff|log|status)\b/g
/** The lookbehind and the bounds keep these searches linear in a long word. */
const SCRIPT = /(?<![\w./-])[\w./-]{1,1000}\.(?:py|sh|R|jl|m?js|ya?ml|toml|json|ini|cfg)\b/g
const PYTHON_IMPORT = /(?:\b(?:from|import)|(?<!\S)-m) \.?(\w[\w.]{0,200})/g
const SCRIPTS_MAX = 32
/** The paths that are tried as scripts, most of which are libraries and do not exist in the folder. */
const CANDIDATES_MAX = 512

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

/** Scripts without a known extension: those of task runners, and those started by their path. */
const listImpliedScripts = (text: string): string[] => [
  ...Object.entries({ make: 'Makefile', just: 'justfile', npm: 'package.json' }).flatMap(([program, file]) =>
    new RegExp(`(?<!\\S)${program}(?!\\S)`).test(text) ? file : [],
  ),
  ...(text.match(/(?<=(?<!\S)\.\/|\bsh )[\w/-]{1,200}(?![\w./-])/g) ?? []),
]

/** The command, the files that it names or imports, and those that they do. `bases` are the folders that their paths may start from. */
function readSources(command: string, path: string, inside: string): { text: string; bases: string[] }[] {
  const sources = [{ text: command, bases: [inside] }]
  const tried = new Set<string>()
  for (const { text, bases } of sources) {
    const modules = Array.from(
      text.matchAll(PYTHON_IMPORT),
      ([, name = '']) => `${name.replaceAll('.', '/')}.py`,
    )
    for (const name of [...(text.match(SCRIPT) ?? []), ...modules, ...listImpliedScripts(text)])
      for (const script of bases.map((base) => join(base, name))) {
        if (tried.size >= CANDIDATES_MAX || sources.length > SCRIPTS_MAX) return sources
        const found = tried.has(script) || script.startsWith('../') ? '' : readScript(join(path, script))
        tried.add(script)
        if (found !== '') sources.push({ text: found, bases: [inside, dirname(script)] })
      }
  }
  return sources
}

export function warnAboutMissingInputs(
  argv: readonly string[],
  { path, inside = '', lacksRepository }: Upload,
): string[] {
  const sources = readSources(argv.join(' '), path, inside)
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
