/** Applies the options that were typed for `populi retry` to the request of the task that it repeats (ADR 0130). */

import { CodedError, present } from '../../base/index.ts'
import {
  collapseToRanges,
  expandGridNames,
  expandRanges,
  GRID_VARIABLE,
  hasPlaceholder,
  readGridValues,
  usesGridName,
} from '../../base/values/index.ts'
import type { RetryChanges, RunRequest } from '../control/views/task-view.ts'
import {
  checkGrid,
  preparePerLineCommand,
  readOptionField,
  type TaskOption,
  writeOptionField,
} from '../task-options/index.ts'
import { withArrayLine } from './member-task.ts'

/** These fields are combined with the old ones. Any other replaces its old value. */
const COMBINED = /^(secrets$|folder$|folder\.(also|keep)$|array\b|environment\.)/

/** @throws CodedError `task.no_retry`, `input.invalid` */
export function applyRetryChanges(
  table: readonly TaskOption[],
  old: RunRequest,
  changes: RetryChanges | undefined,
): RunRequest {
  if (changes === undefined) return old
  const refuse = (why: string): CodedError =>
    new CodedError('task.no_retry', { taskId: present(old.retryOf, 'the repeated task'), why })
  const folder = combineFolders(old, changes)
  const array = combineArrays(old, changes, refuse)
  const request: RunRequest = {
    ...old,
    ...combineVariables(old, changes),
    folder,
    array,
    environment: chooseEnvironment(old, changes),
  }
  for (const option of table.filter(({ field }) => !COMBINED.test(field))) {
    const value = readOptionField(changes, option)
    if (value !== undefined && value !== false) writeOptionField(request, option, value)
  }
  if (old.replaces && request.keeper !== old.keeper)
    throw refuse('a task that waits stays at its keeper; cancel it first')
  if (request.folder && request.cwd) throw refuse('it cannot have both --files and --cwd')
  const whole = {
    ...request,
    ...(changes.after && { submittedAfter: changes.after }),
    ...fillCommand(request, changes),
  }
  const lost = old.array?.columns?.find(
    (name) => !array?.columns?.includes(name) && whole.argv.some((word) => usesGridName(word, name)),
  )
  if (lost !== undefined) throw refuse(`its command has {${lost}}, which needs \`--grid ${lost}=VALUES\` too`)
  checkGrid(whole)
  return whole
}

function combineVariables(
  old: RunRequest,
  { env, secrets = {} }: RetryChanges,
): Pick<RunRequest, 'env' | 'secrets'> {
  const without = <Value>(all: Readonly<Record<string, Value>> = {}, names: object): Record<string, Value> =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !Object.hasOwn(names, name)))
  const sources = { ...without(old.secrets, env), ...secrets }
  return {
    env: { ...without(old.env, secrets), ...env },
    secrets: Object.keys(sources).length > 0 ? sources : undefined,
  }
}

function combineFolders({ folder }: RunRequest, changes: RetryChanges): RunRequest['folder'] {
  if (folder === undefined || changes.folder === undefined) return folder ?? changes.folder
  const { also, keep = [] } = changes.folder
  const kept = [...new Set([...(folder.keep ?? []).filter((path) => !also.includes(path)), ...keep])]
  const isUploaded = (path: string): boolean => !keep.includes(path)
  return {
    ...folder,
    also: [...folder.also.filter(isUploaded), ...also],
    alsoIfThere: folder.alsoIfThere?.filter(isUploaded),
    keep: kept,
  }
}

/** The shell in which the retry is typed may have no environment active. */
function chooseEnvironment(
  old: RunRequest,
  { argv = old.argv, environment, dropsEnvironment }: RetryChanges,
): RunRequest['environment'] {
  if (dropsEnvironment) return undefined
  return environment?.prefix === undefined && argv[0] === old.argv[0]
    ? (old.environment ?? environment)
    : environment
}

/** A new list replaces the old one. Numbers alone choose among the old members. */
function combineArrays(
  { array: old }: RunRequest,
  { array: typed = {}, skips = [] }: RetryChanges,
  refuse: (why: string) => CodedError,
): RunRequest['array'] {
  const given = Object.fromEntries(Object.entries(typed).filter(([, value]) => value !== undefined))
  if (old === undefined && typed.indices === undefined) {
    if (Object.keys(given).length > 0) throw refuse('it is no array, which --at-once and --max-failures need')
    return undefined
  }
  const kept = (typed.lines ?? typed.machines) ? { atOnce: old?.atOnce, maxFailures: old?.maxFailures } : old
  const array = { indices: [], ...kept, ...given }
  const skipped = new Set(skips)
  const indices = expandRanges(array.indices).filter((index) => !skipped.has(index))
  const { length } = typed.lines ?? typed.machines ?? old?.lines ?? old?.machines ?? {}
  if (indices.length === 0) throw refuse('its failed members were retried already')
  if (length !== undefined && indices.some((index) => index < 1 || index > length))
    throw refuse(`its members have the numbers 1 to ${length}`)
  return { ...array, indices: collapseToRanges(indices) }
}

/** A new command is written like that of the array, also for one member. That member then keeps only the values that it uses. */
function fillCommand(
  request: RunRequest,
  { argv, env: typed, array: list }: RetryChanges,
): Pick<RunRequest, 'argv' | 'env'> {
  const { array, env } = request
  const values = readGridValues(env)
  if (array !== undefined) {
    const { [GRID_VARIABLE]: _, ...rest } = env
    const isPerLine =
      (argv ?? list?.lines) !== undefined && array.lines !== undefined && array.columns === undefined
    const words = argv ?? request.argv
    return { argv: isPerLine ? preparePerLineCommand(words, array.maxArgs) : words, env: rest }
  }
  const line = env['POPULI_ARRAY_LINE']
  if (values === undefined)
    return line !== undefined && argv?.some(hasPlaceholder)
      ? { env, argv: withArrayLine({ argv: preparePerLineCommand(argv), env }, { lines: [line] }, 1).argv }
      : { env, argv: argv ?? request.argv }
  const isUsed = ([name, value]: [string, string]): boolean =>
    argv === undefined ||
    Object.values({ ...env, [GRID_VARIABLE]: '' }).includes(value) ||
    argv.some((word) => usesGridName(word, name))
  const used = Object.fromEntries(Object.entries(values).filter(isUsed))
  const names = Object.keys(used).filter((name) => argv?.some((word) => usesGridName(word, name)))
  checkGrid({
    argv: argv ?? [],
    env: {},
    array: { columns: names, lines: [names.map((name) => used[name]).join('\0')] },
  })
  const filled = Object.entries(typed).map(([name, value]) => [name, expandGridNames(value, values)])
  return {
    argv: argv?.map((word) => expandGridNames(word, values)) ?? request.argv,
    env: { ...env, ...Object.fromEntries(filled), [GRID_VARIABLE]: JSON.stringify(used) },
  }
}
