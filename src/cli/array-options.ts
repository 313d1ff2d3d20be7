/** Turns a run request into a task array, according to `--array`, `--each`, `--grid` or `--everywhere`. */

import { CodedError, checkLimit, invalidInput, LIMITS, type Notice, notice } from '../base/index.ts'
import { hasPlaceholder, listGridNames } from '../base/values/index.ts'
import type { RunRequest } from '../node/control/index.ts'
import {
  type ArrayIndices,
  buildPerLineCommand,
  checkGrid,
  type GridAxis,
} from '../node/task-options/index.ts'
import type { Cli } from './command.ts'
import { listMisreadAxis } from './grid-forms.ts'
import { listGivenOptions } from './options.ts'
import { formatReasonWithCode } from './render/task.ts'

export interface ArrayOptions {
  readonly array?: ArrayIndices
  readonly each?: string
  readonly grid?: readonly GridAxis[]
  readonly maxArgs?: number
  readonly everywhere?: boolean
  readonly atOnce?: number
  readonly maxFailures?: number
}

/** A pipe can be read only once, and the plan of inputs needs its lines before the array does. */
const pipedLines = new WeakMap<Cli['io'], Promise<readonly string[]>>()

export async function readEachLines(io: Cli['io'], typed: string): Promise<readonly string[]> {
  const { readEachOptionLines } = await import('./each-lines.ts')
  const read = (): Promise<readonly string[]> => readEachOptionLines(io, typed)
  return await (typed === '-' ? pipedLines.getOrInsertComputed(io, read) : read())
}

/** @returns the request with its array, if the options ask for one. @param hasCommand false if the command is not final. @throws CodedError */
export async function applyArrayOptions(
  cli: Cli,
  options: ArrayOptions,
  request: RunRequest,
  hasCommand = true,
): Promise<RunRequest> {
  const { array, each, grid, maxArgs, everywhere, maxFailures, atOnce = array?.atOnce } = options
  const [kind, other] = listGivenOptions({
    '--array': array,
    '--each': each,
    '--grid': grid,
    '--everywhere': everywhere,
  })
  const [needsArray] = listGivenOptions({ '--at-once': atOnce, '--max-failures': maxFailures })
  if (kind === undefined && needsArray !== undefined)
    throw invalidInput(
      needsArray,
      `${atOnce ?? maxFailures}`,
      'the option --array, --each, --grid or --everywhere beside it',
    )
  if (maxArgs !== undefined && each === undefined)
    throw invalidInput('--max-args', `${maxArgs}`, 'the option --each beside it')
  if (kind === undefined) return request
  const limits = { atOnce, maxFailures }
  refuseConflictingOptions(kind, {
    ...(other && { [other]: true }),
    ...(everywhere && { '--on': request.on, '--fallback': request.fallback, '--machines': request.machines }),
  })
  if (grid !== undefined) {
    const whole = { ...request, array: { ...buildGrid(grid), ...limits } }
    await cli.notices.print(grid.flatMap(listMisreadAxis))
    if (!hasCommand) return whole
    checkGrid(whole)
    await cli.notices.print(listUnknownName(request.argv, grid))
    return whole
  }
  await cli.notices.print(listUnreplacedWord(kind, request.argv))
  if (each !== undefined) {
    const { groupLines } = await import('./each-lines.ts')
    const argv = buildPerLineCommand(request.argv, maxArgs)
    const lines = groupLines(await readEachLines(cli.io, each), maxArgs)
    return { ...request, argv, array: { indices: [[1, lines.length]], ...limits, maxArgs, lines } }
  }
  if (array !== undefined) return { ...request, array: { indices: array.indices, ...limits } }
  const machines = await lendingMachines(cli, request)
  return { ...request, array: { indices: [[1, machines.length]], ...limits, machines } }
}

/** The last name changes fastest. @throws CodedError `limit.exceeded` */
function buildGrid(grid: readonly GridAxis[]): NonNullable<RunRequest['array']> {
  const size = grid.reduce((product, { values }) => product * values.length, 1)
  checkLimit('the number of combinations of --grid', size, LIMITS.gridMembersMax)
  const rows = grid.reduce<string[][]>(
    (before, { values }) => before.flatMap((row) => values.map((value) => [...row, value])),
    [[]],
  )
  return {
    indices: [[1, size]],
    columns: grid.map(({ name }) => name),
    lines: rows.map((row) => row.join('\0')),
  }
}

/** Words with spaces are skipped, as below. */
function listUnknownName(argv: readonly string[], grid: readonly GridAxis[]): Notice[] {
  const name = argv
    .flatMap((word) => (/\s/.test(word) ? [] : listGridNames(word)))
    .find((one) => !grid.some((axis) => axis.name === one))
  return notice('task.placeholder', {
    word: name && `{${name}}`,
    advice: `\`--grid ${name}=VALUES\` replaces it`,
  })
}

/** Warns about GNU parallel placeholders that will not be replaced. Arguments with spaces are skipped, because braces are normal in inline scripts. */
function listUnreplacedWord(kind: string, argv: readonly string[]): Notice[] {
  const words = argv.filter((word) => !/\s/.test(word))
  const [column] = /(?<!\$)\{\d+[./]*\}/.exec(words.join(' ')) ?? []
  const split = `{} is the whole line, and \`--grid a=1,2 --grid b=3,4 -- PROGRAM {a} {b}\` takes several values`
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
