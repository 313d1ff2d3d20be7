/** Finds and reads the ignore files of a folder. */

import { type Dirent, lstatSync, readFileSync, type Stats } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { IgnoreFile, type IgnoreFiles } from '../../core/index.ts'
import { systemErrorCode, toReadError } from '../disk.ts'

const GLOBAL_FILE = 'the global ignore file of git'
const NONE: IgnoreFiles = { git: [], populi: [] }

type Find = (name: string) => Pick<Dirent, 'isFile'> | undefined

/** Reads one folder's ignore files, skipping symbolic links as git does. @param shown the folder's path in messages: empty, or with a trailing slash. */
export function ignoreFilesIn(folder: string, shown: string, find: Find, ignoresCase = false): IgnoreFiles {
  const readIf = (name: string, folds = false): IgnoreFile[] =>
    find(name)?.isFile() === true ? read(`${folder}/${name}`, shown + name, folds) : []
  const [git, populi] = [readIf('.gitignore', ignoresCase), readIf('.populiignore')]
  if (find('.git') === undefined) return git.length + populi.length === 0 ? NONE : { git, populi }
  return {
    git: [
      ...read(`${findGitFolders(folder).common}/info/exclude`, `${shown}.git/info/exclude`, ignoresCase),
      ...git,
    ],
    populi,
  }
}

/** The root of the repository in which a folder lies. */
export function repositoryOf(folder: string): string | undefined {
  if (find(folder, '.git') !== undefined) return folder
  return folder === dirname(folder) ? undefined : repositoryOf(dirname(folder))
}

/** Reads the ignore files of every folder from the repository root down to `folder`, in that order. */
export function readAncestorIgnoreFiles(
  folder: string,
  {
    globalIgnoreFile,
    ignoresCase,
  }: { readonly globalIgnoreFile?: string | undefined; readonly ignoresCase?: boolean | undefined } = {},
): { levels: IgnoreFiles[]; names: string[] } {
  // Outside a git repository, the ignore files of parent folders do not apply.
  const names = relative(repositoryOf(folder) ?? folder, folder)
    .split('/')
    .filter(Boolean)
  const global = globalIgnoreFile === undefined ? [] : read(globalIgnoreFile, GLOBAL_FILE, ignoresCase)
  const levels = [...names, ''].map((_, depth) => {
    const up = '../'.repeat(names.length - depth)
    const at = resolve(folder, up)
    const files = ignoreFilesIn(at, up, (name) => find(at, name), ignoresCase)
    return depth === 0 ? { ...files, git: [...global, ...files.git] } : files
  })
  return { levels, names }
}

const find = (folder: string, name: string): Stats | undefined =>
  lstatSync(`${folder}/${name}`, { throwIfNoEntry: false })

/** In a worktree or submodule, this follows the file `.git` and then `commondir`. */
export function findGitFolders(top: string): { own: string; common: string } {
  const folder = resolve(top)
  const named = textOf(`${folder}/.git`)?.match(/^gitdir: (.+)/)?.[1]
  const own = resolve(folder, named ?? '.git')
  const common = textOf(`${own}/commondir`)?.trim() ?? '.'
  return { own, common: resolve(own, common) }
}

function read(path: string, name: string, ignoresCase = false): IgnoreFile[] {
  const text = textOf(path)
  return text === undefined ? [] : [new IgnoreFile(name, text, ignoresCase)]
}

function textOf(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (cause) {
    if (['ENOENT', 'EISDIR', 'ENOTDIR'].includes(systemErrorCode(cause))) return undefined
    throw toReadError(cause, path)
  }
}
