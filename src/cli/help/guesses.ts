/** Leads from a command that people guess, such as `kill 42`, to the one that exists. */
import type { Command } from 'commander'
import { commandLine } from '../../base/index.ts'
import type { MeshOptions } from '../profiles.ts'
import { commandTexts, withSubcommands, wordsOf } from './command-text.ts'

/** The command lines that may be meant by the unknown command which `program` has just refused. */
export function guessedLines(program: Command): readonly string[] {
  const [typed = '', ...args] = program.args
  if (program.commands.some((one) => one.name() === typed)) return []
  const { dataDir, profile } = program.opts<MeshOptions>()
  const mesh = [...(dataDir ? ['--data-dir', dataDir] : []), ...(profile ? ['--profile', profile] : [])]
  return withSubcommands(program).flatMap((command) => {
    const guesses = Object.entries(commandTexts.get(command)?.guessedAs ?? {})
    // A subcommand may have been typed without its parent, as in `quarantine attic`.
    const meant = command.name() === typed ? args : guesses.find(([name]) => name === typed)?.[1](args)
    return meant === undefined ? [] : [commandLine([...wordsOf(command), ...mesh, ...meant])]
  })
}
