/** The common options of `run` and `submit`. */

import type { Command } from 'commander'
import { CodedError, LIMITS, unixMs } from '../base/index.ts'
import { pathNameIn, textKind } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import { addDemandOptions, type DemandOptions, demandOf } from './demand-options.ts'
import { addFolderOptions, type FolderOptions, folderOf } from './folder-options.ts'
import { absolutePath, type CliIo } from './io.ts'
import { choiceOption, deadlineOption, durationOption, numberOption, optionOf } from './options.ts'
import type { VariableOptions } from './variable-options.ts'
import { addVariableOptions, plainVariables } from './variable-options.ts'

export interface WorkOptions extends DemandOptions, FolderOptions, VariableOptions {
  readonly name?: string
  readonly on?: string
  readonly machines?: number
  readonly ray?: boolean
  readonly cwd?: string
  readonly timeout?: number
  /** As typed, because its meaning depends on the current time. */
  readonly deadline?: string
  readonly fallback?: 'local' | 'none' | 'wait'
}

/** A deadline cannot be further away than the longest timeout of a command. */
const DEADLINE_MS_MAX = LIMITS.commandTimeoutMsMax

export function addWorkOptions(command: Command): Command {
  command
    .argument('<command...>', 'program and its arguments; put -- before them')
    .option(
      '--on <node>',
      'run the command on this node (default: the best other node, or this one if no other can run it)',
    )
    .option(
      '--machines <n>',
      'run the command on this many machines of one local network at once, as `torchrun` needs it; `--on attic,desk` names them (a pilot: needs `placement.groups`)',
      numberOption('--machines', LIMITS.groupMachinesMax, 1),
    )
    .option('--ray', 'with `--machines`: start Ray on all of them, and run the command once, on the head')
    .option(
      '--name <text>',
      'what lists call the task, also on your other machines (default: the name of its program)',
      nameOption,
    )
  addVariableOptions(command)
    .option(
      '--cwd <folder>',
      'working directory on the node that runs the command (default: the home folder there)',
    )
    .option(
      '--timeout <duration>',
      'end the command after this time',
      durationOption('--timeout', LIMITS.commandTimeoutMsMax),
    )
    .option(
      '--deadline <when>',
      'latest end of the command, as a time such as 17:30 or a duration such as 8h; a running command is ended then, and a waiting one is not started any more',
    )
    .option(
      '--fallback <policy>',
      'if the node of the command is lost: `wait` waits for it, `local` runs the command on this node, `none` lets it fail; `local` and `none` need a majority of the voters (default: wait with --on; otherwise the command moves only where that is safe)',
      choiceOption('--fallback', ['wait', 'local', 'none']),
    )
    .option('--no-project', 'ignore the `populi.project.toml` of this folder or of one above it')
    .passThroughOptions()
  return addDemandOptions(addFolderOptions(command))
}

const nameOption = optionOf(
  '--name',
  textKind(`1 to ${LIMITS.taskNameCharsMax} characters`, LIMITS.taskNameCharsMax),
)

/** @throws CodedError `input.invalid` */
export function requestOf(io: CliIo, options: WorkOptions, argv: readonly string[]): RunRequest {
  if (argv[0] === '')
    throw new CodedError('input.invalid', {
      field: 'command',
      got: '',
      accepts: 'a program and its arguments, such as `populi run -- ls -l`',
    })
  const { deadline, on = '' } = options
  const { machines = Math.max(1, on.split(',').filter((name) => name.trim() !== '').length) } = options
  return {
    argv,
    cwd:
      options.cwd === undefined || startsInNamedPath(options) ? options.cwd : absolutePath(io, options.cwd),
    env: plainVariables(options),
    ...(options.name === undefined ? {} : { name: options.name }),
    on: options.on,
    ...(machines === 1 ? {} : { machines }),
    ...(options.ray === true && { ray: true }),
    demand: demandOf(options),
    timeoutMs: options.timeout,
    fallback: options.fallback,
    deadlineUnixMs:
      deadline === undefined
        ? undefined
        : unixMs(deadlineOption('--deadline', DEADLINE_MS_MAX, io)(deadline)),
    traceparent: traceparentOf(io),
    ...folderOf(io, options),
  }
}

export const startsInNamedPath = ({ cwd = '', path = [] }: Pick<WorkOptions, 'cwd' | 'path'>): boolean =>
  cwd.startsWith('@') && path.includes(pathNameIn(cwd) ?? '')

/** The trace context of the caller. The node ignores a malformed one (W3C Trace Context §3.2). */
function traceparentOf({ env }: CliIo): string | undefined {
  const given = env['TRACEPARENT']
  return given === undefined || given.length > LIMITS.traceparentCharsMax ? undefined : given
}

/** The options that the short help of `run` and `submit` shows. */
export const USUAL_OPTIONS = [
  '--on',
  '--gpus',
  '--min-vram',
  '--files',
  '--with',
  '--image',
  '--env',
  '--env-file',
  '--name',
  '--timeout',
]
