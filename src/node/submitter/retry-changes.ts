/** Applies the options that were typed for `populi retry` to the request of the task that it repeats (ADR 0130). */

import {
  CodedError,
  checkLimit,
  LIMITS,
  present,
  readOutsidePaths,
  withOutsidePaths,
} from '../../base/index.ts'
import {
  collapseToRanges,
  expandGridCommand,
  expandGridNames,
  expandRanges,
  GRID_VARIABLE,
  hasPlaceholder,
  readGridValues,
  splitGridLine,
  usesGridName,
} from '../../base/values/index.ts'
import type { RetryChanges, RunRequest } from '../control/views/task-view.ts'
import {
  buildPerLineCommand,
  checkGrid,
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
  const added = readOutsidePaths(changes.demand?.resources)
  if (added.paths.length > 0) {
    const all = withOutsidePaths(request.demand?.resources, readOutsidePaths(old.demand?.resources))
    request.demand = { ...request.demand, resources: withOutsidePaths(all, added) }
  }
  if (old.replaces && request.keeper !== old.keeper)
    throw refuse('a task that waits stays at its keeper; cancel it first')
  if (request.folder && request.cwd) throw refuse('it cannot have both --files and --cwd')
  const whole = {
    ...request,
    ...(changes.after && { submittedAfter: changes.after }),
    ...fillCommand(request, changes),
  }
  const unused = changes.array?.columns ? undefined : array?.columns?.find((name) => !usesName(whole, name))
  if (unused !== undefined)
    throw refuse(
      `its members differ in ${unused}, which the command does not use; \`--grid ${unused}=VALUE\` sets it`,
    )
  checkGrid(whole)
  return whole
}

function combineVariables(
  old: RunRequest,
  { env, secrets = {}, exportedValues }: RetryChanges,
): Pick<RunRequest, 'env' | 'secrets' | 'exported' | 'exportedValues'> {
  const without = <Value>(all: Readonly<Record<string, Value>> = {}, names: object): Record<string, Value> =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !Object.hasOwn(names, name)))
  const sources = { ...without(old.secrets, env), ...secrets }
  return {
    env: { ...without(old.env, secrets), ...env },
    secrets: Object.keys(sources).length > 0 ? sources : undefined,
    // The variables of today's shell replace the old ones as a whole, so that `unset` has an effect too.
    ...(exportedValues && { exported: undefined }),
    ...(exportedValues && Object.keys(exportedValues).length > 0 && { exportedValues }),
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
    keep: kept.length > 0 ? kept : undefined,
  }
}

/** The shell in which the retry is typed may have no environment active. */
function chooseEnvironment(
  old: RunRequest,
  { argv = old.argv, environment, dropsEnvironment }: RetryChanges,
): RunRequest['environment'] {
  if (dropsEnvironment) return undefined
  const isActive = environment?.prefix !== undefined && (environment.isNamed || !environment.isInterpreter)
  return !isActive && argv[0] === old.argv[0] ? (old.environment ?? environment) : environment
}

type ArrayRequest = NonNullable<RunRequest['array']>
type List = Pick<ArrayRequest, 'columns'> & { readonly lines: readonly string[] }

const usesName = ({ argv, env }: Pick<RunRequest, 'argv' | 'env'>, name: string): boolean =>
  [...argv, ...Object.values(env)].some((word) => usesGridName(word, name))

/** Numbers alone choose among the old members. A new list replaces that of a waiting array, and continues that of an ended one. */
function combineArrays(
  request: RunRequest,
  changes: RetryChanges,
  refuse: (why: string) => CodedError,
): RunRequest['array'] {
  const { array: old } = request
  const { array: typed = {}, members } = changes
  const given = Object.fromEntries(Object.entries(typed).filter(([, value]) => value !== undefined))
  if (old === undefined) {
    if (typed.indices === undefined && Object.keys(given).length > 0)
      throw refuse('it is no array, which --at-once and --max-failures need')
    if (typed.columns && readGridValues(request.env) && changes.argv === undefined)
      throw refuse('it is one member, and --grid adds combinations to a whole sweep')
    return typed.indices && { ...given, indices: typed.indices }
  }
  const chosen = members ?? expandRanges(typed.indices ?? old.indices)
  if (chosen.length === 0) throw refuse('its failed members were retried already')
  const { atOnce, maxFailures } = old
  if (typed.machines) return { atOnce, maxFailures, indices: [], ...given }
  if (typed.lines) {
    const command = { argv: changes.argv ?? request.argv, env: { ...request.env, ...changes.env } }
    const complete = (lines: readonly string[] | undefined): List =>
      completeGrid({ ...typed, lines: typed.lines ?? [] }, { ...old, lines }, command)
    const { columns, lines } = complete(
      members?.flatMap((index) => old.lines?.[index - 1] ?? []) ?? old.lines,
    )
    const continues = !request.replaces && `${columns}` === `${old.columns}` && typed.maxArgs === old.maxArgs
    const known = continues ? [...(old.lines ?? [])] : []
    // A failed member is corrected with the first of the new values, and keeps its number.
    const corrected = (continues && members?.filter((index) => index >= 1 && index <= known.length)) || []
    for (const index of corrected) known[index - 1] = complete(known.slice(index - 1, index)).lines[0] ?? ''
    const done = new Set(corrected.map((index) => known[index - 1]))
    const added = numberLines(
      lines.filter((line) => !done.has(line)),
      known,
    )
    const indices = collapseToRanges([...corrected, ...added.indices])
    return { atOnce, maxFailures, ...given, columns, lines: added.lines, indices }
  }
  const { length } = old.lines ?? old.machines ?? {}
  if (length !== undefined && chosen.some((index) => index < 1 || index > length))
    throw refuse(`its members have the numbers 1 to ${length}`)
  return { ...old, ...given, indices: collapseToRanges(chosen) }
}

/** Gives a typed grid the old values of the other names that the command uses. @throws CodedError `limit.exceeded` */
function completeGrid(
  typed: List,
  { columns: oldNames = [], lines: oldLines = [] }: ArrayRequest,
  command: Pick<RunRequest, 'argv' | 'env'>,
): List {
  const { columns: names, lines } = typed
  if (names === undefined) return { lines }
  const others = oldNames.filter((name) => !names.includes(name) && usesName(command, name))
  const columns = [...new Set([...oldNames.filter((name) => [...names, ...others].includes(name)), ...names])]
  const join = (all: readonly string[], values: Readonly<Record<string, string>>): string =>
    all.map((name) => values[name]).join('\0')
  const rests =
    others.length === 0
      ? ['']
      : [...new Set(oldLines.map((line) => join(others, splitGridLine(oldNames, line))))]
  checkLimit('the number of combinations of --grid', rests.length * lines.length, LIMITS.gridMembersMax)
  return {
    columns,
    lines: lines.flatMap((line) =>
      rests.map((rest) => join(columns, { ...splitGridLine(others, rest), ...splitGridLine(names, line) })),
    ),
  }
}

/** A line keeps its old number, and a new one gets the next, because commands name their results by it. */
function numberLines(
  typed: readonly string[],
  old: readonly string[],
): { readonly lines: readonly string[]; readonly indices: readonly number[] } {
  const lines = [...old]
  const free = Map.groupBy([...old.keys()].reverse(), (at) => old[at])
  const indices = typed.map((line) => (free.get(line)?.pop() ?? lines.push(line) - 1) + 1)
  return { lines, indices }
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
    return { argv: isPerLine ? buildPerLineCommand(words, array.maxArgs) : words, env: rest }
  }
  const line = env['POPULI_ARRAY_LINE']
  if (values === undefined)
    return line !== undefined && argv?.some(hasPlaceholder)
      ? { env, argv: withArrayLine({ argv: buildPerLineCommand(argv), env }, { lines: [line] }, 1).argv }
      : { env, argv: argv ?? request.argv }
  const isUsed = ([name, value]: [string, string]): boolean =>
    argv === undefined ||
    Object.entries(env).some(([variable, text]) => variable !== GRID_VARIABLE && text === value) ||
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
    argv: argv ? expandGridCommand(argv, values) : request.argv,
    env: { ...env, ...Object.fromEntries(filled), [GRID_VARIABLE]: JSON.stringify(used) },
  }
}
