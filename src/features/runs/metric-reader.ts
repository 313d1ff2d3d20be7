/** Extracts training metrics from task output or the rows of a table, and turns each into a curve. */

import { LIMITS, tryOrUndefined } from '../../base/index.ts'
import type { LastValue } from './last-values.ts'
import {
  findSplit,
  isSameName,
  isTrainingLoss,
  measuresQuality,
  showsDivergence,
  VALIDATION_WORDS,
} from './metric-names.ts'
import type { MetricCurve } from './spec.ts'

type Row = readonly (readonly [name: string, value: number])[]
/** The cells of a table's row. An empty cell is `null`. */
type Fields = readonly (readonly [name: string, value: unknown])[]

/** Names that can serve as the x axis, finest granularity first. */
const AXES = ['step', 'global_step', 'steps', 'iteration', 'iter', 'epoch']
const NOT_FINITE = '(?:nan|inf|infinity)'
const NUMBER = String.raw`[-+]?(?:${NOT_FINITE}\b|(?:(?:[1-9]\d{0,2}(?:,\d{3})+(?!\d)|\d+)\.?\d*|\.\d+)(?:e[-+]?\d+)?)`
const LOSS = String.raw`[\w/-]{0,30}loss[\w/-]{0,30}`
const ACCURACY = String.raw`(?:\w{1,30}[_/-])?acc(?:uracy)?`
const SPLIT = '(?:(?:train|training|val|valid|validation|eval|test) )?'
/** The separator between a name and its number, also in a table or in `tensor([0.1])`. */
const SEPARATOR = String.raw`['"]?(?:\s*[:=|│]\s*|\s+)(?:(?:tensor|tf\.Tensor|array|np\.float\d\d)\()?['"[]?`

const SPLIT_WORDS = `train|training|${VALIDATION_WORDS}|test`
/** A word that says to which part of the data the rest of its line belongs, as in `Test set: Average loss: 0.03`. */
const SPLIT_WORD = new RegExp(String.raw`(?<![\w/.-])(?:${SPLIT_WORDS})(?![\w/=-]|\.\w)`, 'gi')
/** A field such as `"split": "val"` also counts for the values before it. */
const SPLIT_FIELD = new RegExp(String.raw`(?:: ?['"]|=['"]?)(${SPLIT_WORDS})(?![\w/.-])`, 'i')
const SPLIT_CELL = new RegExp(`^(?:${SPLIT_WORDS})$`, 'i')
/** The part of the data after a name, as in `loss (val): 0.2`. */
const SPLIT_SUFFIX = new RegExp(
  String.raw`(?<![\w/@-])([\w/@-]{1,60}) ?[([](${SPLIT_WORDS})[)\]](?=${SEPARATOR}(?<!\[)${NUMBER})`,
  'gi',
)
const USUAL_NAME = new RegExp(`^(?:${LOSS}|${ACCURACY}|grad_norm)$`, 'i')
const BARE_NAME = String.raw`[a-z][\w/-]{0,59}(?:@[\d.:]{0,9}\d|\(\w{1,9}\))?`
const ANY_NAME = `${SPLIT}${BARE_NAME}`
const JSON_DEPTH_MAX = 3
const NAMED_NUMBER = new RegExp(String.raw`(?<![\w/-])(${ANY_NAME})${SEPARATOR}(${NUMBER})`, 'gi')
const RECORDED_NAME = new RegExp(`^${ANY_NAME}$`, 'i')

/** Whether `NamedNumberParser` finds this name. An axis is no column of a table unless it is asked for. */
export const isRecordedName = (name: string): boolean => RECORDED_NAME.test(name) && !AXES.includes(name)

/** Keeps the last number after any name, for a later `--by`. Above the limit, the name that was printed longest ago is dropped. */
export class NamedNumberParser {
  private readonly values = new Map<string, number>()
  private hasMore = false

  add(line: string): void {
    for (const [, printed = '', value = ''] of line.matchAll(NAMED_NUMBER)) {
      const name = printed.toLowerCase()
      this.values.delete(name)
      this.values.set(name, Number(value.replaceAll(',', '')))
      if (this.values.size <= LIMITS.recordedOtherValuesMax) continue
      const [oldest = name] = this.values.keys()
      this.values.delete(oldest)
      this.hasMore = true
    }
  }

  /** `at` is the last epoch that the output names, such as `epoch 3`. */
  finish(): { values: ReadonlyMap<string, LastValue>; hasMore: boolean; at: string | undefined } {
    const values = new Map<string, LastValue>()
    for (const [name, last] of this.values)
      values.set(name, Number.isFinite(last) ? { last } : { nanSince: 'its last line' })
    const epoch = this.values.get('epoch')
    return { values, hasMore: this.hasMore, at: epoch === undefined ? undefined : `epoch ${epoch}` }
  }
}

interface Samples {
  readonly axis: string | undefined
  readonly steps: number[]
  readonly values: number[]
  /** If the latest values are NaN or infinite, the position at which that began, such as `step 120`. */
  nanSince?: string | undefined
  /** The numbers of the lines with its first and its last value. */
  readonly firstLine: number
  lastLine: number
}

export class TrainingMetricParser {
  private readonly metrics = new Map<string, Samples>()
  private readonly parsePrinted: (line: string) => Row
  private readonly wanted: string | undefined
  private rows = 0
  private lines = 0

  /** @param wanted a name in lower case. Without it, only the usual names are read from output, where most numbers are no metrics. */
  constructor(wanted?: string) {
    this.wanted = wanted
    this.parsePrinted = buildPrintedRowParser(wanted)
  }

  addLine(line: string): void {
    this.add(this.parsePrinted(line))
  }

  addRow(fields: Fields): void {
    this.add(this.parseFields(fields))
  }

  private add(found: Row): void {
    if (found.length === 0) return
    this.lines++
    const row = new Map(found.map(([name, value]) => [name.toLowerCase(), value]))
    const axis = AXES.find((name) => Number.isFinite(row.get(name)))
    for (const [name, value] of row) {
      const isWanted = name === this.wanted
      if (!isWanted && (AXES.includes(name) || name === '')) continue
      if (!this.metrics.has(name) && (isWanted || this.metrics.size < LIMITS.pageMetricsMax))
        this.metrics.set(name, { axis, steps: [], values: [], firstLine: this.lines, lastLine: 0 })
      const samples = this.metrics.get(name)
      if (samples === undefined) continue
      samples.lastLine = this.lines
      if (Number.isFinite(value)) {
        samples.values.push(value)
        samples.steps.push(row.get(samples.axis ?? '') ?? Number.NaN)
        samples.nanSince = undefined
      } else samples.nanSince ??= axis ? `${axis} ${row.get(axis)}` : `sample ${samples.values.length + 1}`
    }
  }

  /** One curve per metric. Metrics with fewer than `valuesMin` values are omitted, unless they have become NaN or infinite. */
  curves(valuesMin = 2): ReadonlyMap<string, MetricCurve> {
    const [, training] =
      [...this.metrics].find(([name, { values }]) => values.length > 1 && isTrainingLoss(name)) ?? []
    const mark = ({ lastLine }: Samples) => (lastLine < (training?.firstLine ?? 0) ? { isEarly: true } : {})
    return new Map(
      [...this.metrics].flatMap(([name, samples]) =>
        samples.values.length < valuesMin && samples.nanSince === undefined
          ? []
          : [[name, { ...curveOf(samples), ...mark(samples) }]],
      ),
    )
  }

  private parseFields(fields: Fields): Row {
    const numbers = fields.filter((field): field is [string, number] => typeof field[1] === 'number')
    const names = numbers.map(([name]) => name.toLowerCase()).filter((name) => !AXES.includes(name))
    // pandas writes NaN as an empty cell. Lightning also leaves cells empty, but never all of a row, and it has gaps from the start.
    const hasNoGap = (name: string): boolean => this.metrics.get(name)?.values.length === this.rows
    const hasLostLoss = names.every((name) => hasNoGap(name) && !showsDivergence(name))
    const isLost = (name: string): boolean =>
      names.length === 0 ? this.metrics.has(name) : hasLostLoss && showsDivergence(name) && hasNoGap(name)
    const lost = fields.flatMap(
      ([name, value]): Row => (value === null && isLost(name.toLowerCase()) ? [[name, Number.NaN]] : []),
    )
    if (numbers.length > 0) this.rows++
    const row = [...numbers, ...lost]
    const split = fields.find(([, value]) => typeof value === 'string' && SPLIT_CELL.test(value))?.[1]
    if (split === undefined) return row
    const ofSplit = row.filter(
      ([name]) => measuresQuality(name.toLowerCase()) && !findSplit(name.toLowerCase()),
    )
    return [...row, ...ofSplit.map(([name, value]) => [`${split}_${name}`, value] as const)]
  }
}

/** Finds metrics such as `loss=0.31`, `'eval_loss': 0.31`, `val loss 0.31`, `val_f1 0.8` or `Epoch [3/10]`. */
function buildPrintedRowParser(wanted: string | undefined): (line: string) => Row {
  const others = ['grad_norm', ...(wanted ? [RegExp.escape(wanted)] : [])].join('|')
  const hasName = new RegExp(`loss|acc|val|test|${others}`, 'i')
  const printed = new RegExp(
    String.raw`(?<![\w/-])(${SPLIT})(${LOSS}|${others}|${BARE_NAME})${SEPARATOR}(${NUMBER})`,
    'gi',
  )
  return (whole) => {
    if (!hasName.test(whole)) return []
    const line = whole.replace(SPLIT_SUFFIX, '$2 $1').toLowerCase()
    const splits = [...line.matchAll(SPLIT_WORD)]
    const ofLine = splits.length > 0 ? SPLIT_FIELD.exec(line)?.[1] : undefined
    return [...line.matchAll(printed)].flatMap(({ 1: prefix, 2: bare = '', 3: number = '', index }): Row => {
      const value = Number(number.replaceAll(',', ''))
      if (AXES.includes(bare)) return [[bare, value]]
      const name = `${prefix}${bare}`
      const split = splits.findLast((word) => word.index < index)?.[0] ?? ofLine ?? 'train'
      // The value also keeps its plain name, which `--by` has always meant.
      const names = findSplit(split) === 'train' || findSplit(name) ? [name] : [name, `${split} ${name}`]
      const isUsual = USUAL_NAME.test(bare) || bare === wanted
      const isHeldOut = (one: string) => (findSplit(one) ?? 'train') !== 'train' && measuresQuality(one)
      return names
        .filter((one) => isUsual || isHeldOut(one) || isSameName(one, wanted))
        .map((one) => [one, value])
    })
  }
}

export function listJsonFields(line: string): Fields {
  // Python writes `NaN` and `Infinity`, which are not valid JSON.
  const json = line.replace(/(?<=: ?)(?:NaN|-?Infinity)\b/g, '1e999')
  const flatten = (object: unknown, path: readonly string[]): Fields =>
    Object.entries(object ?? {}).flatMap(([key, value]): Fields => {
      if (typeof value === 'object' && value !== null)
        return Array.isArray(value) || path.length >= JSON_DEPTH_MAX ? [] : flatten(value, [...path, key])
      // A nested object can be a whole config, which would use up the limit of metrics.
      return path.length === 0 || measuresQuality(key.toLowerCase())
        ? [[[...path, key].join('/'), value]]
        : []
    })
  return tryOrUndefined(() => flatten(JSON.parse(json), [])) ?? []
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
  const at = Number.isFinite(steps.at(-1)) ? `${axis} ${steps.at(-1)}` : undefined
  return { axis: (rises && axis) || 'sample', points, last: values.at(-1) ?? 0, at, nanSince }
}
