/** The job that the runner sends to a worker thread, and its execution. */

import { type Replay, runSeed, type SeedResult } from '../run-seed.ts'
import { scenarioNamed } from '../scenarios/index.ts'

export interface Job {
  readonly scenario: string
  readonly seed: number
  readonly replay: Replay | undefined
  /** Repeat the run and compare the traces. */
  readonly isTwice: boolean
  /** The file of the corpus that the run comes from. */
  readonly file: string | undefined
}

export async function runJob({ scenario: name, seed, replay, isTwice }: Job): Promise<SeedResult> {
  const scenario = scenarioNamed(name)
  const first = await runSeed({ scenario, seed, replay, isTraced: isTwice })
  if (!isTwice) return first
  const { traceHash } = await runSeed({ scenario, seed, replay })
  if (traceHash === first.traceHash) return first
  const message = `the trace of the second run is ${traceHash}, of the first ${first.traceHash}`
  return { ...first, violation: { checker: 'determinism', message, atMs: first.simulatedMs } }
}
