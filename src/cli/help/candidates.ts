/** Finds what can follow in a command line, from the tree of commands and from the running node. */

import { Argument, type Command, type Option } from 'commander'
import { CORE_CALLS } from '../../node/control/index.ts'
import type { Cli } from '../command.ts'
import { listProfiles, resolveDataDirOptions } from '../profiles.ts'
import { printable, truncateToWidth } from '../render/text.ts'
import { awaitBestEffort } from '../unless-slow.ts'
import {
  type CompletionCandidate,
  type CompletionSource,
  completeTaskIds,
  metadataByCommand,
  subcommandsOf,
} from './command-text.ts'

const DESCRIPTION_WIDTH = 65

const machines: CompletionSource = async (clientOf) =>
  (await clientOf(CORE_CALLS).nodes()).map((one) => [one.nodeId, one.status])

const profiles: CompletionSource = async (_, io) => listProfiles(io).map(({ profile }) => profile)

/** Finds the completions for an argument or option. Tries the command's `values`, the parser's choices, then the placeholder, such as `<node>`. */
function valuesOf(command: Command, taker: Argument | Option): CompletionSource {
  const key = taker instanceof Argument ? taker.name() : (taker.long ?? '')
  const declared = metadataByCommand.get(command)?.values?.[key]
  if (declared !== undefined) return declared
  if (key === '--profile') return profiles
  if (taker.parseArg !== undefined && 'choices' in taker.parseArg)
    return taker.parseArg.choices as CompletionSource
  const placeholder = taker instanceof Argument ? key : (/[<[](.*)[>\]]/.exec(taker.flags)?.[1] ?? '')
  if (/^(nodes?|machine)$/.test(placeholder)) return machines
  if (/^(id|task)$/.test(placeholder)) return completeTaskIds(() => true)
  if (/^(file|folder|path|command)$/.test(placeholder)) return 'files'
  return placeholder.includes('|') ? placeholder.split('|') : []
}

interface Place {
  command: Command
  operands: number
  takesOptions: boolean
  /** The preceding option, if the next word is its value. */
  open: Option | undefined
  /** The option values seen so far, keyed by commander's attribute names. */
  readonly given: Record<string, string>
}

async function placeAfter(program: Command, words: readonly string[]): Promise<Place> {
  const place: Place = { command: program, operands: 0, takesOptions: true, open: undefined, given: {} }
  for (const word of words) {
    const { command, open } = place
    const inner = place.operands === 0 ? command.commands.find((one) => one.name() === word) : undefined
    place.open = undefined
    if (open !== undefined && (open.required || !word.startsWith('-')))
      place.given[open.attributeName()] = word
    else if (word === '--') place.takesOptions = false
    else if (place.takesOptions && word.startsWith('-'))
      place.open = command.options.find(
        (one) => [one.long, one.short].includes(word) && (one.required || one.optional),
      )
    else if (inner !== undefined) {
      place.command = inner
      await metadataByCommand.get(inner)?.loadOptions?.()
    } else if (command !== program || word !== 'help') {
      // Options after the program name belong to that program, not to populi.
      if (command.registeredArguments[place.operands]?.name() === 'command') place.takesOptions = false
      place.operands += 1
    }
  }
  return place
}

function sourcesAt(
  { command, operands, takesOptions, open }: Place,
  typed: string,
): readonly CompletionSource[] {
  const help = command.createHelp()
  const isOption = takesOptions && typed.startsWith('-')
  if (open !== undefined && (open.required || !isOption)) return [valuesOf(command, open)]
  if (isOption) return [help.visibleOptions(command).map((one) => [one.long ?? '', one.description])]
  const last = command.registeredArguments.at(-1)
  const argument = command.registeredArguments[operands] ?? (last?.variadic ? last : undefined)
  const inner = operands === 0 ? subcommandsOf(command) : []
  return [
    inner.map((one) => [one.name(), one.summary()]),
    argument === undefined ? [] : valuesOf(command, argument),
  ]
}

const WORD = /(?:[^\s'"\\]|\\.|'[^']*'?|"(?:[^"\\]|\\.)*"?)+|(?<=\s)$/gs

/** Splits a command line into arguments, with `--option=value` as two. Expands quotes, `~` and variables, but executes nothing. */
function wordsIn(line: string, env: Cli['io']['env']): readonly string[] {
  const words = (line.replace(/^\s*(\w+=\S*\s+)*/, '').match(WORD) ?? []).slice(1)
  return words
    .flatMap((word) => /^(--[\w-]+)=(.*)/s.exec(word)?.slice(1) ?? [word])
    .map((word) =>
      word
        .replace(/^~(?=\/|$)/, '$HOME')
        .replace(
          /\\(.)|'([^']*)'?|\$\{?(\w+)\}?|"/gs,
          (_, escaped, quoted, name) => escaped ?? quoted ?? env[name] ?? '',
        ),
    )
}

/**
 * Builds the reply for the shell's completion script: the line `files`, or the line `words` followed by one `candidate<TAB>description`
 * per line.
 * @param line the command line up to the cursor.
 */
export async function listCompletions({ io, deps }: Cli, program: Command, line: string): Promise<string> {
  const words = wordsIn(line, io.env)
  const typed = words.at(-1) ?? ''
  const place = await placeAfter(program, words.slice(0, -1))
  const lines = ['words']
  for (const source of sourcesAt(place, typed)) {
    if (source === 'files') return 'files\n'
    const ask = async (): Promise<readonly CompletionCandidate[]> =>
      typeof source === 'function'
        ? source((calls) => deps.connect(resolveDataDirOptions(place.given, io).dataDir, calls), io)
        : source
    for (const candidate of (await awaitBestEffort(ask())) ?? []) {
      const [value, about] = typeof candidate === 'string' ? [candidate, ''] : candidate
      // Bash inserts a candidate without quotes, so candidates with shell metacharacters are dropped: they could run as code.
      if (value.startsWith(typed) && /^[\w@%+:,./-]+$/.test(value))
        lines.push(`${value}\t${truncateToWidth(printable(about), DESCRIPTION_WIDTH)}`)
    }
  }
  return `${lines.join('\n')}\n`
}
