import { type Glob, matchesGlob, parseGlob, toByteString } from './glob.ts'

/** One line of a `.gitignore` or `.populiignore`. */
interface IgnoreRule {
  /** The line as it was written. */
  readonly text: string
  /** The line starts with `!`, which re-includes matching paths in the upload. */
  readonly isNegated: boolean
  readonly isForFolders: boolean
  /** The pattern has no slash, except at the end, so it matches names at any depth. Other patterns match a path. */
  readonly isForNames: boolean
  /** The pattern up to its first special character. */
  readonly literal: string
  /** The parsed part of the pattern that follows `literal`. */
  readonly glob: Glob
  /** The suffix of a pattern like `*.log`, so that this common case needs only `endsWith`. */
  readonly ending: string | undefined
  /** The exact path that the pattern matches. Undefined if the pattern has a wildcard. */
  readonly spelled: string | undefined
  /** The maximum number of slashes in a matching path. */
  readonly slashesMax: number
}

/** The rules of one ignore file. As in git, the last matching line wins. */
export class IgnoreFile {
  readonly name: string
  readonly rules: readonly IgnoreRule[]
  /** Fast lookup for rules that are plain names: maps a name to the index of its last rule. */
  private readonly fileNames = new Map<string, number>()
  private readonly folderNames = new Map<string, number>()
  private readonly others: readonly (readonly [number, IgnoreRule])[]

  private readonly fold: (text: string) => string

  /** `name` is the file name shown to users, and the lines of `text` end with LF. Like git, `ignoresCase` folds only ASCII letters. */
  constructor(name: string, text: string, ignoresCase = false) {
    this.name = name
    this.fold = ignoresCase ? (one) => one.replace(/[A-Z]+/g, (upper) => upper.toLowerCase()) : (one) => one
    const lines = name.endsWith('.populiignore') ? text.split('\n').flatMap(listReadings) : text.split('\n')
    this.rules = lines.flatMap((line) => parseRule(line, this.fold) ?? [])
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

  /** Whether a `!` rule could re-include a path inside `folder` (given with a trailing slash). Name-only rules are not considered. */
  mayBringBackBelow(folder: string): boolean {
    return this.rules.some(
      ({ isNegated, isForNames, literal, slashesMax }) =>
        isNegated &&
        !isForNames &&
        slashesMax >= countSlashes(folder) &&
        (literal.startsWith(folder) || folder.startsWith(literal)),
    )
  }

  /** Whether a rule could exclude a path inside `folder` (given with a trailing slash). */
  mayExcludeBelow(folder: string): boolean {
    return this.rules.some(
      ({ isNegated, isForNames, literal }) =>
        !isNegated && (isForNames || literal.startsWith(folder) || folder.startsWith(literal)),
    )
  }

  /** Whether a line without wildcards names exactly this path or, with `below`, a path inside it. */
  spellsOut(path: string, below: boolean): boolean {
    return this.rules.some(({ spelled }) => (below ? spelled?.startsWith(`${path}/`) : spelled === path))
  }

  /** Returns the last rule that matches. The path is relative to this file's folder; it and the name are byte strings. */
  ruleFor(ownName: string, ownPath: string, isFolder: boolean): IgnoreRule | undefined {
    const name = this.fold(ownName)
    const path = this.fold(ownPath)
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

/**
 * Git matches nothing with `./a`, and takes an indent, quotes, a comment after the pattern, and the backslash of `a\b` for parts of a
 * name. Its user sees that in `git status`, but nothing shows a line of `.populiignore` that fails, so what was meant counts too.
 */
function listReadings(line: string): string[] {
  const [, sign = '', pattern = ''] = /^\s*(!?)(.*)$/s.exec(line.replace(/(?<!\\)\s#.*/s, '')) ?? []
  const meant = withoutSpaces(pattern)
    .replace(/\t+$/, '')
    .replace(/^(["'])(.*)\1$/s, '$2')
    .replace(/\\(?=[\p{L}\d_.]|$)/gu, '/')
    .replace(/(^|\/)(\.?\/)+/g, '/')
  return line.startsWith('#') || sign + meant === line ? [line] : [line, sign + meant]
}

function parseRule(line: string, fold: (text: string) => string): IgnoreRule | undefined {
  if (line.startsWith('#')) return undefined
  const text = withoutSpaces(line)
  const isNegated = text.startsWith('!')
  const whole = fold(toByteString(isNegated ? text.slice(1) : text))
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

/** Trailing spaces are ignored unless escaped with a backslash. */
function withoutSpaces(line: string): string {
  let end = line.length
  while (line.charAt(end - 1) === ' ') end--
  const backslashes = /\\*$/.exec(line.slice(0, end))?.[0].length ?? 0
  return line.slice(0, backslashes % 2 === 1 ? end + 1 : end)
}

/** Builds an ignore-file line that re-includes exactly one path. */
export const buildUnignoreLine = (path: string): string => `!/${path.replace(/[\\*?[ ]/g, '\\$&')}`
