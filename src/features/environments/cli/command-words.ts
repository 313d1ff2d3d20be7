/** The words of a command, and of the scripts and Makefile that it runs. */

import { readFileSync, statSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { LIMITS, tryOrUndefined } from '../../../base/index.ts'

const MAKEFILES = ['GNUmakefile', 'makefile', 'Makefile']

/** @returns an empty text for anything but a small file. */
export const readSmallText = (path: string): string =>
  tryOrUndefined(() => {
    const stats = statSync(path, { throwIfNoEntry: false })
    return stats?.isFile() && stats.size <= LIMITS.inspectedScriptBytesMax ? readFileSync(path, 'utf8') : ''
  }) ?? ''

const splitWords = (text: string): string[] =>
  text.split(/[\s;&|"'`(){}<>=@]+|:-|#!/, LIMITS.inspectedScriptBytesMax).filter(Boolean)

export function listCommandWords(argv: readonly string[], cwd: string): readonly string[] {
  const words = new Set(splitWords(argv.join(' ')))
  let scripts = 0
  // A set's iterator also visits what is added meanwhile.
  for (const word of words) {
    const isScript = word.endsWith('.sh') || word.startsWith('./') || word === argv[0] || word === argv[1]
    const files = basename(word) === 'make' ? MAKEFILES : isScript ? [word] : []
    for (const file of scripts < LIMITS.environmentScriptsMax ? files : []) {
      const text = readSmallText(resolve(cwd, file))
      const firstLine = /^#!.*/.exec(text)?.[0] ?? ''
      const isShell = file !== word || word.endsWith('.sh') || /sh\b/.test(firstLine)
      const code = isShell ? text.replace(/^\s*#.*/gm, '') : ''
      for (const one of splitWords(`${firstLine} ${code}`)) words.add(one)
      if (text !== '') scripts += 1
    }
  }
  return [...words]
}
