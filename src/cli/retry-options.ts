/** Reads the options of `submit`, and a new command, as changes to the task that is repeated. */

import type { Command } from 'commander'
import {
  CodedError,
  includesTask,
  invalidInput,
  quoteForShell,
  rangesOfTask,
  type TaskId,
  usesImageDefaults,
} from '../base/index.ts'
import type { RetryChanges, RunRequest } from '../node/control/index.ts'
import { type Dependencies, optionName } from '../node/task-options/index.ts'
import { applyArrayOptions } from './array-options.ts'
import type { Cli } from './command.ts'
import {
  buildRunRequest,
  completeRequest,
  parsedFlagKey,
  resolveDependencies,
  type TaskFlags,
} from './task-request.ts'
import { addTaskVariables } from './variable-options.ts'

export type RetryFlags = TaskFlags & {
  readonly gpus?: number
  readonly after?: Dependencies
  readonly environment?: string | false
}

export interface TypedChanges {
  readonly changes?: RetryChanges | undefined
  readonly secretValues?: RunRequest['secretValues']
}

/** @returns nothing if the task is repeated as it was. @throws CodedError */
export async function readRetryChanges(
  cli: Cli,
  command: Command,
  taskId: TaskId,
  flags: RetryFlags,
  argv: readonly string[],
): Promise<TypedChanges> {
  const typed = cli.taskOptions.filter((one) => command.getOptionValueSource(parsedFlagKey(one)) === 'cli')
  if (typed.length + argv.length === 0) return {}
  if (argv.length > 0 && !cli.words.includes('--'))
    throw invalidInput('command', quoteForShell(argv), 'one task, and a new command only after --')
  const hasOnlySecrets =
    typed.every(({ flag }) => /^--env\b/.test(flag)) &&
    Object.values(flags.env ?? {}).every((value) => value === null)
  const old = await cli.client.task(taskId)
  const isOwn =
    old.folder?.isCopy !== true &&
    (await cli.client.tasks()).some((one) => includesTask(rangesOfTask(one), taskId))
  // New values for the secrets of another machine's task change none of its options.
  if (argv.length === 0 && hasOnlySecrets && !isOwn) return {}
  const local = typed.find(
    ({ field, includesFiles }) => includesFiles || /^(folder|environment)\b/.test(field),
  )
  if (local && !isOwn)
    throw new CodedError('task.no_retry', {
      taskId,
      why: `--${optionName(local)} works only on ${old.typedOn ?? old.submitter}, where it was typed`,
    })

  const { atOnce = flags.array?.atOnce, maxFailures } = flags
  const hasList = [flags.array, flags.each, flags.grid, flags.everywhere, flags.maxArgs].some(Boolean)
  const all = {
    ...flags,
    // The other options are checked against those that the task has, and `--min-vram` alone would mean one GPU.
    ...(old.demand.resources?.gpus && flags.gpus === undefined && { gpus: old.demand.resources.gpus }),
    ...(old.demand.resources?.image !== undefined && { image: flags.image ?? old.demand.resources.image }),
    ...(usesImageDefaults(old.demand.resources) && { imageDefaults: true }),
    ...(old.folder &&
      isOwn && {
        files: true,
        projectFolder: {
          path: old.folder.path,
          setup: undefined,
          unmade: [],
          datasets: [],
          typedWith: flags.with,
        },
      }),
    ...((!isOwn || (argv.length === 0 && flags.environment === undefined)) && { environment: false }),
  }
  const single = await completeRequest(
    cli,
    all,
    await addTaskVariables(cli.io, all, buildRunRequest(cli, all, argv.length > 0 ? argv : old.argv)),
  )
  // The node checks the command, which may be the old one, against the list.
  const { array } = hasList
    ? await applyArrayOptions(cli, all, single, false)
    : { array: { atOnce, maxFailures } }
  const { secretValues, ...request } = single
  const changes = {
    ...request,
    argv: argv.length > 0 ? request.argv : undefined,
    array,
    after: await resolveDependencies(cli, flags.after),
    dropsEnvironment: flags.environment === false,
  }
  return { changes, secretValues }
}
