/** Decides where each downloaded file goes. A file has three versions: the uploaded one, the current local one, and the result. */

import type { Entry } from './entry.ts'

/** How the local content relates to the result. */
export type ContentRelation =
  | 'same'
  /** The local file is a prefix of the result, as with a growing log. `continues_result` is the reverse. */
  | 'beginning_of_result'
  | 'continues_result'
  | 'other'

/** The current local version of a file. Both checks can be slow, so they are evaluated lazily. */
interface HereNow {
  readonly isAsSent: () => boolean
  readonly relation: () => ContentRelation
  /** The command started with a version of this file, and the local file is no shorter than that version. */
  readonly mayHaveGrown: boolean
}

/** How to save a result. `place`: no local file exists. `replace`: overwrite it. `drop`: it is identical. `beside`: keep both. */
type Placing = 'place' | 'replace' | 'drop' | 'beside'

/** Decides how to save a downloaded file. A result overwrites a local file only if the command had seen that file. */
export function decideHowToSaveResult(here: HereNow | undefined): Placing {
  if (here === undefined) return 'place'
  if (here.isAsSent()) return 'replace'
  const relation = here.relation()
  if (relation === 'same') return 'drop'
  return relation === 'beginning_of_result' && here.mayHaveGrown ? 'replace' : 'beside'
}

export const WAL_SUFFIX = '-wal'

/** The database of an SQLite journal. SQLite would apply an outdated journal to a newer database, so the two must change together. */
export const findDatabaseOfJournal = (path: string): string | undefined =>
  /^(.+)-(wal|shm|journal)$/s.exec(path)?.[1]

export const isJournalOfResult = (path: string, results: ReadonlyMap<string, Entry>): boolean =>
  results.get(findDatabaseOfJournal(path) ?? '')?.kind === 'file'

const CONFIG_FILES: ReadonlySet<string> = new Set(['.populiignore', 'populi.project.toml', 'mesh.toml'])
const GIT_FILES: ReadonlySet<string> = new Set(['.gitignore', '.gitattributes', '.gitmodules'])

export const isConfigOrGitFileName = (name: string): boolean =>
  CONFIG_FILES.has(name.toLowerCase()) || GIT_FILES.has(name.toLowerCase())

/**
 * Whether a downloaded config or git file is safe to save under its own name. Many tools append to `.gitignore`, which is safe without
 * `!` lines.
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
