/** The job for a worker thread, and its result. */
import { present } from '../../src/base/index.ts'
import { MEMBERSHIP_PRESETS, type MembershipOptions } from '../../src/membership/index.ts'
import { caseNamed } from './cases.ts'
import { runCase } from './run-case.ts'
import type { Outcome } from './statistics.ts'

export interface MembershipJob {
  readonly name: string
  readonly nodes: number
  readonly seed: number
  readonly hours: number | undefined
  /** Repeat the run and compare the traces. */
  readonly isTwice: boolean
  /** `undefined` for the preset `lan`. */
  readonly options?: MembershipOptions
}

export interface MembershipResult {
  readonly outcome: Outcome
  readonly isRepeatable: boolean
}

export function runMembershipJob({ name, isTwice, ...job }: MembershipJob): MembershipResult {
  const one = present(caseNamed(name), `case ${name}`)
  const run = (): Outcome => runCase({ one, options: MEMBERSHIP_PRESETS.lan, ...job })
  const outcome = run()
  return { outcome, isRepeatable: !isTwice || run().traces[0] === outcome.traces[0] }
}
