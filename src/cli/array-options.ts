/** The options of `run` and `submit` that make an array. */

import type { Command } from 'commander'
import { CodedError, LIMITS } from '../base/index.ts'
import { type Ranges, rangesKind, valueFrom } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { Cli } from './command.ts'
import { isOlderNode, refuseOlderNode } from './older-node.ts'
import { numberOption } from './options.ts'
import { printable } from './render/index.ts'
import { reasonText } from './render/task.ts'

export interface ArrayOptions {
  readonly array?: { readonly indices: Ranges; readonly atOnce: number | undefined }
  readonly each?: string
  readonly everywhere?: boolean
  readonly atOnce?: number
}

/** The default of version 0.2, whose node needs the number in each request. */
const OLDER_AT_ONCE = 4

export const addArrayOptions = (command: Command): Command =>
  command
    .option(
      '--array <numbers>',
      'run the command once for each number, such as 1-100, 3,7-9 or 0-90:10, with %N for --at-once N; it finds its number in $POPULI_ARRAY_INDEX',
      arrayOption,
    )
    .option(
      '--each <file>',
      'run the command once for each line of this file, or with - of standard input; the line replaces {} in the command, or becomes its last argument',
      eachOption,
    )
    .option('--everywhere', 'run the command once on each machine that is on and lends itself')
    .option(
      '--at-once <n>',
      'members of the array that may be unfinished at the same time (default: one for each free core, and at least 4 on a small mesh)',
      atOnceOption,
    )

function eachOption(file: string, before: string | undefined): string {
  if (before === undefined) return file
  throw new CodedError('input.invalid', {
    field: '--each',
    got: file,
    accepts: 'one list; `cat A B | populi submit --each -` joins two',
  })
}

const atOnceOption = numberOption('--at-once', LIMITS.arrayAtOnceMax, 1)

function arrayOption(text: string): ArrayOptions['array'] {
  const [, numbers = text, atOnce] = /^(.*)%\s*(\d+)\s*$/.exec(text) ?? []
  const indices = valueFrom(rangesKind(LIMITS.arrayMembersMax), '--array', numbers)
  return { indices, atOnce: atOnce === undefined ? undefined : atOnceOption(atOnce) }
}

/** @returns the request with its array, if the options ask for one. @throws CodedError */
export async function withArray(cli: Cli, options: ArrayOptions, request: RunRequest): Promise<RunRequest> {
  const { array, each, everywhere, atOnce = array?.atOnce } = options
  const [kind, other] = given({ '--array': array, '--each': each, '--everywhere': everywhere })
  if (kind === undefined && atOnce !== undefined)
    throw new CodedError('input.invalid', {
      field: '--at-once',
      got: atOnce,
      accepts: 'the option --array, --each or --everywhere beside it',
    })
  if (kind === undefined) return request
  refuseBeside(kind, {
    ...(other && { [other]: true }),
    ...(everywhere && { '--on': request.on, '--fallback': request.fallback, '--machines': request.machines }),
  })
  if (each !== undefined) {
    const { commandForLines, readLines } = await import('./each-lines.ts')
    const argv = commandForLines(request.argv)
    const lines = await readLines(cli.io, each)
    return { ...request, argv, array: { indices: [[1, lines.length]], atOnce, lines } }
  }
  if (array !== undefined) {
    const isOlder = atOnce === undefined && (await isOlderNode(cli, '0.3'))
    return { ...request, array: { indices: array.indices, atOnce: isOlder ? OLDER_AT_ONCE : atOnce } }
  }
  await refuseOlderNode(cli, { '--everywhere': true }, '0.3')
  const machines = await lendingMachines(cli, request)
  return { ...request, array: { indices: [[1, machines.length]], atOnce, machines } }
}

const given = (options: Readonly<Record<string, unknown>>): readonly string[] =>
  Object.keys(options).filter((name) => options[name] !== undefined)

/** @throws CodedError `input.invalid` when one of the others was given. */
export function refuseBeside(option: string, others: Readonly<Record<string, unknown>>): void {
  const [other] = given(others)
  if (other !== undefined) throw new CodedError('task.options_clash', { option, other })
}

/** A machine that is only busy runs the command in its turn. */
const BUSY =
  /^(cores_taken|memory_taken|worker_full|reserved_for_earlier|gpu_(leased|serving|memory_taken|foreign_use))$/

/** Names the machines that are left out. @throws CodedError `task.nowhere` */
async function lendingMachines(
  cli: Cli,
  request: RunRequest,
): Promise<NonNullable<RunRequest['array']>['machines'] & {}> {
  const [{ nodes }, views] = await Promise.all([
    cli.client.plan({ ...request, folder: undefined }),
    cli.client.nodes(),
  ])
  const unlent = views.find(
    ({ self, remoteExecute, runsNoCommands }) => self && !remoteExecute && !runsNoCommands,
  )?.nodeId
  const judged = nodes
    .filter(({ reasons }) => !reasons.includes('retired'))
    .map(({ node, eligible, reasons }) => ({
      node,
      reason:
        node === unlent
          ? 'worker_refuses_remote'
          : eligible
            ? undefined
            : reasons.find((one) => !BUSY.test(one)),
    }))
  const leftOut = judged.flatMap(({ node, reason }) =>
    reason === undefined ? [] : `${node} is left out: ${reasonText(reason)}`,
  )
  for (const line of leftOut) await cli.say(`populi: ${printable(line)}\n`)
  const machines = judged.flatMap(({ node, reason }) => (reason === undefined ? node : []))
  if (machines.length === 0) throw new CodedError('task.nowhere')
  return machines
}
