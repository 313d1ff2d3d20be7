/** The program `populi`, from its arguments to an exit code. It uses the process only through `CliIo`, so that tests can run it. */

import { Command, CommanderError } from 'commander'
import { checkArgumentsAreUtf8 } from './argument-bytes.ts'
import { addDataDirOptions, Cli, type CliFeature, type CommandAdders } from './command.ts'
import { addAdminCommand } from './commands/admin.ts'
import { addAttachCommand } from './commands/attach.ts'
import { addAuditCommand } from './commands/audit.ts'
import { addCancelCommand } from './commands/cancel.ts'
import { addCompletionCommand } from './commands/completion.ts'
import { addDownCommand } from './commands/down.ts'
import { addDrainCommand } from './commands/drain.ts'
import { addEventsCommand } from './commands/events.ts'
import { addExecCommand } from './commands/exec.ts'
import { addExpelCommand } from './commands/expel.ts'
import { addExplainCommand } from './commands/explain.ts'
import { addGpusCommand } from './commands/gpus.ts'
import { addInitCommand } from './commands/init.ts'
import { addInviteCommand } from './commands/invite.ts'
import { addJoinCommand } from './commands/join.ts'
import { addLeasesCommand } from './commands/leases.ts'
import { addLendCommand } from './commands/lend.ts'
import { addLogsCommand } from './commands/logs.ts'
import { addNodesCommand } from './commands/nodes.ts'
import { addProfilesCommand } from './commands/profiles.ts'
import { addRetryCommand } from './commands/retry.ts'
import { addRevokeCommand } from './commands/revoke.ts'
import { addRunCommand } from './commands/run.ts'
import { addServiceCommand } from './commands/service.ts'
import { addShellCommand } from './commands/shell.ts'
import { addStatusCommand } from './commands/status.ts'
import { addStoreCommand } from './commands/store.ts'
import { addRequestCommand, addSubmitCommand } from './commands/submit.ts'
import { addSwitchCommand } from './commands/switch.ts'
import { addTaskCommand } from './commands/task.ts'
import { addUpCommand } from './commands/up.ts'
import { addVersionCommand } from './commands/version.ts'
import { addWaitCommand } from './commands/wait.ts'
import type { CliDeps } from './deps.ts'
import { findCalledCommandName, reportError, reportUsageError } from './errors.ts'
import { metadataByCommand, resolveSubcommand } from './help/command-text.ts'
import { formatHelp } from './help/layout.ts'
import type { CliIo } from './io.ts'

const EPILOGUE = `
The data directory is the first of these that is set: --data-dir or --profile,
$POPULI_DATA_DIR or $POPULI_PROFILE, $XDG_DATA_HOME/populi,
~/.local/share/populi.

Exit codes: 0 success, 1 failure, 2 wrong use, 3 not found, 4 refused,
5 not available now (try again), 6 damaged data. \`populi run\` and \`populi wait\`
return the exit code of the command, 128 + signal number if a signal ended it,
or 124 if it reached its time limit.

\`populi <command> --help\` describes a command.

To start a mesh, or to join one:
  $ populi up
`

/**
 * Runs one command.
 * @param argv arguments without program and script.
 * @returns the exit code, after everything was written. Never rejects.
 */
export async function main(
  argv: readonly string[],
  io: CliIo,
  deps: CliDeps,
  features: readonly CliFeature[],
): Promise<number> {
  const cli = new Cli(io, deps, features)
  cli.words = argv
  const written: Promise<void>[] = []
  const program = buildProgram(
    cli,
    (sink, text) => written.push(io[sink].write(text)),
    argv.includes('--all'),
    typedCommandName(argv),
  )
  try {
    checkArgumentsAreUtf8(argv, io.commandLine)
    await program.parseAsync(withHelpOption(program, argv), { from: 'user' })
    await Promise.all(written)
    return cli.exitCode
  } catch (thrown) {
    if (!(thrown instanceof CommanderError))
      return reportError(thrown, cli, findCalledCommandName(program, argv))
    return Promise.all(written)
      .then(() => reportUsageError(thrown, cli, program, argv))
      .catch((failed: unknown) => reportError(failed, cli, findCalledCommandName(program, argv)))
  }
}

/**
 * `populi help schedule add` is `populi schedule add --help`, because commander's `help` command ignores nested subcommands. For an unknown
 * command the option is dropped, so that commander reports the mistake instead of printing the general help.
 */
function withHelpOption(program: Command, argv: readonly string[]): readonly string[] {
  const isValue = (at: number): boolean => argv[at - 1] === '--data-dir' || argv[at - 1] === '--profile'
  const isName = (word: string, at: number): boolean => !word.startsWith('-') && !isValue(at)
  const isHelp = argv.find(isName) === 'help'
  const called = isHelp ? argv.toSpliced(argv.findIndex(isName), 1).filter((word) => word !== '--all') : argv
  const [command, [unknown]] = resolveSubcommand(program, argv.filter(isName).slice(isHelp ? 1 : 0))
  if (
    unknown !== undefined &&
    unknown !== 'help' &&
    command.commands.length > 0 &&
    !metadataByCommand.has(command)
  )
    return called.filter((word) => word !== '--help' && word !== '-h')
  return isHelp ? [...called, '--help'] : called
}

/** @param typed the command that will run. If it exists, the others are left out, because declaring them takes longer than most commands. */
export function buildProgram(
  cli: Cli,
  write: (sink: 'stdout' | 'stderr', text: string) => void,
  helpShowsAll = false,
  typed?: string,
): Command {
  const program = addDataDirOptions(new Command('populi'))
    .description("A person's own machines as one GPU mesh with no hub.")
    .version(cli.deps.version)
    .option('--json', 'print JSON instead of text')
    .helpCommand(false)
    .configureHelp({ formatHelp: (command, help) => formatHelp(command, help, helpShowsAll) })
    .enablePositionalOptions()
    .addHelpText('after', helpShowsAll ? EPILOGUE : '')
    .showSuggestionAfterError(false)
    .exitOverride()
    .configureOutput({
      writeOut: (text) => write('stdout', text),
      writeErr: (text) => write('stderr', text),
      getOutHelpWidth: () => cli.io.stdout.columns ?? 100,
      getErrHelpWidth: () => cli.io.stderr.columns ?? 100,
      // Silence commander's own error output. `reportUsageError` prints usage errors in populi's format instead.
      outputError: () => undefined,
    })
  const all = [COMMANDS, ...cli.features.map(({ commands = {} }) => commands)].flatMap((one) =>
    Object.entries(one),
  )
  // Usage errors of `run` suggest the options of `submit`.
  const needed = all.filter(([name]) => name === typed || (typed === 'run' && name === 'submit'))
  for (const [, add] of needed.length > 0 ? needed : all) add(cli, program)
  return program
}

/** The first word after the options that every command has. */
export function typedCommandName(argv: readonly string[]): string | undefined {
  for (let at = 0; at < argv.length; at += 1) {
    const word = argv[at] ?? ''
    if (word === '--data-dir' || word === '--profile') at += 1
    else if (!/^--(json$|data-dir=|profile=)/.test(word)) return word
  }
  return undefined
}

/** Within each group, `--help` lists the commands in this order, and then those of the features. */
const COMMANDS: CommandAdders = {
  init: addInitCommand,
  up: addUpCommand,
  down: addDownCommand,
  invite: addInviteCommand,
  join: addJoinCommand,
  lend: addLendCommand,
  run: addRunCommand,
  shell: addShellCommand,
  attach: addAttachCommand,
  exec: addExecCommand,
  submit: addSubmitCommand,
  status: addStatusCommand,
  nodes: addNodesCommand,
  gpus: addGpusCommand,
  leases: addLeasesCommand,
  revoke: addRevokeCommand,
  task: addTaskCommand,
  explain: addExplainCommand,
  logs: addLogsCommand,
  wait: addWaitCommand,
  cancel: addCancelCommand,
  retry: addRetryCommand,
  drain: addDrainCommand,
  admin: addAdminCommand,
  switch: addSwitchCommand,
  expel: addExpelCommand,
  events: addEventsCommand,
  audit: addAuditCommand,
  profiles: addProfilesCommand,
  service: addServiceCommand,
  store: addStoreCommand,
  completion: addCompletionCommand,
  request: addRequestCommand,
  version: addVersionCommand,
}
