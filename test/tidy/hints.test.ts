/** Every command that a message, a help text or the manual tells a person to type has to exist with its options. */

import type { Command } from 'commander'
import { expect, it } from 'vitest'
import { buildProgram } from '../../src/cli/cli.ts'
import { Cli } from '../../src/cli/command.ts'
import { FEATURES } from '../../src/features/index.ts'
import { allSettings } from '../../src/node/config/settings.ts'
import { repositoryFiles } from './repository.ts'

const program = buildProgram(new Cli({} as never, { version: '' } as never, FEATURES), () => undefined)
const FLAGS_OF_UP = Object.values(allSettings(FEATURES)).map(({ flag }) => `--${flag}`)
/** Stands for any word that the program fills in, or that the reader has to. */
const ANY = '§'

/** Sentences in template strings that begin with the name of the program, the legacy server's command, and forms of usage. */
const NO_COMMAND = /^(must be|needs Node|on § needs|scope mismatch|serve$|<command>)|\[flags\]/

/** Commands in backticks, and those at the end of a sentence such as `To end this, run: populi …`. */
function commandsIn(text: string): readonly string[] {
  const plain = text.replace(/\$\{(?:[^{}]|\{[^{}]*\})*\}|\{\w+\}|…/g, ANY).replaceAll('\\`', '`')
  return [...plain.matchAll(/`populi ([^`\n]+)`|(?:type|run|again|that): populi ([^`'"\n]+)/g)].map(
    ([, quoted, bare]) => quoted ?? bare ?? '',
  )
}

function flawOf(line: string): string | undefined {
  if (NO_COMMAND.test(line)) return undefined
  const words = line
    .replace(/'[^']*'|"[^"]*"/g, ANY)
    .replace(/ [|>&#].*/, '')
    .replace(/[[\]]/g, '')
    .trim()
    .split(/ +/)
  let command: Command = program
  let operands = 0
  for (let at = 0; at < words.length && words[at] !== '--'; at++) {
    const word = words[at] ?? ''
    const inner = operands === 0 ? command.commands.find((one) => one.name() === word) : undefined
    if (inner !== undefined) command = inner
    else if (word.includes(ANY) && (command.commands.length > 0 || word.startsWith('-'))) return undefined
    else if (/^--?[a-z]/i.test(word)) {
      const name = word.replace(/=.*/, '')
      const option = [command, program]
        .flatMap(({ options }) => options)
        .find(({ long, short }) => [long, short].includes(name))
      const isSetting = command.name() === 'up' && FLAGS_OF_UP.includes(name)
      const isHelp = name === '--help' || (name === '--all' && words.includes('--help'))
      if (option === undefined && !isSetting && !isHelp) return `it has no option ${name}`
      if ((option?.required || isSetting) && name === word) at++
    } else if (!word.includes(ANY)) {
      const { registeredArguments: known } = command
      if (known.at(-1)?.variadic) return undefined
      if (++operands > known.length && !(command === program && word === 'help'))
        return `"${word}" is no command or argument of it`
      if (word === 'help') return undefined
    }
  }
  return undefined
}

it.each([
  ['`populi schedule adopt {name} --yes`', undefined],
  ['`populi schedule adobt x`', '"adobt" is no command or argument of it'],
  ['To end this, run: populi reactions unmute --all', 'it has no option --all'],
  ['`populi lend on attic`', '"attic" is no command or argument of it'],
])('%s: %s', (text, flaw) => expect(commandsIn(text).map(flawOf)).toEqual([flaw]))

it('every command in the sources, the installers and the manual parses', () => {
  const files = repositoryFiles().filter(({ path }) =>
    /^(src\/|bootstrap\/release\/|README|docs\/(?!decisions))/.test(path),
  )
  const found = files.flatMap(({ path, text }) =>
    commandsIn(text).map((line) => ({ path, line, flaw: flawOf(line) })),
  )
  expect(found.length).toBeGreaterThan(1000)
  expect(
    found.flatMap(({ path, line, flaw }) => (flaw === undefined ? [] : `${path}: populi ${line}: ${flaw}`)),
  ).toEqual([])
})
