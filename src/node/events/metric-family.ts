/** The series that features add to `/metrics`, before they are written as text. */

/** A label whose value is `undefined` is left out. */
export type Labels = Readonly<Record<string, string | undefined>>

export interface Sample {
  readonly labels?: Labels
  readonly value: number | Histogram | undefined
}

/** All series with one name. Their labels have to differ. */
export interface Family {
  readonly name: string
  readonly type: 'gauge' | 'counter' | 'histogram'
  /** One sentence for the person who searches for the name. */
  readonly help: string
  readonly samples: readonly Sample[]
}
export type Outcomes = ReadonlyMap<string, Readonly<Record<string, number>>>

export const byOutcome = (label: string, all: Outcomes = new Map()): readonly Sample[] =>
  [...all].flatMap(([name, counts]) =>
    Object.entries(counts).map(([outcome, value]) => ({ labels: { [label]: name, outcome }, value })),
  )

/** Counts values by size, as Prometheus reads them. A value costs one short search and two additions. */
export class Histogram {
  /** Upper bounds of the classes, which a value may reach. */
  readonly bounds: readonly number[]
  /** One number for each bound, and one for everything above. */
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
