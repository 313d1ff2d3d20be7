/** Writes the manual pages from the tree of commands: `populi(1)`, and one page for each command with its subcommands. */

import type { Command, Option } from 'commander'
import {
  buildProgram,
  Cli,
  type CliDeps,
  type CliIo,
  COMMON_OPTIONS,
  commandWordsOf,
  flattenCommandTree,
  groupCommandsByHeading,
  metadataByCommand,
} from '../../src/cli/index.ts'
import { FEATURES } from '../../src/features/index.ts'

/** A tree that is only read, so it needs neither a terminal nor a node. */
export const commandTree = (): Command =>
  buildProgram(new Cli({} as CliIo, { version: '' } as CliDeps, FEATURES), () => undefined, true)

export const ownOptions = (command: Command): readonly Option[] =>
  command.options.filter(({ long, hidden }) => !hidden && !COMMON_OPTIONS.includes(long))

/** What `--help` prints after the options, such as examples. Commander hands it out only by printing it. */
export function epilogueOf(command: Command): string {
  let text = ''
  const writeOut = (part: string): void => {
    text += part
  }
  command
    .configureHelp({ formatHelp: () => '' })
    .configureOutput({ writeOut, getOutHelpWidth: () => 80, getOutHasColors: () => false })
    .outputHelp()
  return text.trim()
}

/** Roff would take a leading dot for a request, and turn hyphens and quotes into characters that a shell does not understand. */
const roff = (text: string): string =>
  text
    .replace(/[\\'`~^"-]/g, (mark) => ESCAPES[mark] ?? mark)
    .replace(
      /[^\n -~]/gu,
      (letter) => `\\[u${letter.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}]`,
    )
    .replace(/^\./gm, '\\&.')

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\e',
  "'": '\\(aq',
  '`': '\\(ga',
  '~': '\\(ti',
  '^': '\\(ha',
  '"': '\\(dq',
  '-': '\\-',
}

const prose = (text: string): string =>
  roff(text)
    .replace(/\\\(ga(.+?)\\\(ga/g, '\\fB$1\\fR')
    .replaceAll('\n\n', '\n.PP\n')

const item = (term: string, text: string): string => `.TP\n\\fB${roff(term)}\\fR\n${prose(text)}`
const verbatim = (text: string): string[] => (text === '' ? [] : ['.nf', roff(text), '.fi'])
const usageOf = (command: Command): string => roff(command.createHelp().commandUsage(command))
const section = (title: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [`.SH ${title}`, ...lines]

const parameters = (command: Command, options = ownOptions(command)): string[] => [
  ...command.registeredArguments.map((one) => item(one.name(), one.description)),
  ...options.map((one) => item(one.flags, command.createHelp().optionDescription(one))),
]

const programPage = (program: Command): string[] => [
  ...section(
    'COMMANDS',
    groupCommandsByHeading(program).flatMap(([title, members]) => [
      `.SS ${title}`,
      ...members.map((one) => item(`populi-${one.name()}(1)`, one.summary())),
    ]),
  ),
  ...section('OPTIONS', parameters(program, program.options)),
  ...section('NOTES', verbatim(epilogueOf(program))),
]

const commandPage = (command: Command): string[] => [
  ...section('OPTIONS', parameters(command)),
  ...section('EXAMPLES', verbatim(epilogueOf(command).replace(/^Example:\n/, ''))),
  ...section(
    'COMMANDS',
    flattenCommandTree(command)
      .slice(1)
      .flatMap((one) => [
        `.SS ${usageOf(one)}`,
        prose(one.description()),
        ...parameters(one),
        '.PP',
        ...verbatim(epilogueOf(one)),
      ]),
  ),
  ...section('SEE ALSO', ['\\fBpopuli\\fR(1) describes the common options and the exit codes.']),
]

/** The roff source of each page, by its file name. */
export async function manualPages(version: string, at: Date): Promise<ReadonlyMap<string, string>> {
  const program = commandTree()
  for (const command of flattenCommandTree(program)) await metadataByCommand.get(command)?.loadOptions?.()
  const commands = groupCommandsByHeading(program).flatMap(([, members]) => members)
  return new Map(
    [program, ...commands].map((command) => {
      const name = commandWordsOf(command).join('-')
      const lines = [
        `.TH ${name.toUpperCase()} 1 ${at.toISOString().slice(0, 10)} "populi ${version}" "Populi Mesh"`,
        // Hyphenation would break options and paths.
        '.nh',
        '.ad l',
        ...section('NAME', [`${name} \\- ${roff(command.summary() || command.description())}`]),
        ...section('SYNOPSIS', [usageOf(command)]),
        ...section('DESCRIPTION', [prose(command.description())]),
        ...(command === program ? programPage(program) : commandPage(command)),
      ]
      return [`${name}.1`, `${lines.join('\n')}\n`]
    }),
  )
}
