/** Decides where each downloaded file goes. A file has three versions: the uploaded one, the current local one, and the result. */

/** How the local content relates to the result. */
export type Relation =
  | 'same'
  /** The result continues the content here, or the other way round, as with logs. */
  | 'beginning_of_result'
  | 'continues_result'
  | 'other'

/** The version that is here now. Both answers can take long, so they are asked for only when they count. */
interface HereNow {
  readonly isAsSent: () => boolean
  readonly relation: () => Relation
  /** The command has seen a version of the file, and the one here is at least as long. */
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

export const isSteeringName = (name: string): boolean =>
  CONFIG_FILES.has(name.toLowerCase()) || GIT_FILES.has(name.toLowerCase())

/**
 * Whether such a result may be placed under its own name anyway. Many tools write a `.gitignore`, and lines without `!`
 * only exclude more.
 * @param here the current text of the local file.
 */
export function isHarmless(name: string, here: string | undefined, result: string): boolean {
  if (!GIT_FILES.has(name)) return false
  if (name !== '.gitignore') return here === undefined
  const before = here ?? ''
  const isAppended = result.startsWith(before) && (before === '' || before.endsWith('\n'))
  return isAppended && !/^\uFEFF?!/m.test(result.slice(before.length))
}

const isLines = (text: string): boolean => text.endsWith('\n') && !text.includes('\0')

/**
 * Adds the lines that a command has appended to a version to which others have appended, too. Results arrive in any order, so the
 * lines that the command has seen need not stand together there.
 * @param seenChars the length of the text that the command has seen, with which `result` begins.
 * @param mayOverlap `current` may have the first of the new lines already, from an earlier download.
 * @returns `undefined` unless both only have whole lines more.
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
