/** `npm run sim -- --scenario membership`: runs all requested cases, sizes and seeds on all cores. */
import { writeFileSync } from 'node:fs'
import { runAll } from '../runner/pool.ts'
import { Progress } from '../runner/progress.ts'
import type { MembershipJob, MembershipResult } from './job.ts'
import { addUp, type Outcome, statisticsOf } from './statistics.ts'
import { tableText, verdictText } from './summary.ts'
import { type CaseStatistics, verdicts } from './targets.ts'

/** Names the measured detector in the JSON result. */
export const PROFILE = 'ours'

export interface MembershipPlan {
  readonly nodes: readonly number[]
  readonly cases: readonly string[]
  readonly hours: number | undefined
  readonly seeds: readonly number[]
  /** Repeat every run and compare the traces. */
  readonly isTwice: boolean
  /** The result is also written to this file. */
  readonly reportFile: string | undefined
}

/** @returns the exit code, which is 1 when a target was missed or a run was not repeatable. */
export async function runMembership(plan: MembershipPlan, isJson: boolean): Promise<number> {
  const jobs = jobsOf(plan)
  const progress = new Progress(jobs.length)
  const outcomes = new Map<string, Outcome[]>()
  const unlike: MembershipJob[] = []
  const startedMs = performance.now()
  await runAll<MembershipJob, MembershipResult>({
    program: new URL('./job-worker.ts', import.meta.url),
    jobs,
    nameOf,
    onResult: (job, { outcome, isRepeatable }) => {
      const known = outcomes.get(groupOf(job)) ?? []
      outcomes.set(groupOf(job), known)
      known[plan.seeds.indexOf(job.seed)] = outcome
      if (!isRepeatable) unlike.push(job)
      progress.step(!isRepeatable)
    },
  })
  const elapsedMs = Math.round(performance.now() - startedMs)
  const all = statisticsOfAll(plan, outcomes)
  const judged = verdicts(all)
  const lines = [
    tableText(all),
    ...judged.map(verdictText),
    ...unlike.map((job) => `  NOT REPEATABLE  ${nameOf(job)}`),
    `${(elapsedMs / 1000).toFixed(1)} s of real time`,
  ]
  const text = `${lines.join('\n')}\n`
  process.stdout.write(text)
  if (plan.reportFile !== undefined) writeFileSync(plan.reportFile, text)
  if (isJson) process.stdout.write(`${jsonLine(plan, all, elapsedMs)}\n`)
  return unlike.length === 0 && judged.every(({ isMet }) => isMet) ? 0 : 1
}

/** The longest jobs come first, so that no core is busy alone at the end. */
function jobsOf({ nodes, cases, hours, seeds, isTwice }: MembershipPlan): MembershipJob[] {
  return [...nodes]
    .sort((a, b) => b - a)
    .flatMap((size) =>
      cases.flatMap((name) => seeds.map((seed) => ({ name, nodes: size, seed, hours, isTwice }))),
    )
}

function statisticsOfAll(
  plan: MembershipPlan,
  outcomes: ReadonlyMap<string, readonly Outcome[]>,
): CaseStatistics[] {
  return plan.nodes.flatMap((nodes) =>
    plan.cases.flatMap((name) => {
      const [first, ...others] = outcomes.get(groupOf({ name, nodes })) ?? []
      return first === undefined ? [] : [{ name, nodes, ...statisticsOf(addUp([first, ...others])) }]
    }),
  )
}

function jsonLine({ nodes }: MembershipPlan, all: readonly CaseStatistics[], elapsedMs: number): string {
  return JSON.stringify({
    scenario: 'membership',
    nodes: nodes.length === 1 ? nodes[0] : nodes,
    cases: all.map((one) => ({ ...one, profile: PROFILE })),
    elapsedMs,
  })
}

const groupOf = ({ name, nodes }: Pick<MembershipJob, 'name' | 'nodes'>): string => `${name} ${nodes}`

const nameOf = (job: MembershipJob): string => `${groupOf(job)} seed ${job.seed}`
