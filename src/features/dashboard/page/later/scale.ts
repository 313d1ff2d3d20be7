/** The axes of a chart. */

import type { SweepDirection } from '../../spec.ts'

const INTERVALS_MAX = 6
/** Tolerance that keeps rounding errors from adding a tick when a value lies exactly on one. */
const ROUNDING = 1e-9
/** A curve is an outlier if the better curves would get less than about a fifth of the height. */
const OUTLIER_FACTOR = 4

export interface Range {
  readonly from: number
  readonly span: number
  readonly ticks: readonly number[]
}

/** The smallest range around the values that has round numbers as its ticks. */
export function rangeOf(values: readonly number[]): Range {
  const [min, max] = values.length === 0 ? [0, 0] : [Math.min(...values), Math.max(...values)]
  const least = (max - min || Math.abs(max) || 1) / INTERVALS_MAX
  const power = 10 ** Math.floor(Math.log10(least))
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10)
  const first = Math.floor(min / step + ROUNDING)
  const steps = Math.max(1, Math.ceil(max / step - ROUNDING) - first)
  const ticks = Array.from({ length: steps + 1 }, (_, at) => Number(((first + at) * step).toPrecision(12)))
  return { from: first * step, span: steps * step, ticks }
}

type Values = readonly number[]

/** Leaves out the curves that reach far beyond the others. Only the worse side counts, because a winner can be far ahead too. */
export function dropOutliers(curves: readonly Values[], direction: SweepDirection): readonly Values[] {
  const sign = direction === 'lowest' ? 1 : -1
  const extents = curves
    .filter((values) => values.length > 0)
    .map((values) => {
      const signed = values.map((value) => sign * value)
      return { values, best: Math.min(...signed), worst: Math.max(...signed) }
    })
    .sort((one, other) => one.worst - other.worst)
  const cut = extents.findIndex(({ worst }, at) => {
    const kept = extents.slice(0, at).flatMap((one) => [one.best, one.worst])
    const height = Math.max(0, ...kept) - Math.min(0, ...kept)
    return height > 0 && worst > Math.max(...kept) + OUTLIER_FACTOR * height
  })
  return extents.slice(0, cut < 0 ? undefined : cut).map(({ values }) => values)
}
