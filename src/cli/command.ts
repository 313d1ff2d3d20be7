/** The common parts of all commands: `--json`, `--data-dir`, `--profile`, examples, and how an answer is printed. */

import type { Command } from 'commander'
import { type Notice, type TaskId, taskId } from '../base/index.ts'
import type { SettingsContributor } from '../base/values/index.ts'
import {
  type Calls,
  type Client,
  CORE_CALLS,
  type CoreClient,
  type ForecastView,
  type RetryChanges,
  type RunEvent,
  type RunRequest,
  type StatusView,
  type TaskUse,
  type TaskView,
  toJson,
} from '../node/control/index.ts'
import { allTaskOptions, type TaskOption, type TaskOptionsProvider } from '../node/task-options/index.ts'
import type { CliDeps } from './deps.ts'
import { type CommandMetadata, HELP_GROUPS, metadataByCommand } from './help/command-text.ts'
import type { CliIo } from './io.ts'
import { NoticePrinter } from './notice-printer.ts'
import { resolveDataDirectory } from './options.ts'
import { type DataDirOptions, formatProfileNotice, resolveDataDirOptions } from './profiles.ts'
import type { InputReport } from './render/files.ts'
import { createColourizer, type TextColourizer } from './render/paint.ts'
import { printable } from './render/text.ts'

const LINE_FEED = 0x0a

type Printed = Extract<RunEvent, { type: 'output' }>

/** The task that a word means, and what the user should read about that choice. */
export interface NamedTask {
  readonly taskId: TaskId
  readonly task?: TaskView
  readonly lines: readonly string[]
}

/** The state of one CLI invocation. */
export class Cli {
  readonly io: CliIo
  readonly deps: CliDeps
  readonly features: readonly CliFeature[]
  readonly taskOptions: readonly TaskOption[]
  /** `json`, `dataDir`, `profile` and `isDataDirGiven` are set from the options before the command runs. */
  json = false
  dataDir = ''
  profile: string | undefined
  /** Whether an option or a profile named the data directory. */
  isDataDirGiven = false
  /** The exit code of the process, unless an error is thrown. */
  exitCode = 0
  /** Whether the last output did not end with a line break, so that the cursor is in the middle of a line. */
  isLineOpen = false
  /** Describes the options taken from `populi.project.toml`. Shown with errors, because the user may have forgotten about that file. */
  project: string | undefined
  /** The plan of the inputs of the task that this command submits. */
  inputs: InputReport | undefined
  readonly notices = new NoticePrinter((text) => this.tell(text))
  /** The arguments as they were typed. */
  words: readonly string[] = []
  /** An `AbortSignal` for calls that stream until the program exits. It never aborts, because an OS signal ends the whole process. */
  readonly untilEnd = new AbortController().signal

  constructor(io: CliIo, deps: CliDeps, features: readonly CliFeature[]) {
    this.features = features
    this.taskOptions = allTaskOptions(features)
    this.io = io
    this.deps = deps
  }

  get client(): CoreClient {
    return this.clientOf(CORE_CALLS)
  }

  clientOf<Of extends Calls>(calls: Of): Client<Of> {
    return this.deps.connect(this.dataDir, calls)
  }

  /** Resolves the task id or name that the user entered, and says so if the task or a namesake was typed on another machine. */
  async task(typed: string, use: TaskUse): Promise<TaskId> {
    return this.announce(await this.findTask(typed, use))
  }

  /** As `task`, without a word. */
  async findTask(typed: string, use: TaskUse): Promise<NamedTask> {
    const find = this.features.find(({ findTask }) => findTask)?.findTask
    return (await find?.(this, typed, use)) ?? { taskId: taskId(typed), lines: [] }
  }

  /** Prints each line once. The limit on notices must not hide which task a command takes. */
  async announce({ taskId, lines }: NamedTask): Promise<TaskId> {
    const { seen } = this.notices
    for (const line of lines) if (!seen.has(line) && seen.add(line)) await this.tell(line)
    return taskId
  }

  /** The `--profile` or `--data-dir` arguments that a suggested command needs to reach this node. */
  get meshWords(): readonly string[] {
    if (this.profile !== undefined) return ['--profile', this.profile]
    return this.dataDir === resolveDataDirectory(undefined, this.io) ? [] : ['--data-dir', this.dataDir]
  }

  /** Whether to print lease numbers, peer ids and the like. A pipe always gets them, because scripts may read them. */
  showsInternals(wide: boolean | undefined): boolean {
    return wide === true || !this.io.stdout.isTerminal
  }

  /** The last lines of a failed task if `stream` is a terminal; otherwise empty. */
  async errorOutput(task: TaskView, stream: 'stdout' | 'stderr'): Promise<string> {
    if (this.json || !this.io[stream].isTerminal) return ''
    return (await this.features.find((one) => one.renderErrorOutput)?.renderErrorOutput?.(this, task)) ?? ''
  }

  /** Colours and width for tables on standard output. */
  get display(): { readonly paint: TextColourizer; readonly width: number | undefined } {
    return { paint: createColourizer(this.io, this.io.stdout), width: this.io.stdout.columns }
  }

  /** Prints a command's result: as JSON with `--json`, otherwise formatted by `render`. */
  async answer<Value>(value: Value, render: (value: Value) => string): Promise<void> {
    await this.io.stdout.write(this.json ? `${toJson(value)}\n` : render(value))
  }

  /** Writes a chunk of a task's output to this process's stdout or stderr. */
  async pass({ stream, chunk }: Printed): Promise<void> {
    if (this.io[stream].isTerminal && chunk.length > 0) this.isLineOpen = chunk.at(-1) !== LINE_FEED
    await this.io[stream].write(chunk)
  }

  /** Prints a notice for people on standard error. On a terminal it starts on a new line. */
  async say(text: string): Promise<void> {
    const start = this.isLineOpen && this.io.stderr.isTerminal ? '\n' : ''
    this.isLineOpen = false
    const isForPeople = this.io.stderr.isTerminal && !this.json
    const short = isForPeople
      ? this.features.find((one) => one.shortenTaskIds)?.shortenTaskIds?.(this, text)
      : undefined
    await this.io.stderr.write(`${start}${short === undefined ? text : await short}`)
  }

  /** Says one line, which may have the text of a user or of another machine. */
  tell(text: string): Promise<void> {
    return this.say(`populi: ${printable(text)}\n`)
  }
}

export const VERBOSE_OPTION = ['--verbose', 'print every step and every notice on standard error'] as const

export const addDataDirOptions = (command: Command): Command =>
  command
    .option('--data-dir <folder>', 'folder in which the node keeps its data')
    .option('--profile <name>', 'use this one of your meshes, from `populi profiles`')

/**
 * Adds a command to `program`. The caller adds its arguments and options to the result.
 * @param usage name and arguments, e.g. `task <id>`.
 */
export function addCommand<Options>(
  cli: Cli,
  program: Command,
  usage: string,
  {
    run,
    ...text
  }: CommandMetadata & { readonly run: (options: Options, args: readonly string[]) => Promise<void> },
): Command {
  const description = text.description === undefined ? text.summary : `${text.summary}\n\n${text.description}`
  const examples = text.examples.map((line) => `  $ ${line}\n`).join('')
  const command: Command = program
    .command(usage, { hidden: text.isHidden === true })
    .summary(text.summary)
    .description(description)
    .option('--json', 'print JSON instead of text')
    .addHelpText('after', `\nExample:\n${examples}`)
    .action(async () => {
      const options = command.optsWithGlobals<
        DataDirOptions & { json?: boolean; quiet?: boolean; verbose?: boolean }
      >()
      cli.notices.isVerbose = options.verbose === true
      cli.json = options.json === true
      if (text.hasOwnMesh !== true) {
        const typed = { ...options, ...command.opts<DataDirOptions>() }
        const mesh = resolveDataDirOptions(typed, cli.io)
        cli.dataDir = mesh.dataDir
        cli.profile = mesh.profile
        cli.isDataDirGiven = (typed.dataDir ?? mesh.profile) !== undefined
        const notice =
          cli.json || options.quiet ? undefined : formatProfileNotice(command.name(), mesh, cli.io)
        if (notice !== undefined) await cli.say(notice)
      }
      await run(options as Options, command.args)
      await cli.notices.end()
    })
  metadataByCommand.set(command, text)
  if (text.group !== undefined) command.helpGroup(HELP_GROUPS[text.group])
  const { loadOptions } = text
  if (loadOptions !== undefined)
    program.hook('preSubcommand', (_, called) => (called === command ? loadOptions() : undefined))
  return text.hasOwnMesh === true ? command : addDataDirOptions(command)
}

/** Adds a command that only has subcommands, such as `populi admin`. */
export const addParentCommand = (
  program: Command,
  name: string,
  group: keyof typeof HELP_GROUPS,
  summary: string,
): Command => program.command(name).summary(summary).description(summary).helpGroup(HELP_GROUPS[group])

/** The options that narrow a list of tasks. */
export interface TaskFilters {
  readonly state?: readonly TaskView['state'][]
  readonly since?: number
  readonly on?: string
  readonly from?: string
  readonly members?: string
  readonly before?: string
}

/** Functions that declare commands, by the name of the top-level command that each one adds or extends. */
export type CommandAdders = Readonly<Record<string, (cli: Cli, program: Command) => void>>

/** Reads the values of a task's secrets again from their sources. */
type SecretReader = (sources: RunRequest['secrets']) => Promise<Pick<RunRequest, 'secretValues'>>

export interface FileMaker {
  readonly taskId: TaskId
  readonly path: string
  readonly env: Readonly<Record<string, string>> | undefined
}

/** How a feature extends the CLI: its own commands, and hooks into the core commands. */
export interface CliFeature extends SettingsContributor, TaskOptionsProvider {
  readonly commands?: CommandAdders
  /** Adds to the options of a new task what its command needs from this machine. It may ask the user. */
  planInputs?(cli: Cli, flags: object, argv: readonly string[]): Promise<object>
  /** Adds to the request of a new task what only the user's shell knows. @param flags by the names that commander gives them. */
  completeRequest?(cli: Cli, flags: object, request: RunRequest): Promise<RunRequest>
  /** `populi submit`: what has happened to the new task that its user should know. */
  listSubmitNotices?(cli: Cli, task: TaskView, request: RunRequest): Promise<readonly Notice[]>
  /** `populi retry`: the same for the task that it has made. */
  listRetryNotices?(cli: Cli, task: TaskView): Promise<readonly Notice[]>
  /** `populi retry`: the exported variables that the task would get from this shell. @returns `undefined` if it keeps its own. */
  readRetryVariables?(
    cli: Cli,
    task: TaskId,
    changes: RetryChanges | undefined,
  ): Promise<{ values: RunRequest['exportedValues']; notices: readonly Notice[] } | undefined>
  /** `populi retry`: the logins of this machine, as variables. */
  readLogins?(io: CliIo): Promise<Readonly<Record<string, string>>>
  /** Why this machine has to stay on, although a keeper has the task. */
  findNeed?(cli: Cli, task: TaskView): Promise<string | undefined>
  /** Finds a task by name or id prefix. @returns `undefined` if the argument should be treated as a full task id. */
  findTask?(cli: Cli, typed: string, use: TaskUse): Promise<NamedTask | undefined>
  /** Shortens the task ids in the commands of a notice. @returns `undefined` at once if it has none, so that it is not delayed. */
  shortenTaskIds?(cli: Cli, text: string): Promise<string> | undefined
  /** `populi attach`: the running tasks of all machines, or `undefined` when they cannot be fetched. */
  tasksOfMesh?(cli: Cli): Promise<readonly TaskView[] | undefined>
  /** `--all`: the user's tasks that match, oldest first. */
  filterTasks?(
    cli: Cli,
    filters: TaskFilters,
    words: readonly string[],
    use: TaskUse,
  ): Promise<readonly TaskView[]>
  /** `populi attach`, `cp` and `forward`: wakes a machine that is asleep, and returns when it answers. */
  wake?(cli: Cli, node: string): Promise<void>
  /** `populi explain` with an argument that is not a task id. @returns whether the feature has handled it. */
  explain?(cli: Cli, name: string): Promise<boolean>
  /** `populi status`: what has happened to tasks in the last `sinceMs`, or else in the last day. Empty if nothing has. */
  renderRecap?(cli: Cli, status: StatusView, sinceMs: number | undefined): Promise<string>
  /** `populi task` and `populi wait`: the last lines of a task that has failed. Empty for other tasks. */
  renderErrorOutput?(cli: Cli, task: TaskView): Promise<string>
  /** `populi task --made`: the task that has made a file, the path that the file had then, and the task's variables. */
  findMaker?(cli: Cli, file: string): Promise<FileMaker>
  /** The downloaded results of a task of which its folder has another version. */
  listReplacedResults?(cli: Cli, task: TaskView): Promise<readonly string[] | undefined>
  /** `populi retry --same-code`. */
  repeatWithSameCode?(
    cli: Cli,
    task: TaskId,
    readSecrets: SecretReader,
    changes: RetryChanges | undefined,
  ): Promise<TaskView>
  /** The array and the retries of the sweep that an array belongs to, the oldest first. */
  listSweepParts?(cli: Cli, array: TaskView): Promise<readonly SweepPart[]>
  /** For `populi queue`: the runs of schedules that wait. `placeholderId` names one in the forecast. */
  waitingRuns?(cli: Cli): Promise<
    readonly (Pick<TaskView, 'argv' | 'priority'> & {
      readonly name: string
      readonly why: string | undefined
      readonly placeholderId: TaskId | undefined
    })[]
  >
  /** For `readForecast`. */
  forecast?(cli: Cli): Promise<ForecastView>
  /** `populi nodes`: the tasks that run in the mesh. */
  runningTasks?(cli: Cli): Promise<readonly { readonly node: string | undefined; readonly name: string }[]>
  /** For `populi down`: lists the work that stops when `node` is shut down. */
  stopsWith?(cli: Cli, node: string): Promise<readonly { readonly message: string }[]>
  /** For `populi up` and `populi lend on`: returns warnings about permissions that the node needs but lacks. */
  adviseOwner?(cli: Cli, lends: boolean): Promise<readonly string[]>
  /** `populi expel`: the work that stops when `nodes` are expelled, as fields of `--json` and as text. */
  endsWith?(cli: Cli, nodes: readonly string[]): Promise<{ readonly fields: object; readonly text: string }>
}

export async function findFeatureNeed(cli: Cli, task: TaskView): Promise<string | undefined> {
  if (task.submitter === undefined || task.endedUnixMs !== undefined) return undefined
  return (await Promise.all(cli.features.map((one) => one.findNeed?.(cli, task)))).find(Boolean)
}

/** An array of a sweep, or the retry of one member. */
export interface SweepPart {
  readonly task: TaskView
  /** The numbers of its members that have ended without success, or will never start. */
  readonly incomplete: readonly number[]
  /** Those of them whose run in this task counts. */
  readonly open: readonly number[]
  /** The runs in this task that count for their members. */
  readonly runs: readonly SweepRun[]
}

export interface SweepRun {
  readonly number: number
  /** The place of its member in the sweep. */
  readonly position: number
  readonly taskId: TaskId
  /** Absent if the run has not been made yet or has left the history, and in a sweep without retries. */
  readonly view: TaskView | undefined
  readonly state: TaskView['state']
}
