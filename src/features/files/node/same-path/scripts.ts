/** Reads the texts in a copy that its command leads to by name. */

import { lstatSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { LIMITS, PROJECT_TOOLS, tryOrUndefined } from '../../../../base/index.ts'
import { readEnds } from '../../../../os/index.ts'
import type { Command } from '../../../../task/index.ts'
import { isDataList, type Mentions, mayBeScript, readMentions } from '../../core/index.ts'
import { commandText, listWords, withoutComments } from './facts.ts'

export interface Script extends Pick<Mentions, 'paths' | 'inputs'> {
  readonly name: string
  readonly text: string
}

/** The scripts, configs and lists that the command names, and those that they name. It runs for every task, and the copy is on a local disk. */
export async function readScripts(command: Command, copy: string): Promise<Script[]> {
  const start = join(copy, command.files?.inside ?? '')
  const programs = command.argv.slice(0, /^((ba|z)?sh|python[\d.]*)$/.test(command.argv[0]) ? 2 : 1)
  const [found, tried] = [[] as Script[], new Set<string>()]
  // Files of an unknown kind have their own limit, so that data cannot crowd out scripts.
  const bytesLeft: Record<'known' | 'unknown', number> = {
    known: LIMITS.followedBytesMax,
    unknown: LIMITS.followedBytesMax,
  }
  const texts = [{ text: commandText(command), folder: start }]
  for (const { text, folder } of texts)
    for (const name of listNames(text)) {
      const isScript = PROJECT_TOOLS.scriptsAndConfigs.test(name) || programs.includes(name)
      const kind = isScript ? 'known' : 'unknown'
      for (const path of [join(start, name), join(folder, name)]) {
        if (!path.startsWith(`${copy}/`) || tried.has(path) || bytesLeft[kind] <= 0) continue
        if (tried.add(path).size > LIMITS.followedNamesMax) return found
        const code = readCode(path)
        if (code === undefined) continue
        bytesLeft[kind] -= Math.max(code.length, LIMITS.followedBytesMax / LIMITS.surveyedFilesMax)
        const { paths, inputs = [] } = readMentions(name, code)
        found.push({ name, text: code, paths, inputs })
        if (!isDataList(name)) texts.push({ text: code, folder: dirname(path) })
        await setImmediate()
      }
    }
  return found
}

/** A script may have any name, such as `job.pbs`, and may spell its own folder as `$HERE/`. */
const listNames = (text: string): string[] =>
  [...new Set(listWords(text))]
    .flatMap((word) => PROJECT_TOOLS.scriptsOfRunners.get(word) ?? word.replace(/^\$[^/]*\//, ''))
    .filter(mayBeScript)

/** Only a regular file is read, because a command may have left a named pipe or a link there. */
function readCode(path: string): string | undefined {
  const stats = tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }))
  if (stats?.isFile() !== true) return undefined
  const isData = isDataList(path) || stats.size > LIMITS.inspectedScriptBytesMax
  const bytesMax = isData ? LIMITS.surveyedListBytesMax : LIMITS.inspectedScriptBytesMax
  const text = tryOrUndefined(() => readEnds(path, stats.size, bytesMax).toString())
  if (text === undefined || text.includes('\0')) return undefined
  // The first line tells the language.
  return (/^#!.*/.exec(text)?.[0] ?? '') + withoutComments(text)
}
