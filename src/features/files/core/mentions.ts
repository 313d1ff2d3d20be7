/** Reads which files, variables and packages the text of a project mentions. */

import { findPathWords, LIMITS } from '../../../base/index.ts'

export interface Mentions {
  /** Names of files, folders, variables and modules. */
  readonly words: ReadonlySet<string>
  /** The words that may lead out of the folder, such as `~/data` and `../data`. */
  readonly paths: readonly string[]
  /** Further such words, which count only if they exist. */
  readonly inputs?: readonly string[]
}

const PYTHON_TOKENS =
  /"""[\s\S]*?"""|'''[\s\S]*?'''|#.*|("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|^[ \t]*(?:from|import) [^#\n"';]*)/gm
const COMMENT = /(^|\s)#.*/gm
const BETWEEN_WORDS = /[^\p{L}\p{N}_.*+-]+/u

/** Such as `, "a", "b"`, ` / "a" / "b"` and `.joinpath("a")`. */
const JOINED = String.raw`\)*((?:(?:\s*[,/+]|\.joinpath\()\s*f?["'][^"'\n]*["'])+)`
const BELOW_HOME = new RegExp(String.raw`(?:\bhome\(|["'](?:~|HOME)["']\]?)${JOINED}`, 'g')
const BELOW_PARENT = new RegExp(String.raw`(?:["']\.\.["']|\bpardir)${JOINED}`, 'g')
const BELOW_ANCESTOR = new RegExp(
  String.raw`__file__\)(?:\.\w+\(\))?((?:\.parent\b)+|\.parents\[\d\])${JOINED}`,
  'g',
)
const BELOW_DIRNAME = new RegExp(
  String.raw`((?:dirname\((?:os\.path\.|osp\.)?){2,9})(?:\w+\()?__file__${JOINED}`,
  'g',
)
/** A value without quotes that fills its line, so it may have spaces. */
const PLAIN_VALUE =
  /^([ \t]*(?:- +)?[\w.-]+[ \t]*[:=][ \t]+|[ \t]*- +)([/~$.][^"'\r\n]*[^"'\s])(?=[ \t]*\r?$)/gm
/** `$(HOME)` of make, `${oc.env:HOME}` of OmegaConf, `{Path.home()}` in an f-string, and `/home/$USER`. */
const HOME_EXPRESSION =
  /("\$\{HOME\}"|\$ENV\{["']?HOME["']?\}|\$\(HOME\)|\$?\{[^{}\n]{0,40}(home\(\)|HOME)[^{}\n]{0,4}\}|(?<![\w.})/])\/home\/\$(USER|\{USER\}|\(whoami\)))\//g
const HOME_OF_AWK = /ENVIRON\["HOME"\] *"\//g
/** As in `$(dirname "$0")/../data`. It becomes an opening quote, because the rest may have spaces. */
const PARENT_OF_EXPRESSION = /([)}]|\$\w+)"?\/(?=\.\.\/)/g

/** These folders never travel themselves, so only the paths below them tell anything. */
const BASE = String.raw`(~|\$HOME|\$\{HOME\}|\$\(HOME\)|/tmp|/var/tmp|/dev/shm)/?`
const BASE_ASSIGNMENT = new RegExp(
  String.raw`\b(\w+)[ \t]*[:?]?=[ \t]*["']?(?:\$\{\w+:[-=])?${BASE}\}?(?=["'\s;]|$)`,
  'g',
)
const BASE_DEFAULT = new RegExp(String.raw`\$\{\w+:[-=]${BASE}\}(?=/)`, 'g')
const VARIABLE_BEFORE_SLASH = /\$(?:(\w+)|\{(\w+)\}|\((\w+)\))(?=\/)/g

/** Turns `$BASE/out` into `/tmp/out` after `BASE=/tmp`, in a shell, make or Perl. */
function expandBases(text: string): string {
  if (!text.includes('$')) return text
  const bases = new Map(Array.from(text.matchAll(BASE_ASSIGNMENT), ([, name, base]) => [name, base]))
  return text
    .replace(BASE_DEFAULT, '$1')
    .replace(
      VARIABLE_BEFORE_SLASH,
      (whole, bare, braced, ofMake) => bases.get(bare ?? braced ?? ofMake) ?? whole,
    )
}

/** The paths that a program joins from several strings. */
function listJoinedPaths(code: string): string[] {
  const join = (start: string, strings = ''): string =>
    [start, ...Array.from(strings.matchAll(/["']([^"'\n]*)["']/g), ([, name]) => name)]
      .join('/')
      .replace(/[^/]*[{%].*/, '')
  const countLevels = (parents = ''): number =>
    Number(/\d/.exec(parents)?.[0] ?? parents.split('.').length - 2)
  return [
    ...Array.from(code.matchAll(BELOW_HOME), ([, rest]) => join('~', rest)),
    ...Array.from(code.matchAll(BELOW_PARENT), ([, rest]) => join('..', rest)),
    ...Array.from(code.matchAll(BELOW_ANCESTOR), ([, parents, rest]) =>
      countLevels(parents) > 0 ? join('../'.repeat(countLevels(parents)), rest) : [],
    ).flat(),
    ...Array.from(code.matchAll(BELOW_DIRNAME), ([, calls = '', rest]) =>
      join('../'.repeat(calls.split('(').length - 2), rest),
    ),
  ]
}

/** `cd` alone, or into the home folder or a parent. These folders never travel themselves. */
const LEAVING_CD =
  /(?:^|[;&|(]|\b(?:then|do)\b)[ \t]*(?:cd|pushd)(?:[ \t]+"?(~|\$HOME|\$\{HOME\}|\.\.(?:\/\.\.)*)\/?"?)?[ \t]*(?=$|[;&|)])/gm
const OTHER_CD = /\b(?:cd|pushd)[ \t]/
const RELATIVE_PATH = /(?<=^|[\s="'<>])(?:\.\/)?\w[\w.+-]*(?:\/[\w.+-]+)*(?=$|[\s"';&|)/])/gm

/** The words of a shell script after it has left its folder, as paths from where it began. */
function listPathsAfterCd(script: string): string[] {
  const changes = [...script.matchAll(LEAVING_CD)]
  let base: string | undefined = OTHER_CD.test(script.slice(0, changes[0]?.index ?? 0)) ? undefined : '.'
  const paths = changes.flatMap(({ 0: text, 1: target = '~', index }, at) => {
    const from = target.startsWith('.') ? base && `${base}/${target}` : '~'
    const [rest = '', elsewhere] = script.slice(index + text.length, changes[at + 1]?.index).split(OTHER_CD)
    // After `cd build`, a `cd ..` only leads back.
    base = elsewhere === undefined ? from : undefined
    return from ? Array.from(rest.matchAll(RELATIVE_PATH), ([word]) => `${from}/${word}`) : []
  })
  return [...new Set(paths)].slice(0, LIMITS.mentionedPathsMax)
}

/** Reads a list with one argument in each line. It may be long, and none of its paths may be left out. */
export const readListMentions = (text: string): Mentions => ({
  words: new Set(text.split(BETWEEN_WORDS)),
  paths: [],
  inputs: text.split('\n').flatMap((line) => findPathWords(line).map(({ word }) => word)),
})

/** In a program only strings and imports count, because nearly every one has a variable named `data`. */
function selectMeaningful(name: string, text: string): string {
  if (/\.(ya?ml|ini|cfg|conf)$/.test(name)) return text.replace(COMMENT, '$1').replace(PLAIN_VALUE, '$1"$2"')
  // Python's `json.dump` escapes all that is not ASCII.
  if (/\.jsonl?$/.test(name))
    return text.replace(/\\u([\da-f]{4})/gi, (_, code) => String.fromCharCode(Number.parseInt(code, 16)))
  if (!name.endsWith('.py')) return name === '' ? text : text.replace(COMMENT, '$1')
  return Array.from(text.matchAll(PYTHON_TOKENS), ([, kept]) => kept ?? [])
    .flat()
    .join('\n')
}

/** @param file its name; empty for a word of the command, or the value of a variable. */
export function readMentions(file: string, text: string): Mentions {
  // The rules for a shell also serve for most other texts.
  const name = file === '' || mayMention(file) ? file : /^#!.*\b(python|uv run)/.test(text) ? '.py' : '.sh'
  const meaningful = selectMeaningful(name, text)
  const plain = expandBases(meaningful)
    .replace(HOME_EXPRESSION, '~/')
    .replace(HOME_OF_AWK, '"~/')
    .replace(PARENT_OF_EXPRESSION, ' "')
  // A path that goes on with a placeholder means the folder above that.
  const found = findPathWords(plain).map(({ word, end }) =>
    /[{%]/.test(word + (plain[end] ?? '')) ? word.replace(/[^/{%]*([{%].*)?$/, '') : word,
  )
  const joined = name.endsWith('.py') || name === '' ? listJoinedPaths(text.replace(COMMENT, '$1')) : []
  const paths = [...new Set([...found, ...joined])].filter(Boolean)
  const words = new Set(meaningful.split(BETWEEN_WORDS))
  for (const word of words) {
    // `pkg.version` has the module, and `WandbLogger` its package.
    if (word.includes('.')) for (const part of word.split('.')) words.add(part)
    else if (/^[A-Z][a-z]/.test(word)) words.add(/^.[a-z]+/.exec(word)?.[0].toLowerCase() ?? '')
  }
  // The first and the last files of a list show the folder that has them all.
  const half = LIMITS.mentionedPathsMax / 2
  return {
    words,
    paths: paths.length > 2 * half ? [...paths.slice(0, half), ...paths.slice(-half)] : paths,
    inputs: /\.((ba|z)?sh|slurm|sbatch)$/.test(name) ? listPathsAfterCd(meaningful) : [],
  }
}

/** Whether the words name a file or folder: by its name, as a module or config, or by a pattern such as `*.npy`. */
export function mentionsName({ words }: Mentions, name: string): boolean {
  const dot = name.lastIndexOf('.')
  // A name such as `raw data` is several words.
  const parts = name.split(BETWEEN_WORDS).filter(Boolean)
  if (parts.length > 0 && parts.every((part) => words.has(part))) return true
  if (name.startsWith('.env')) return words.has('dotenv') || words.has('load_dotenv')
  return (
    dot > 0 &&
    (words.has(`*${name.slice(dot)}`) || (/\.(py|ya?ml)$/.test(name) && words.has(name.slice(0, dot))))
  )
}

const READABLE =
  /\.(py|(ba|z)?sh|slurm|sbatch|r|jl|lua|ya?ml|toml|jsonl?|(json|libson)net|gin|ini|cfg|conf|data|env|mk|smk|txt|[ct]sv|lst|list|scp)$|(^|\/)(make|snake|just)file$/i
const DATA_LIST = /(?<!requirements[^/]*|args|config[^/]*)\.(txt|[ct]sv|jsonl|lst|list|scp)$/
const ABOUT_THE_PROJECT =
  /(^|\/)(docs?|tests?|\.[^/]+)\/|(^|\/)(readme|licen[cs]e|change(s|log)|notice)[^/]*$/i

/** These have no paths that a command follows. */
const PROSE_OR_MEDIA = /\.(md|rst|tex|html?|log|out|err|svg|jpe?g|png|wav|np[yz]|pth?|parquet)$/i

/** Whether the file is read even if nothing names it. */
export const mayMention = (path: string): boolean => READABLE.test(path)

/** Whether the file is read if a command or its script names it, such as `./train` or `job.pbs`. */
export const mayBeScript = (path: string): boolean => !PROSE_OR_MEDIA.test(path)

export const isDataList = (path: string): boolean => DATA_LIST.test(path)

/** Docs and tests name paths that no training reads. */
export const isAboutProject = (path: string): boolean => ABOUT_THE_PROJECT.test(path)

/**
 * Replaces each crowd of paths with the deepest folder that has them, as for images that git ignores by their extension.
 * @returns the paths and folders, each with the paths that it stands for.
 */
export function groupCrowds(
  paths: readonly string[],
  mayGroup: (folder: string) => boolean,
): Map<string, string[]> {
  const groups = new Map(paths.map((path) => [path, [path]]))
  if (paths.length <= LIMITS.inputCrowdMax) return groups
  const deepest = paths.reduce((most, path) => Math.max(most, path.split('/').length), 0)
  for (let depth = deepest - 1; depth > 0; depth--) {
    const crowds = Map.groupBy(groups.keys(), (path) => {
      const names = path.split('/', depth + 1)
      return names.length > depth ? names.slice(0, depth).join('/') : ''
    })
    for (const [folder, crowd] of crowds) {
      if (folder === '' || crowd.length <= LIMITS.inputCrowdMax || !mayGroup(folder)) continue
      groups.set(
        folder,
        crowd.flatMap((path) => groups.get(path) ?? []),
      )
      for (const path of crowd) groups.delete(path)
    }
  }
  return groups
}
