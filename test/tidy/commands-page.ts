/** Writes docs/reference/commands.md from the tree of commands. */
import type { Command, Option } from 'commander'
import { commandTree, epilogueOf, ownOptions } from '../../bootstrap/release/manual.ts'
import {
  commandWordsOf,
  flattenCommandTree,
  groupCommandsByHeading,
  metadataByCommand,
} from '../../src/cli/index.ts'
import { capitalizeFirst } from '../../src/cli/render/text.ts'
import { page, table } from './reference-pages.ts'

/** A command that shares fewer options with an earlier one lists them again, which is easier to read than a link. */
const SHARED_MIN = 4

const nameOf = (command: Command): string => commandWordsOf(command).join(' ')
const linkTo = (command: Command): string =>
  `[${commandWordsOf(command).slice(1).join(' ')}](#${commandWordsOf(command).join('-')})`
const rowOf = ({ flags, description }: Option): string[] => [`\`${flags}\``, description]

/** Inside backticks, Markdown would show the entity itself. */
const parameterTable = (rows: readonly string[][]): string =>
  table(['argument or option', 'meaning'], rows).replace(/`[^`\n]*`/g, (code) => code.replaceAll('&lt;', '<'))

function commandSection(command: Command, earlier: readonly Command[]): string {
  const options = ownOptions(command)
  const sharedWith = (other: Command): readonly Option[] =>
    options.filter((one) => other.options.some((each) => String(rowOf(each)) === String(rowOf(one))))
  const model = earlier.find((other) => sharedWith(other).length >= SHARED_MIN)
  const shared = model === undefined ? [] : sharedWith(model)
  const rows = [
    ...command.registeredArguments.map((one) => [`\`${one.name()}\``, one.description]),
    ...options.filter((one) => !shared.includes(one)).map(rowOf),
  ]
  const text = metadataByCommand.get(command)
  const examples = epilogueOf(command)
    .replace(/^Example:\n/, '')
    .replace(/^ {2}\$ /gm, '')
  return [
    `### ${nameOf(command)}`,
    `\`${command.name()} ${command.usage()}\`: ${command.summary()}.`,
    capitalizeFirst(text?.description ?? ''),
    rows.length === 0 ? '' : parameterTable(rows),
    model === undefined
      ? ''
      : `As in ${linkTo(model)}: ${shared.map(({ long }) => `\`${long}\``).join(', ')}.`,
    text?.loadOptions === undefined ? '' : 'Each [setting](configuration.md) is an option as well.',
    examples === '' ? '' : `\`\`\`sh\n${examples}\n\`\`\``,
  ]
    .filter((part) => part !== '')
    .join('\n\n')
}

export function commandsPage(): string {
  const program = commandTree()
  const groups = groupCommandsByHeading(program)
  const all = groups.flatMap(([, members]) => members.flatMap(flattenCommandTree))
  return page('Commands', [
    ...groups.map(([title, members]) => `- **${title}:** ${members.map(linkTo).join(', ')}`),
    '',
    '`--help` shows the usual options of a command, and `--help --all` shows all. The commands have these options in common:',
    '',
    parameterTable(program.options.filter((one) => !ownOptions(program).includes(one)).map(rowOf)),
    ...groups.flatMap(([title, members]) => [
      `\n## ${title}`,
      ...members
        .flatMap(flattenCommandTree)
        .map((one) => `\n${commandSection(one, all.slice(0, all.indexOf(one)))}`),
    ]),
  ])
}
