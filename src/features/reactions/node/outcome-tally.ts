import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'

export const timestampEntriesSchema = z.array(z.tuple([z.string(), z.number()]))

/** Sets `key` as the newest entry, and forgets the oldest one at the limit. */
export function setBoundedEntry<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key)
  map.set(key, value)
  const [oldest] = map.keys()
  if (map.size > LIMITS.ruleMemoryMax && oldest !== undefined) map.delete(oldest)
}

/** Counts outcomes per rule or channel name. */
export class OutcomeTally<Outcome extends string> {
  private readonly counts = new Map<string, number>()
  private readonly outcomes: readonly Outcome[]

  constructor(outcomes: readonly Outcome[]) {
    this.outcomes = outcomes
  }

  add(name: string, outcome: Outcome): void {
    const key = `${outcome} ${name}`
    setBoundedEntry(this.counts, key, (this.counts.get(key) ?? 0) + 1)
  }

  /** Includes zero counts, because Prometheus misses the first increase of a series that it has not seen before. */
  of(name: string): Readonly<Record<string, number>> {
    return Object.fromEntries(this.outcomes.map((one) => [one, this.counts.get(`${one} ${name}`) ?? 0]))
  }
}
