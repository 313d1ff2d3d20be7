/** The layout of `--help`: commands in groups and before the options, and rare commands and options only with `--all`. */
import type { Command, Help, Option } from 'commander'
import {
  COMMON_OPTIONS,
  commandWordsOf,
  HELP_GROUPS,
  metadataByCommand,
  subcommandsOf,
} from './command-text.ts'

const USUAL_GROUPS = 2

type Item = readonly [term: string, text: string]

/** The subcommands under their headings, in the order of the help. */
export function groupCommandsByHeading(command: Command): readonly (readonly [string, readonly Command[]])[] {
  const groups = Map.groupBy(subcommandsOf(command), (one) => one.helpGroup() || 'Commands')
  return [...Object.values(HELP_GROUPS), 'Commands'].flatMap((title) => {
    const members = groups.get(title)
    return members === undefined ? [] : [[title, members] as const]
  })
}

export function formatHelp(command: Command, help: Help, showsAll: boolean): string {
  const width = help.helpWidth ?? 80
  const list = (title: string, items: readonly Item[], terms = items.map(([term]) => term)): string => {
    const pad = Math.max(...terms.map(({ length }) => length))
    const lines = items.map(([term, text]) => help.formatItem(term, pad, text, help))
    return items.length === 0 ? '' : [`${title}:`, ...lines].join('\n')
  }
  const all = help.visibleOptions(command)
  const usual = showsAll ? undefined : metadataByCommand.get(command)?.usualOptions
  const isCommon = ({ long }: Option): boolean => COMMON_OPTIONS.includes(long)
  const own = all.filter((option) => !isCommon(option) && (usual?.includes(option.long ?? '') ?? true))
  const shown = [...own, ...all.filter(isCommon)]
  const more = all.length - shown.length
  const names = subcommandsOf(command).map((one) => one.name())
  const groups = groupCommandsByHeading(command).map(([title, members]) =>
    list(
      title,
      members.map((one) => [one.name(), one.summary()]),
      names,
    ),
  )
  if (command.parent === null && !showsAll) {
    const rest = '`populi --help --all` lists all commands; `populi help COMMAND` describes one.'
    return `${[`Usage: ${help.commandUsage(command)}`, ...groups.slice(0, USUAL_GROUPS), rest].join('\n\n')}\n`
  }
  const sections = [
    `Usage: ${help.commandUsage(command)}`,
    help.boxWrap(command.description(), width),
    list(
      'Arguments',
      help.visibleArguments(command).map((one) => [one.name(), help.argumentDescription(one)]),
    ),
    ...groups,
    list(
      'Options',
      shown.map((one) => [one.flags, help.optionDescription(one)]),
    ),
    more === 0 ? '' : `\`${commandWordsOf(command).join(' ')} --help --all\` shows ${more} more options.`,
  ]
  return `${sections.filter((section) => section !== '').join('\n\n')}\n`
}
