/** The description that a command declares. Help, completion, manual pages and hints are all derived from it. */

import type { Command } from 'commander'
import { traitsOfView } from '../../base/index.ts'
import { type Calls, type Client, CORE_CALLS, type TaskView } from '../../node/control/index.ts'
import type { CliIo } from '../io.ts'

/** The headings of `populi --help --all`, in its order. `populi --help` has the first two, which must fit on a screen of 24 lines. */
export const HELP_GROUPS = {
  mesh: 'Start and check your mesh',
  run: 'Run commands',
  tasks: 'More about tasks',
  access: 'Files, ports and models',
  automation: 'Schedules and notifications',
  inspect: 'Inspect the mesh',
  machines: 'Manage machines',
  data: 'Back up and repair',
  setup: 'Set up this machine',
} as const

export type CompletionCandidate = string | readonly [value: string, description: string]

/** Where an argument's tab completions come from: file names, a fixed list, or a function. A slow or failing function yields none. */
export type CompletionSource =
  | 'files'
  | readonly CompletionCandidate[]
  | ((
      clientOf: <Of extends Calls>(calls: Of) => Client<Of>,
      io: CliIo,
    ) => Promise<readonly CompletionCandidate[]>)

/** Completes the ids of matching tasks, newest first. */
export const completeTaskIds =
  (fits: (task: TaskView) => boolean): CompletionSource =>
  async (clientOf) =>
    (await clientOf(CORE_CALLS).tasks())
      .filter((task) => fits(task) && traitsOfView(task).listed !== 'on request')
      .map(
        ({ taskId, state, name, argv }): CompletionCandidate => [
          taskId,
          `${state}: ${name ?? argv.join(' ')}`,
        ],
      )
      .reverse()

export interface CommandMetadata {
  /** The heading in `populi --help`. Required for top-level commands. */
  readonly group?: keyof typeof HELP_GROUPS
  /** At most 65 characters, so that lists of commands fit into 80 columns. */
  readonly summary: string
  /** Details that `--help` prints after the summary. */
  readonly description?: string
  /** Command lines without the prompt. */
  readonly examples: readonly string[]
  /** The options that `--help` shows without `--all`. By default it shows all. */
  readonly usualOptions?: readonly string[]
  /** Tab completions, keyed by argument name or `--option`. Not needed for standard placeholders such as `<node>` (see candidates.ts). */
  readonly values?: Readonly<Record<string, CompletionSource>>
  /**
   * Command names from other programs, such as `kill`, for "did you mean" hints. Each function converts the user's arguments for this
   * command, or returns `undefined` if they do not fit.
   */
  readonly guessedAs?: Readonly<Record<string, (args: readonly string[]) => readonly string[] | undefined>>
  /** The command works, but help and completion leave it out. */
  readonly isHidden?: true
  /** Adds options lazily, only when this command is used, because loading them would slow down all other commands. */
  readonly loadOptions?: () => Promise<void>
  /** Set if the command chooses its own data directory, and so ignores `--data-dir`, `--profile` and their environment variables. */
  readonly hasOwnMesh?: boolean
}

export const metadataByCommand = new WeakMap<Command, CommandMetadata>()

/** The options of nearly every command. Help lists them last. */
export const COMMON_OPTIONS: readonly (string | undefined)[] = ['--json', '--data-dir', '--profile', '--help']

/** The full name of a command as words, such as `['populi', 'admin', 'retire']`. */
export const commandWordsOf = (command: Command): readonly string[] => [
  ...(command.parent === null ? [] : commandWordsOf(command.parent)),
  command.name(),
]

/** The visible subcommands, excluding commander's built-in `help`. */
export const subcommandsOf = (command: Command): readonly Command[] =>
  command
    .createHelp()
    .visibleCommands(command)
    .filter(({ parent }) => parent === command)

export const flattenCommandTree = (command: Command): readonly Command[] => [
  command,
  ...subcommandsOf(command).flatMap(flattenCommandTree),
]

/** The innermost command that `words` name, and the words after its name. */
export function resolveSubcommand(
  command: Command,
  words: readonly string[],
): readonly [Command, readonly string[]] {
  const inner = command.commands.find((one) => one.name() === words[0])
  return inner === undefined ? [command, words] : resolveSubcommand(inner, words.slice(1))
}
