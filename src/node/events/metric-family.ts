/** The series that features add to `/metrics`, before they are written as text. */
import type { Histogram } from './histogram.ts'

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
