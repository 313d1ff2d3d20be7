/** Extracts training metrics from task output, CSV or JSON Lines, and turns each into a curve. */

import { LIMITS, tryOrUndefined } from '../../base/index.ts'
import type { MetricCurve } from './spec.ts'

type Row = readonly (readonly [name: string, value: number])[]

/** Names that can serve as the x axis, finest granularity first. */
const AXES = ['step', 'global_step', 'steps', 'iteration', 'iter', 'epoch']
const NOT_FINITE = '(?:nan|inf|infinity)'
const NUMBER = String.raw`[-+]?(?:${NOT_FINITE}\b|(?:(?:[1-9]\d{0,2}(?:,\d{3})+(?!\d)|\d+)\.?\d*|\.\d+)(?:e[-+]?\d+)?)`
const NOT_FINITE_CELL = new RegExp(`^[-+]?${NOT_FINITE}$`, 'i')
const LOSS = String.raw`[\w/-]{0,30}loss[\w/-]{0,30}`
const ACCURACY = String.raw`(?:\w{1,30}[_/-])?acc(?:uracy)?`
const SPLIT = '(?:(?:train|training|val|valid|validation|eval|test) )?'
/** The separator between a name and its number, also in a table or in `tensor([0.1])`. */
const SEPARATOR = String.raw`['"]?(?:\s*[:=|│]\s*|\s+)(?:(?:tensor|tf\.Tensor|array|np\.float\d\d)\()?['"[]?`

interface Samples {
  readonly axis: string | undefined
  readonly steps: number[]
  readonly values: number[]
  /** If the latest values are NaN or infinite, the position at which that began, such as `step 120`. */
  nanSince?: string | undefined
}

export class TrainingMetricParser {
  private readonly metrics = new Map<string, Samples>()
  private readonly rowOf: (line: string) => Row
  private readonly wanted: string | undefined
  private columns: readonly string[] | undefined

  /** @param wanted a name in lower case. Without it, only the usual names are read from output, where most numbers are no metrics. */
  constructor(format: 'output' | 'csv' | 'jsonl', wanted?: string) {
    this.wanted = wanted
    this.rowOf = {
      output: buildPrintedRowParser(wanted),
      jsonl: jsonRow,
      csv: (line: string) => this.csvRow(line),
    }[format]
  }

  add(line: string): void {
    const found = this.rowOf(line)
    if (found.length === 0) return
    const row = new Map(found.map(([name, value]) => [name.toLowerCase(), value]))
    const axis = AXES.find((name) => Number.isFinite(row.get(name)))
    for (const [name, value] of row) {
      const isWanted = name === this.wanted
      if (!isWanted && (AXES.includes(name) || name === '')) continue
      if (!this.metrics.has(name) && (isWanted || this.metrics.size < LIMITS.pageMetricsMax))
        this.metrics.set(name, { axis, steps: [], values: [] })
      const samples = this.metrics.get(name)
      if (samples === undefined) continue
      if (Number.isFinite(value)) {
        samples.values.push(value)
        samples.steps.push(row.get(samples.axis ?? '') ?? Number.NaN)
        samples.nanSince = undefined
      } else samples.nanSince ??= axis ? `${axis} ${row.get(axis)}` : `sample ${samples.values.length + 1}`
    }
  }

  /** One curve per metric. Metrics with fewer than `valuesMin` values are omitted, unless they have become NaN or infinite. */
  curves(valuesMin = 2): ReadonlyMap<string, MetricCurve> {
    return new Map(
      [...this.metrics].flatMap(([name, samples]) =>
        samples.values.length < valuesMin && samples.nanSince === undefined ? [] : [[name, curveOf(samples)]],
      ),
    )
  }

  private csvRow(line: string): Row {
    const cells = line.split(/[,;\t]/).map((cell) => cell.trim().replace(/^"(.*)"$/, '$1'))
    this.columns ??= cells
    return this.columns.flatMap((name, at) => {
      const cell = cells[at] ?? ''
      const isValue = cell !== '' && (!Number.isNaN(Number(cell)) || NOT_FINITE_CELL.test(cell))
      return isValue && Number.isNaN(Number(name)) ? [[name, Number(cell)] as const] : []
    })
  }
}

/** Finds metrics such as `loss=0.31`, `'eval_loss': 0.31`, `val loss 0.31` or `Epoch [3/10]`. */
function buildPrintedRowParser(wanted: string | undefined): (line: string) => Row {
  const others = ['grad_norm', ...(wanted ? [wanted.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')] : [])].join('|')
  const hasName = new RegExp(`loss|acc|${others}`, 'i')
  const printed = new RegExp(
    String.raw`(?<![\w/-])(${SPLIT}(?:${LOSS}|${ACCURACY}|${others})|${AXES.join('|')})${SEPARATOR}(${NUMBER})`,
    'gi',
  )
  return (line) =>
    hasName.test(line)
      ? [...line.matchAll(printed)].map(([, name = '', value = '']) => [
          name,
          Number(value.replaceAll(',', '')),
        ])
      : []
}

function jsonRow(line: string): Row {
  // Python writes `NaN` and `Infinity`, which are not valid JSON.
  const json = line.replace(/(?<=: ?)(?:NaN|-?Infinity)\b/g, '1e999')
  const fields = tryOrUndefined(() => Object.entries(JSON.parse(json))) ?? []
  return fields.filter((pair): pair is [string, number] => typeof pair[1] === 'number')
}

/** Uses the sample index as x if steps are missing or restart. Averages neighbouring samples to stay within the point limit. */
function curveOf({ axis, steps, values, nanSince }: Samples): MetricCurve {
  const rises = steps.every((step, at) => step >= (steps[at - 1] ?? step)) && steps[0] !== steps.at(-1)
  const xs = rises ? steps : values.map((_, at) => at + 1)
  const size = Math.ceil(values.length / LIMITS.pageCurvePointsMax)
  const points = Array.from({ length: Math.ceil(values.length / size) }, (_, at) => {
    const mean = (all: readonly number[], digits: number): number => {
      const part = all.slice(at * size, (at + 1) * size)
      return Number(part.reduce((sum, one) => sum + one / part.length, 0).toPrecision(digits))
    }
    return [mean(xs, 9), mean(values, 5)] as const
  })
  return { axis: (rises && axis) || 'sample', points, last: values.at(-1) ?? 0, nanSince }
}
