import { type Glob, matchesGlob, parseGlob, toBytes } from './glob.ts'

/** One line of a `.gitignore` or `.populiignore`. */
interface IgnoreRule {
  /** The line as it was written. */
  readonly text: string
  /** The line starts with `!`, so the matching paths are uploaded after all. */
  readonly isNegated: boolean
  readonly isForFolders: boolean
  /** Without a slash, except at the end, a pattern holds for names in all folders below. Otherwise it holds for a path. */
  readonly isForNames: boolean
  /** The pattern up to its first special character. */
  readonly literal: string
  /** The rest of the pattern. */
  readonly glob: Glob
  /** For patterns like `*.log`, which are common: the end of the name. */
  readonly ending: string | undefined
  /** The one path that the line names, if it has no wildcard. */
  readonly spelled: string | undefined
  /** The most slashes that a path may have which the pattern names. */
  readonly slashesMax: number
}

/** The rules of one file. As in git, the last line that names a path decides. */
export class IgnoreFile {
  readonly name: string
  readonly rules: readonly IgnoreRule[]
  /** Rules without special characters are found by name. The value is the place of the last one. */
  private readonly fileNames = new Map<string, number>()
  private readonly folderNames = new Map<string, number>()
  private readonly others: readonly (readonly [number, IgnoreRule])[]

  /** `name` is what users call the file. */
  constructor(name: string, text: string) {
    this.name = name
    this.rules = text
      .replace(/^\uFEFF/, '')
      .split('\n')
      .flatMap((line) => parseRule(line.replace(/\r$/, '')) ?? [])
    const others: [number, IgnoreRule][] = []
    for (const [place, rule] of this.rules.entries()) {
      if (!rule.isForNames || rule.glob.length > 0) {
        others.unshift([place, rule])
        continue
      }
      this.folderNames.set(rule.literal, place)
      if (!rule.isForFolders) this.fileNames.set(rule.literal, place)
    }
    this.others = others
  }

  /** Whether a line with `!` may name something below a folder, whose path ends with a slash. Lines for names in all folders do not count. */
  mayBringBackBelow(folder: string): boolean {
    return this.rules.some(
      ({ isNegated, isForNames, literal, slashesMax }) =>
        isNegated &&
        !isForNames &&
        slashesMax >= countSlashes(folder) &&
        (literal.startsWith(folder) || folder.startsWith(literal)),
    )
  }

  /** Whether a line names exactly this path, or something below it, without a pattern. */
  spellsOut(path: string, below: boolean): boolean {
    return this.rules.some(({ spelled }) => (below ? spelled?.startsWith(`${path}/`) : spelled === path))
  }

  /** Returns the rule that decides about a path, which begins at the folder of this file. Both are byte strings. */
  ruleFor(name: string, path: string, isFolder: boolean): IgnoreRule | undefined {
    const named = (isFolder ? this.folderNames : this.fileNames).get(name) ?? -1
    for (const [place, rule] of this.others) {
      if (place < named) break
      if ((isFolder || !rule.isForFolders) && matches(rule, rule.isForNames ? name : path)) return rule
    }
    return this.rules[named]
  }
}

function matches({ literal, glob, ending }: IgnoreRule, subject: string): boolean {
  if (ending !== undefined) return subject.endsWith(ending)
  if (!subject.startsWith(literal)) return false
  return glob.length === 0
    ? subject.length === literal.length
    : matchesGlob(glob, subject.slice(literal.length))
}

function parseRule(line: string): IgnoreRule | undefined {
  if (line.startsWith('#')) return undefined
  const text = withoutSpaces(line)
  const isNegated = text.startsWith('!')
  const whole = toBytes(isNegated ? text.slice(1) : text)
  const isForFolders = whole.endsWith('/')
  const pattern = isForFolders ? whole.slice(0, -1) : whole
  const isForNames = !pattern.includes('/')
  const path = pattern.startsWith('/') ? pattern.slice(1) : pattern
  if (path === '') return undefined
  const literal = /^[^*?[\\]*/.exec(path)?.[0] ?? ''
  // Git begins to match behind the literal part, so two stars that follow it count as a whole name: `foo**/bar` names `foobar`.
  const glob = parseGlob(path.slice(literal.length))
  if (glob === undefined) return undefined
  const ending = isForNames ? /^\*([^*?[\\]+)$/.exec(path)?.[1] : undefined
  const slashesMax = glob.some(({ kind }) => kind === 'deep' || kind === 'folders')
    ? Number.POSITIVE_INFINITY
    : countSlashes(path)
  const isSpelled = glob.every(({ kind }) => kind === 'byte')
  const spelled = isSpelled ? path.replace(/\\(.)/gs, '$1') : undefined
  return { text, isNegated, isForFolders, isForNames, literal, glob, ending, spelled, slashesMax }
}

const countSlashes = (path: string): number => path.split('/').length - 1

/** Spaces at the end do not count, unless a backslash stands before them. */
function withoutSpaces(line: string): string {
  let end = line.length
  while (line.charAt(end - 1) === ' ') end--
  const backslashes = /\\*$/.exec(line.slice(0, end))?.[0].length ?? 0
  return line.slice(0, backslashes % 2 === 1 ? end + 1 : end)
}

/** A line of an ignore file that brings back exactly one path. */
export const lineFor = (path: string): string => `!/${path.replace(/[\\*?[ ]/g, '\\$&')}`
