/** Finds and reads the ignore files of a folder. */

import { type Dirent, existsSync, lstatSync, readFileSync, type Stats, statSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { CodedError, tryOrUndefined } from '../../../../base/index.ts'
import { decodeText, splitLines } from '../../../../node/text-files/index.ts'
import { IgnoreFile, type IgnoreFiles } from '../../core/index.ts'
import { systemErrorCode, toReadError } from '../disk.ts'

const GLOBAL_FILE = 'the global ignore file of git'
const NONE: IgnoreFiles = { git: [], populi: [] }

type Find = (name: string) => Pick<Dirent, 'isFile' | 'isSymbolicLink'> | undefined

/** Reads one folder's ignore files. @param shown the folder's path in messages: empty, or with a trailing slash. */
export function ignoreFilesIn(folder: string, shown: string, find: Find, ignoresCase = false): IgnoreFiles {
  const readIf = (name: string, folds = false): IgnoreFile[] => {
    const [found, path] = [find(name), `${folder}/${name}`]
    if (found?.isSymbolicLink() === true) return readLinked(path, shown + name, folds)
    return found?.isFile() === true ? read(path, shown + name, folds) : []
  }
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
  const named = bytesOf(`${folder}/.git`)
    ?.toString()
    .match(/^gitdir: (.+)/)?.[1]
  const own = resolve(folder, named ?? '.git')
  const common = bytesOf(`${own}/commondir`)?.toString().trim() ?? '.'
  return { own, common: resolve(own, common) }
}

function read(path: string, name: string, ignoresCase = false): IgnoreFile[] {
  const text = readIgnoreText(path)
  if (text === undefined) return []
  if (name.endsWith('.populiignore')) refuseOutsideLines(path, text)
  return [new IgnoreFile(name, text, ignoresCase)]
}

/** A line that begins outside of its folder matches nothing, so the file that it names would be uploaded. */
function refuseOutsideLines(path: string, text: string): void {
  const folder = resolve(path, '..')
  const isAbsolute = (line: string): boolean => line.startsWith(`${folder}/`) && !existsSync(folder + folder)
  const at = text.split('\n').findIndex((line) => /^(\.\.|~)\//.test(line) || isAbsolute(line))
  if (at >= 0) throw new CodedError('files.ignore_line_outside', { path: resolve(path), line: at + 1 })
}

/** A result may overwrite the target of a link, so the target must not decide that something is uploaded. Git skips such a link. */
function readLinked(path: string, name: string, ignoresCase: boolean): IgnoreFile[] {
  if (name.endsWith('.populiignore')) throw new CodedError('files.linked_ignore_file', { path })
  if (tryOrUndefined(() => statSync(path).isFile()) !== true) return []
  return [new IgnoreFile(name, readIgnoreText(path)?.replace(/^!.*/gm, '') ?? '', ignoresCase)]
}

/** The Finder names a folder's icon `Icon` and CR, which templates write as `Icon` CR CR or as `Icon[` CR `]`. */
const ICON_CR = /(?<=Icon\[?)\r(?=[\r\]])/g
const POWERSHELL_LINES = /(?<=^|\n)(?:\xff\xfe)?((?:(?:[\t -~]\0)*\r\0\n\0)+)/g
const COMMENT = /(?<=^|^\xef\xbb\xbf|[\r\n])#[^\r\n\0]*/g

/**
 * Reads an ignore file as its owner sees it in an editor, also where git would skip its lines. The lines of the result end with LF.
 * @returns `undefined` if the file is missing. @throws CodedError `input.not_text`, `files.unreadable`
 */
export function readIgnoreText(path: string): string | undefined {
  const bytes = bytesOf(path)
  if (bytes === undefined) return undefined
  const text = tryOrUndefined(() => decodeText(path, bytes)) ?? decodeText(path, repairEncoding(bytes))
  // Decoded text has no NUL, so one can stand in for the CR that is no line end.
  return splitLines(text.replace(ICON_CR, '\0')).join('\n').replaceAll('\0', '\r')
}

/** Many repositories have ASCII lines that PowerShell has appended in UTF-16, or comments in an old encoding. Neither leaves a doubt. */
function repairEncoding(bytes: Buffer): Buffer {
  const raw = bytes
    .toString('latin1')
    .replace(POWERSHELL_LINES, (_, lines: string) => lines.replaceAll('\0', ''))
  return Buffer.from(raw.replace(COMMENT, '#'), 'latin1')
}

function bytesOf(path: string): Buffer | undefined {
  try {
    return readFileSync(path)
  } catch (cause) {
    if (['ENOENT', 'EISDIR', 'ENOTDIR'].includes(systemErrorCode(cause))) return undefined
    throw toReadError(cause, path)
  }
}
