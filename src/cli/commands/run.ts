import type { Command } from 'commander'
import { notice } from '../../base/index.ts'
import type { RunRequest } from '../../node/control/index.ts'
import { applyArrayOptions, refuseConflictingOptions } from '../array-options.ts'
import { addCommand, type Cli, VERBOSE_OPTION } from '../command.ts'
import { warnAboutUnreplacedPaths } from '../path-warnings.ts'
import { applyProjectOptions } from '../project/project-options.ts'
import { renderExplanation } from '../render/explanation.ts'
import { formatUploadList } from '../render/files.ts'
import { printable } from '../render/text.ts'
import { addTaskArguments, buildTypedRequest, SHORT_HELP_OPTIONS, type TaskFlags } from '../task-request.ts'
import { runWithRemoteTerminal } from '../terminal-session.ts'
import { RunSession } from './run-session.ts'

interface RunOptions extends TaskFlags {
  readonly quiet?: boolean
  readonly dryRun?: boolean
  readonly interactive?: boolean
  readonly tty?: boolean
}

export function addRunCommand(cli: Cli, program: Command): void {
  const command: Command = addCommand<RunOptions>(cli, program, 'run', {
    group: 'run',
    summary: 'run a command on a node of the mesh and stream its output',
    usualOptions: [...SHORT_HELP_OPTIONS, '--tty', '--dry-run'],
    description:
      'Prints the output of the command and returns its exit code: 128 + signal number if a signal ended it, 124 if it reached its time limit, 127 if the node has no such program, or 126 if the program cannot be started. Messages about the task are printed on standard error. Typed input is passed on, except in scripts and background jobs. So is standard input from a pipe or a file, and what the command does not read of the first 16 KiB is still there afterwards. Put `< /dev/null` behind the command to pass none. Ctrl-C sends SIGINT to the command and waits until it has ended; after 30 seconds it gets SIGTERM. A second Ctrl-C returns at once, and the command keeps that time. Closing the terminal cancels it with SIGTERM. To start a command that keeps running after you log out, use `populi submit`.',
    examples: [
      'populi run -- nvidia-smi',
      'tar c photos | populi run --no-project --on attic -- tar x',
      'populi run --everywhere -- df -h /',
      'populi run --gpus 1 --env STEPS=500 --timeout 2h -- python3 train.py --fast',
    ],
    run: async (typed, argv) => {
      const options = await applyProjectOptions(cli, command, 'run', typed)
      const request = await applyArrayOptions(cli, options, await buildTypedRequest(cli, options, argv))
      if (request.array !== undefined) {
        refuseConflictingOptions('an array', { '--tty': options.tty, '--interactive': options.interactive })
        if (options.each !== '-' && (await cli.io.hasUnreadInput()))
          await cli.notices.print(
            notice('task.input_unused', {
              reader: 'the members of an array get',
              advice: '`--each -` makes one for each line of it',
            }),
          )
      }
      if (options.quiet !== true) await warnAboutUnreplacedPaths(cli, request)
      if (options.dryRun === true) return dryRun(cli, request)
      if (options.tty === true) {
        cli.exitCode = await runWithRemoteTerminal(cli, request, options.quiet)
        return
      }
      // Groups and arrays get no standard input. An explicit `--interactive` is passed on so that the node refuses it.
      const hasInput = (request.machines ?? request.array) === undefined || options.interactive === true
      const input = hasInput ? await cli.io.passedInput(options.interactive === true) : undefined
      const session = new RunSession(cli, { quiet: options.quiet === true, input })
      cli.exitCode = await session.run(request)
      if (cli.exitCode === 127 && request.on === undefined) await hintIfMachine(cli, argv[0])
    },
  })
  addTaskArguments(cli, command, 'run')
    .option('-t, --tty', 'give the command a terminal, for editors, prompts and progress bars')
    .option('-i, --interactive', 'pass on what you type also in a script or a pipeline, line by line')
    .option(
      '-q, --quiet',
      'print messages about the task only if it cannot run or starts again on another node',
    )
    .option(...VERBOSE_OPTION)
    .option(
      '--dry-run',
      'do not run the command; explain where it would run now and why not on the other nodes',
    )
}

/** The exit code is 0 if the command would run now, 5 if it would wait, and 4 if it would fail. */
async function dryRun(cli: Cli, request: RunRequest): Promise<void> {
  const view = await cli.client.plan(request)
  await cli.answer(
    { ...view, ...(cli.inputs && { inputs: cli.inputs.rows }) },
    () =>
      renderExplanation(cli, view) +
      formatUploadList(view.folder, request, cli.inputs) +
      formatEnvironment(request),
  )
  if (cli.project !== undefined && !cli.json) await cli.tell(cli.project)
  if (view.surface === 'none') cli.exitCode = view.mayWait ? 5 : 4
}

function formatEnvironment({ environment = {}, folder }: RunRequest): string {
  const { prefix, tools, inside } = environment
  const installer =
    folder?.setup && !folder.setup.isAutomatic && (inside ?? tools) ? 'the setup' : tools?.join(' or ')
  const packages = prefix ? `those of ${printable(prefix)}` : installer && `those that ${installer} installs`
  return packages ? `\nPython packages: ${packages}\n` : ''
}

/** Users of ssh type `populi run desk ls`. The hint waits for the failure, because a program can have the name of a machine. */
async function hintIfMachine(cli: Cli, program: string | undefined): Promise<void> {
  if ((await cli.client.nodes().catch(() => [])).some(({ nodeId }) => nodeId === program))
    await cli.tell(`${program} is a machine; use \`populi run --on ${program} -- COMMAND\``)
}
