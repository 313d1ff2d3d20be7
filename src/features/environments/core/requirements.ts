/** Reads the options of a requirements file as pip does. `test/features/environments/requirements.test.ts` compares the two. */

export interface LineOptions {
  readonly indexUrl: string | undefined
  readonly extraIndexUrls: readonly string[]
  readonly findLinks: string | undefined
  readonly isNoIndex: boolean
  /** The file of `-r` or `-c`. pip then ignores the other options of the line. */
  readonly included: string | undefined
}

const WITH_VALUE = [
  ...['index-url', 'pypi-url', 'extra-index-url', 'find-links', 'requirement', 'constraint', 'editable'],
  ...['no-binary', 'only-binary', 'all-releases', 'only-final', 'trusted-host', 'use-feature', 'hash'],
  'config-settings',
]
const NAMES = [...WITH_VALUE, 'no-index', 'pre', 'prefer-binary', 'require-hashes', 'no-require-hashes']
const ALIASES: Readonly<Record<string, string>> = {
  i: 'index-url',
  'pypi-url': 'index-url',
  f: 'find-links',
  r: 'requirement',
  c: 'constraint',
  e: 'editable',
  C: 'config-settings',
}
/** A line that is all comment is never continued. */
const CONTINUED = /^(?!\s*#).*\\$/

/** The lines that hold only options. Those of a requirement have no effect on indexes. @param expand replaces variables in a line. */
export function parseRequirementOptions(
  lines: readonly string[],
  expand: (line: string) => string,
): LineOptions[] {
  return joinLines(lines).flatMap((whole) => {
    const line = expand(whole.replace(/(^|\s)#.*/s, '').trim())
    const options = line.startsWith('-') ? parseOptions(splitShellWords(line)) : []
    const list = (name: string): string[] => options.flatMap(([key, value]) => (key === name ? value : []))
    if (options.length === 0 || list('editable').length > 0) return []
    return {
      indexUrl: list('index-url').at(-1),
      extraIndexUrls: list('extra-index-url'),
      findLinks: list('find-links')[0],
      isNoIndex: list('no-index').length > 0,
      included: list('requirement')[0] ?? list('constraint')[0],
    }
  })
}

function joinLines(lines: readonly string[]): string[] {
  const joined: string[] = []
  let begun = ''
  for (const line of lines) {
    if (CONTINUED.test(line)) begun += line.replace(/^\\+|\\+$/g, '')
    else {
      joined.push(begun + line.replace(/^#/, ' #'))
      begun = ''
    }
  }
  return [...joined, begun]
}

/** Python's `shlex.split`. */
const splitShellWords = (line: string): string[] =>
  (line.match(/(?:[^ \t'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/g) ?? []).map((word) =>
    word.replace(
      /\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/g,
      (_, escaped?: string, single?: string, double = '') =>
        escaped ?? single ?? double.replace(/\\(["\\])/g, '$1'),
    ),
  )

/** Python's `optparse`, which also takes the beginning of a long name. */
function parseOptions(words: readonly string[]): [name: string, value: string][] {
  const options: [string, string][] = []
  for (let at = 0; at < words.length && words[at] !== '--'; at++) {
    const [, typed, value] =
      /^--([^=]+)(?:=(.*))?$/.exec(words[at] ?? '') ?? /^-(.)(.+)?$/.exec(words[at] ?? '') ?? []
    if (typed === undefined) continue
    const isLong = words[at]?.startsWith('--') && !NAMES.includes(typed)
    const full = (isLong && NAMES.find((one) => one.startsWith(typed))) || typed
    const name = Object.hasOwn(ALIASES, full) ? (ALIASES[full] as string) : full
    options.push([name, value ?? (WITH_VALUE.includes(name) ? words[++at] : '') ?? ''])
  }
  return options
}
