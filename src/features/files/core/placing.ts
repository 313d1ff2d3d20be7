/** Decides where each downloaded file goes. A file has three versions: the uploaded one, the current local one, and the result. */

/** How the local content relates to the result. */
export type ContentRelation =
  | 'same'
  /** One content is a prefix of the other, as with a growing log. */
  | 'beginning_of_result'
  | 'continues_result'
  | 'other'

/** The current local version of a file. Both checks can be slow, so they are evaluated lazily. */
interface HereNow {
  readonly isAsSent: () => boolean
  readonly relation: () => ContentRelation
  /** The command saw a version of the file, and the local version is at least as long. */
  readonly mayHaveGrown: boolean
}

/**
 * `place`: the name is free. `replace`: the local file may be overwritten. `drop`: the local file is identical.
 * `beside`: both are kept.
 */
type Placing = 'place' | 'replace' | 'drop' | 'beside'

/** A file is replaced only by a command that has seen it. */
export function decidePlacing(here: HereNow | undefined): Placing {
  if (here === undefined) return 'place'
  if (here.isAsSent()) return 'replace'
  const relation = here.relation()
  if (relation === 'same') return 'drop'
  return relation === 'beginning_of_result' && here.mayHaveGrown ? 'replace' : 'beside'
}

const CONFIG_FILES: ReadonlySet<string> = new Set(['.populiignore', 'populi.project.toml', 'mesh.toml'])
const GIT_FILES: ReadonlySet<string> = new Set(['.gitignore', '.gitattributes', '.gitmodules'])

export const isConfigOrGitFileName = (name: string): boolean =>
  CONFIG_FILES.has(name.toLowerCase()) || GIT_FILES.has(name.toLowerCase())

/**
 * Whether a result that is a config or git file may be saved under its own name. Many tools write a `.gitignore`, and lines without `!`
 * only exclude more.
 * @param here the current text of the local file.
 */
export function isHarmlessConfigResult(name: string, here: string | undefined, result: string): boolean {
  if (!GIT_FILES.has(name)) return false
  if (name !== '.gitignore') return here === undefined
  const before = here ?? ''
  const isAppended = result.startsWith(before) && (before === '' || before.endsWith('\n'))
  return isAppended && !/^\uFEFF?!/m.test(result.slice(before.length))
}

const isLines = (text: string): boolean => text.endsWith('\n') && !text.includes('\0')

/**
 * Merges the lines that a command appended into a version to which others have also appended. Results arrive in any order, so the lines
 * that the command saw need not be contiguous in `current`.
 * @param seenChars the length of the text that the command saw, which is a prefix of `result`.
 * @param mayOverlap `current` may already have the first new lines, from an earlier download.
 * @returns `undefined` unless both versions only add whole lines.
 */
export function mergeAppended(
  current: string,
  result: string,
  seenChars: number,
  mayOverlap: boolean,
): string | undefined {
  if (!isLines(current) || !isLines(result) || result[seenChars - 1] !== '\n') return undefined
  let found = 0
  for (const [line] of current.matchAll(/[^\n]*\n/g))
    if (result.startsWith(line, found)) found += line.length
    else if (found === 0) return undefined
  return found < seenChars ? undefined : current + result.slice(mayOverlap ? found : seenChars)
}
