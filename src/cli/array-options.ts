/** Turns a run request into a task array, according to `--array`, `--each` or `--everywhere`. */

import { CodedError, invalidInput, type Notice, notice } from '../base/index.ts'
import { hasPlaceholder } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import type { ArrayIndices } from '../node/task-options/index.ts'
import type { Cli } from './command.ts'
import { checkNodeSupportsOptions, isOlderNode } from './older-node.ts'
import { listGivenOptions } from './options.ts'
import { formatReasonWithCode } from './render/task.ts'

export interface ArrayOptions {
  readonly array?: ArrayIndices
  readonly each?: string
  readonly maxArgs?: number
  readonly everywhere?: boolean
  readonly atOnce?: number
  readonly maxFailures?: number
}

/** The default of `--at-once` in version 0.2. A node of that version requires `atOnce` in every array request. */
const OLDER_AT_ONCE = 4

/** @returns the request with its array, if the options ask for one. @throws CodedError */
export async function applyArrayOptions(
  cli: Cli,
  options: ArrayOptions,
  request: RunRequest,
): Promise<RunRequest> {
  const { array, each, maxArgs, everywhere, maxFailures, atOnce = array?.atOnce } = options
  const [kind, other] = listGivenOptions({ '--array': array, '--each': each, '--everywhere': everywhere })
  const [needsArray] = listGivenOptions({ '--at-once': atOnce, '--max-failures': maxFailures })
  if (kind === undefined && needsArray !== undefined)
    throw invalidInput(
      needsArray,
      `${atOnce ?? maxFailures}`,
      'the option --array, --each or --everywhere beside it',
    )
  if (maxArgs !== undefined && each === undefined)
    throw invalidInput('--max-args', `${maxArgs}`, 'the option --each beside it')
  if (kind === undefined) return request
  const limits = { atOnce, maxFailures }
  refuseConflictingOptions(kind, {
    ...(other && { [other]: true }),
    ...(everywhere && { '--on': request.on, '--fallback': request.fallback, '--machines': request.machines }),
  })
  await cli.notices.print(listUnreplacedWord(kind, request.argv))
  if (each !== undefined) {
    const { groupLines, preparePerLineCommand, readEachOptionLines } = await import('./each-lines.ts')
    const argv = preparePerLineCommand(request.argv, maxArgs)
    const lines = groupLines(await readEachOptionLines(cli.io, each), maxArgs)
    return { ...request, argv, array: { indices: [[1, lines.length]], ...limits, maxArgs, lines } }
  }
  if (array !== undefined) {
    const isOlder = atOnce === undefined && (await isOlderNode(cli, '0.3'))
    return {
      ...request,
      array: { indices: array.indices, ...limits, ...(isOlder && { atOnce: OLDER_AT_ONCE }) },
    }
  }
  await checkNodeSupportsOptions(cli, { '--everywhere': true }, '0.3')
  const machines = await lendingMachines(cli, request)
  return { ...request, array: { indices: [[1, machines.length]], ...limits, machines } }
}

/** Warns about GNU parallel placeholders that will not be replaced. Arguments with spaces are skipped, because braces are normal in inline scripts. */
function listUnreplacedWord(kind: string, argv: readonly string[]): Notice[] {
  const words = argv.filter((word) => !/\s/.test(word))
  const [column] = /(?<!\$)\{\d+[./]*\}/.exec(words.join(' ')) ?? []
  const split = `{} is the whole line, and \`sh -c 'set -- $1; PROGRAM "$1" "$2"'\` splits it at spaces`
  if (kind === '--each') return notice('task.placeholder', { word: column, advice: split })
  if (kind !== '--array' || argv.includes('-exec')) return []
  const advice = "with --array, `sh -c 'PROGRAM $POPULI_ARRAY_INDEX'` gets the number"
  return notice('task.placeholder', { word: words.find(hasPlaceholder) ?? column, advice })
}

/** @throws CodedError `task.options_clash` when any option in `others` was given. */
export function refuseConflictingOptions(option: string, others: Readonly<Record<string, unknown>>): void {
  const [other] = listGivenOptions(others)
  if (other !== undefined) throw new CodedError('task.options_clash', { option, other })
}

/** Placement reasons that mean a machine is merely busy. `--everywhere` still includes it, and the command runs once it is free. */
const BUSY =
  /^(cores_taken|memory_taken|worker_full|reserved_for_earlier|gpu_(leased|serving|memory_taken|foreign_use))$/

/** The machines that can run an `--everywhere` command. Prints why each other machine is left out. @throws CodedError `task.nowhere` */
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
  const leftOut = judged.flatMap(({ node, reason }) => {
    const remedy = reason === 'secrets_need_trust' ? `; \`populi guests trust ${node}\` includes it` : ''
    return reason === undefined ? [] : `${node} is left out: ${formatReasonWithCode(reason)}${remedy}`
  })
  for (const line of leftOut) await cli.tell(line)
  const machines = judged.flatMap(({ node, reason }) => (reason === undefined ? node : []))
  if (machines.length === 0) throw new CodedError('task.nowhere')
  return machines
}
