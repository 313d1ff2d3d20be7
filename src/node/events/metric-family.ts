/** The data model for the metrics that features add to `/metrics`, before they are formatted as Prometheus text. */

/** A label whose value is `undefined` is left out. */
export type MetricLabels = Readonly<Record<string, string | undefined>>

export interface MetricSample {
  readonly labels?: MetricLabels
  readonly value: number | Histogram | undefined
}

/** All series with one metric name. Each must have a distinct set of labels. */
export interface MetricFamily {
  readonly name: string
  readonly type: 'gauge' | 'counter' | 'histogram'
  /** The metric's one-sentence HELP text. */
  readonly help: string
  readonly samples: readonly MetricSample[]
}
export type OutcomeCounts = ReadonlyMap<string, Readonly<Record<string, number>>>

export const samplesByOutcome = (label: string, all: OutcomeCounts = new Map()): readonly MetricSample[] =>
  [...all].flatMap(([name, counts]) =>
    Object.entries(counts).map(([outcome, value]) => ({ labels: { [label]: name, outcome }, value })),
  )

/** A Prometheus histogram. An observation costs one short search and two additions. */
export class Histogram {
  /** The inclusive upper bounds of the buckets. */
  readonly bounds: readonly number[]
  /** One count per bucket, plus one for values above the last bound. */
  readonly counts: number[]
  sum = 0

  constructor(bounds: readonly number[]) {
    this.bounds = bounds
    this.counts = [...bounds, Number.POSITIVE_INFINITY].map(() => 0)
  }

  observe(value: number): void {
    const at = this.bounds.findIndex((bound) => value <= bound)
    const place = at === -1 ? this.bounds.length : at
    this.counts[place] = (this.counts[place] ?? 0) + 1
    this.sum += value
  }
}
