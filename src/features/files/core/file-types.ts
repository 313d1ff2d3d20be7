/** The types of files that have rules of their own: databases, source code, and what populi or git read. */

import type { Entry } from './entry.ts'

export const SQLITE_HEADER = 'SQLite format 3\0'
export const WAL_SUFFIX = '-wal'
/** The journals that hold rows. */
export const JOURNAL_SUFFIXES = [WAL_SUFFIX, '-journal']

/** The database of an SQLite journal. SQLite would apply an outdated journal to a newer database, so the two must change together. */
export const findDatabaseOfJournal = (path: string): string | undefined =>
  /^(.+)-(wal|shm|journal)$/s.exec(path)?.[1]

/** A database travels only together with its journals. */
export const groupOf = ({ path }: { readonly path: string }): string => findDatabaseOfJournal(path) ?? path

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
  return isAppended && !/^!/m.test(result.slice(before.length))
}

const CODE =
  /\.(py[xi]?|ipynb|(ba|z)?sh|r|jl|rb|pl|lua|[cm]?[jt]s|go|rs|java|[ch](pp)?|cc|cuh?|sql|ya?ml|toml|json|ini|cfg|conf|env|mk|smk)$|(^|\/)((make|snake|docker|just)file|requirements[^/]*\.txt)$/i

/** Whether a file seems to be a program or its settings, to which no later task may add lines. */
export const isCode = (entry: Entry | undefined, hasModes = true): boolean =>
  entry?.kind === 'file' && ((hasModes && entry.isExecutable) || CODE.test(entry.path))

/** On exFAT and NTFS, every file is executable. A result may show the mode that it was given until the next mount. */
export const tellsPrograms = (entries: readonly Entry[]): boolean =>
  entries.some((entry) => entry.kind === 'file' && !entry.isExecutable && !entry.isResult)
