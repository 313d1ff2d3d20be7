/** The files that the tidy rules check: what git tracks plus what it would add, so that a new file counts at once. */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'

export interface TextFile {
  /** Relative to the root of the repository, with `/`. */
  readonly path: string
  readonly text: string
}

/** One broken rule: `path:line: what is wrong`. */
export type Finding = string

export const ROOT = join(import.meta.dirname, '../..')

/** Every file of the repository, sorted by path. */
let files: readonly TextFile[] | undefined

export function repositoryFiles(): readonly TextFile[] {
  files ??= repositoryPaths().map((path) => ({ path, text: readFileSync(join(ROOT, path), 'utf8') }))
  return files
}

export function repositoryPaths(): readonly string[] {
  const options = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const git = existsSync(join(ROOT, '.git'))
    ? spawnSync('git', options, { cwd: ROOT, encoding: 'utf8', maxBuffer: 2 ** 26 })
    : undefined
  const paths = git?.status === 0 ? git.stdout.split('\0') : listWithoutGit('')
  // A file that is deleted and not yet committed is still listed.
  return [...new Set(paths)].filter((path) => path !== '' && existsSync(join(ROOT, path))).sort()
}

const IGNORED = [
  '.git',
  ...readFileSync(join(ROOT, '.gitignore'), 'utf8')
    .trim()
    .split(/\/?\r?\n|\/$/),
]

/** For sources from a zip file. It understands only the simple patterns of our `.gitignore`. */
const listWithoutGit = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name)
    if ([entry.name, `/${path}`, `*${extname(path)}`].some((name) => IGNORED.includes(name))) return []
    return entry.isDirectory() ? listWithoutGit(path) : path
  })

/** A made-up repository, to show that a rule can fail. */
export function sample(texts: Readonly<Record<string, string>>): readonly TextFile[] {
  return Object.entries(texts).map(([path, text]) => ({ path, text }))
}

/** The lines of `file` that match, as findings. */
export function matchingLines(file: TextFile, pattern: RegExp, message: string): Finding[] {
  return file.text
    .split('\n')
    .flatMap((line, index) => (pattern.test(line) ? [`${file.path}:${index + 1}: ${message}`] : []))
}
