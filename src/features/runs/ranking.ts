/** Sorts the runs of a sweep by one metric, for `populi best` and the dashboard. */

import { formatFirstFew, isSameDatasetState, type TaskId } from '../../base/index.ts'
import { printable } from '../../base/values/index.ts'
import type { TaskView } from '../../node/control/index.ts'
import { nameOfTask } from '../anywhere/spec.ts'
import type { LastValue } from './last-values.ts'
import { choosePreferredName, type Direction, findDirection, showsDivergence } from './metric-names.ts'
import { chooseMetric } from './task-metrics.ts'

/** The facts about a run that belong to each value that it has printed. */
export interface RunFacts {
  readonly task: TaskView
  readonly lostBytes?: number | undefined
  readonly lacksTable?: boolean | undefined
  readonly code?: string | undefined
  /** Differs between the runs of a sweep whose variables or commands differ beyond the grid. */
  readonly variant?: number | undefined
  /** The run whose files it has taken over, if it has left none of its own. */
  readonly filesOf?: TaskId | undefined
}

export interface RunMetrics extends RunFacts {
  /** `from` is the earlier run that has printed the value. */
  readonly curves: ReadonlyMap<string, LastValue & { readonly from?: RunFacts }>
  readonly notice: string | undefined
  readonly tableFlaw?: string | undefined
}

/** The run that has printed the value, which a retry may have carried over. */
export const findOrigin = (run: RunMetrics, metric: string): RunFacts => run.curves.get(metric)?.from ?? run

export interface RankedRun extends Pick<TaskView, 'taskId' | 'state' | 'argv' | 'values'> {
  readonly name: string
  /** The last value. Absent if there is none, if it is not finite, or if the run has diverged. */
  readonly value: number | undefined
  /** Why there is no value, why it may not be the last, or which run it is from. */
  readonly remark: string | undefined
  readonly isDiverged?: boolean
  /** The position of the value, such as `step 200`. */
  readonly at?: string
  /** Some of its last output is missing, so it does not rank as complete. */
  readonly lacksOutput?: boolean
  /** A digest of its code, if the runs differ in that. */
  readonly code?: string
}

export const listMetrics = (read: readonly RunMetrics[]): string[] => [
  ...new Set(read.flatMap(({ curves }) => [...curves.keys()])),
]

/** A script often prints its settings, such as `eval_loss_every=100`, and only their values tell them from metrics. */
export function chooseRankingMetric(read: readonly RunMetrics[]): string | undefined {
  const readFacts = (name: string) => {
    const runs = read.filter(({ curves }) => curves.has(name))
    const isSame = new Set(runs.map(({ curves }) => curves.get(name)?.last)).size === 1
    const isInCommand = ({ task, curves }: RunMetrics): boolean =>
      [...Object.values(task.values ?? {}), ...task.argv]
        .flatMap((word) => word.split(/[\s=]+/))
        .some((word) => word !== '' && Number(word) === curves.get(name)?.last)
    // A value that a completed run lacks still tells the runs apart.
    const isInAll = read.every(({ task, curves }) => task.state !== 'completed' || curves.has(name))
    return {
      isConstant: isSame && isInAll && runs.length > 1,
      isGiven: isSame || runs.every(isInCommand),
      isEarly: runs.every(({ curves }) => curves.get(name)?.isEarly),
    }
  }
  const metrics = listMetrics(read)
  return choosePreferredName(metrics, readFacts) ?? chooseMetric(metrics)
}

/** Every loss counts, because the Trainer of Transformers prints a training loss that is NaN as 0. */
function describeDivergence(curves: RunMetrics['curves']): string | undefined {
  const found = [...curves].find(([name, { nanSince }]) => nanSince && showsDivergence(name))
  return found && `diverged: ${found[0]} is not finite since ${found[1].nanSince}`
}

function describeLoss({ task, lostBytes = task.lostOutputBytes, lacksTable }: RunFacts): string | undefined {
  if (lostBytes) return `${lostBytes} bytes of output are missing`
  return lacksTable ? 'its last table was too large or too late to be kept' : undefined
}

/** Completed runs come first, then the others, then those without a value, and diverged ones last. */
export function rankRuns(
  read: readonly RunMetrics[],
  metric: string,
  direction?: Direction,
): { direction: Direction; isAssumed: boolean; ranked: readonly RankedRun[] } {
  const known = direction ?? findDirection(metric)
  const sign = known === 'highest' ? -1 : 1
  const groupOf = ({ value, state, isDiverged, lacksOutput }: RankedRun): number =>
    isDiverged ? 3 : value === undefined ? 2 : Number(state !== 'completed' || lacksOutput === true)
  const hasSeveralCodes = new Set(read.flatMap((run) => findOrigin(run, metric).code ?? [])).size > 1
  const ranked = read
    .map((run): RankedRun => {
      const { task, curves, notice, tableFlaw } = run
      const { taskId, state, argv, values } = task
      const { last, nanSince, at, from } = curves.get(metric) ?? {}
      const { code } = findOrigin(run, metric)
      const lost = describeLoss(run) ?? (from && describeLoss(from))
      const origin = lost ?? (from && `from task ${from.task.taskId}, which it continues`)
      const absence =
        tableFlaw ?? notice ?? (state === 'completed' && metric ? `it has no ${metric}` : undefined)
      const divergence = describeDivergence(curves)
      const invalid = divergence ?? (nanSince && `not finite since ${nanSince}`)
      return {
        taskId,
        name: nameOfTask(task),
        state,
        argv,
        ...(values && { values }),
        value: invalid ? undefined : last,
        remark: invalid ?? origin ?? (last === undefined ? absence : undefined),
        ...(at && !invalid && { at }),
        ...(code && hasSeveralCodes && { code }),
        ...(lost && { lacksOutput: true }),
        ...(divergence && { isDiverged: true }),
      }
    })
    .sort((one, other) => groupOf(one) - groupOf(other) || sign * ((one.value ?? 0) - (other.value ?? 0)))
  return { direction: known ?? 'lowest', isAssumed: known === undefined, ranked }
}

/** The distinct positions at which the completed runs have their values, in rising order. */
export const listLastPositions = (ranked: readonly RankedRun[]): readonly string[] =>
  [
    ...new Set(
      ranked.flatMap(({ at, state, lacksOutput }) => (at && state === 'completed' && !lacksOutput ? at : [])),
    ),
  ].sort(new Intl.Collator('en', { numeric: true }).compare)

/** Lists the facts that make runs incomparable, each once. */
export function listCaveats(
  read: readonly RunMetrics[],
  metric: string,
  ranked: readonly RankedRun[],
  unfinished: number,
): readonly string[] {
  const caveats: string[] = []
  if (unfinished > 0)
    caveats.push(
      `${unfinished} of these tasks ${unfinished === 1 ? 'has' : 'have'} not ended, so the order may change`,
    )
  const lacking = ranked.filter(({ lacksOutput }) => lacksOutput).map(({ name }) => printable(name))
  if (lacking.length > 0)
    caveats.push(
      `output is missing of ${formatFirstFew(lacking)}, so ${lacking.length === 1 ? 'it ranks' : 'they rank'} after the complete runs`,
    )
  const flawed = read.filter(({ tableFlaw }) => tableFlaw !== undefined)
  if (flawed[0] !== undefined)
    caveats.push(
      `values in the tables of ${formatFirstFew(flawed.map(({ task }) => printable(nameOfTask(task))))} are left out: ${flawed[0].tableFlaw}`,
    )
  const valueless = read.filter(
    ({ task, curves, notice, tableFlaw }) =>
      task.state === 'completed' && !curves.has(metric) && !(notice ?? tableFlaw),
  )
  if (valueless.length > 0 && read.some(({ curves }) => curves.has(metric)))
    caveats.push(
      `${formatFirstFew(valueless.map(({ task }) => printable(nameOfTask(task))))} completed without a value of ${printable(metric)}`,
    )
  caveats.push(...listInputDifferences(read.map((run) => findOrigin(run, metric))))
  const positions = listLastPositions(ranked)
  if (positions.length > 1)
    caveats.push(`the completed runs end at different steps, from ${positions[0]} to ${positions.at(-1)}`)
  return caveats
}

function listInputDifferences(runs: readonly RunFacts[]): string[] {
  const caveats: string[] = []
  const suggestDiff = (one: TaskView, other: TaskView): string =>
    `; \`populi diff ${one.taskId} ${other.taskId}\` compares two of them`
  const datasets = runs.flatMap(({ task }) => (task.datasets ?? []).map((one) => ({ ...one, task })))
  for (const [name, all] of Map.groupBy(datasets, (one) => one.name)) {
    // A state without its second part is shorter, and can match two that differ.
    const one = all.reduce((longest, next) => (next.state.length > longest.state.length ? next : longest))
    const other = all.find(({ state }) => !isSameDatasetState(state, one.state))
    if (other !== undefined)
      caveats.push(
        `these tasks have read different states of the data set ${printable(name)}${suggestDiff(one.task, other.task)}`,
      )
  }
  for (const [field, what] of [
    ['code', 'different code or input files'],
    ['variant', 'with different variables or commands'],
  ] as const) {
    const known = runs.filter((run) => run[field] !== undefined)
    const [one, other] = [known[0]?.task, known.find((run) => run[field] !== known[0]?.[field])?.task]
    if (one === undefined || other === undefined) continue
    // `diff` compares what was submitted, which is the same for the members of one array.
    const hint = one.partOf && one.partOf === other.partOf ? '' : suggestDiff(one, other)
    caveats.push(
      `these tasks have run ${what}, such as ${printable(nameOfTask(one))} and ${printable(nameOfTask(other))}${hint}`,
    )
  }
  return caveats
}
