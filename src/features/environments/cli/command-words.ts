/** The words of a command, and of the scripts and Makefiles that it runs. */

import { existsSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../base/index.ts'
import type { RunRequest } from '../../../node/control/index.ts'
import { readForeignText } from '../../../node/text-files/index.ts'
import { listUvCalls } from '../core/uv-calls.ts'

const MAKEFILES = ['GNUmakefile', 'makefile', 'Makefile']

export interface CommandWords {
  readonly words: readonly string[]
  /** The working directory, and the folders of the scripts. */
  readonly folders: readonly string[]
  /** The code of the scripts. */
  readonly scripts: readonly string[]
}

/** @returns an empty text for anything but a small file. */
export const readSmallText = (path: string): string =>
  tryOrUndefined(() => {
    const stats = statSync(path, { throwIfNoEntry: false })
    return stats?.isFile() && stats.size <= LIMITS.inspectedScriptBytesMax
      ? readForeignText(path, LIMITS.inspectedScriptBytesMax)
      : ''
  }) ?? ''

/** `$(dirname $0)/a.sh` and `${DIR}/a.sh` both give `$/a.sh`. */
export const splitWords = (text: string): string[] =>
  text
    .replace(/\$\{HOME\}|\$\(HOME\)|\$HOME\b/g, '~')
    .replace(/(?<=~)["'](?=\/)/g, '')
    .replace(/([)}`]|\$\w+)["']?\//g, ' $$/')
    .split(/[\s;&|"'`(){}<>=@]+|:-|#!/, LIMITS.inspectedScriptBytesMax)
    .filter(Boolean)

/** The paths that a word may mean, since a script may change its folder, or put one before the word. */
export const listMeanings = (word: string, folders: readonly string[]): string[] =>
  folders.map((folder) => resolve(folder, word.replace(/^\$\//, '')))

export function listCommandWords(argv: readonly string[], cwd: string): CommandWords {
  const words = new Set(splitWords(argv.join(' ')))
  const folders = new Set([cwd])
  const scripts: string[] = []
  // A set's iterator also visits what is added meanwhile.
  for (const word of words) {
    const hasShellName = /\.(sh|mk)$/.test(word)
    const isScript = hasShellName || /^[.$]\//.test(word) || word === argv[0] || word === argv[1]
    const isMake = basename(word) === 'make'
    const names = isMake ? MAKEFILES : isScript ? [word] : []
    for (const file of names.flatMap((name) => listMeanings(name, [...folders]))) {
      const text = scripts.length < LIMITS.environmentScriptsMax ? readSmallText(file) : ''
      // A program of an environment has the path of its Python in its first line, and is installed anew.
      if (text === '' || (existsSync(join(dirname(file), 'python')) && basename(dirname(file)) === 'bin'))
        continue
      const firstLine = /^#!.*/.exec(text)?.[0] ?? ''
      const code = isMake || hasShellName || /sh\b/.test(firstLine) ? text.replace(/^\s*#.*/gm, '') : ''
      for (const one of splitWords(`${firstLine} ${code}`)) words.add(one)
      folders.add(dirname(file))
      scripts.push(code)
    }
  }
  return { words: [...words], folders: [...folders], scripts }
}

export const listSetupWords = (folder: RunRequest['folder']): readonly string[] =>
  folder?.setup ? listCommandWords([folder.setup.run], folder.path).words : []

/** Each call has the folder from which uv looks for its project. */
export const locateUvCalls = (argv: readonly string[], cwd: string) =>
  listUvCalls(argv, listCommandWords(argv, cwd).scripts).map((call) => ({
    ...call,
    start: resolve(cwd, ...call.folders),
  }))
