/** The command line of `npm run sim`. */
import { parseArgs } from 'node:util'
import { CodedError, LIMITS } from '../../src/base/index.ts'
import { CASES, type MembershipPlan, PROFILE } from '../membership/index.ts'
import { MUTATIONS } from '../mutations/catalogue.ts'
import type { MutationOptions } from '../mutations/index.ts'
import type { Mutation } from '../mutations/mutation.ts'
import { isScenario, SCENARIOS } from '../scenarios/index.ts'

const SEEDS_DEFAULT = 100
const RELEASE_SEEDS_DEFAULT = 300
/** `tasks` and `keepers` have the most interleavings. A seed of `laptop` is a whole day, and one of `wrong-clock` costs several of `tasks`. */
const RELEASE_SEEDS: Readonly<Record<string, number>> = {
  tasks: 2000,
  keepers: 2000,
  'wrong-clock': 100,
  laptop: 2,
}
/** Seeds have 32 bits. Larger numbers would repeat earlier seeds. */
const SEED_MAX = 2 ** 32 - 1
/** Largest number of members in one simulated mesh, which is that of a real one. */
const NODES_MAX = LIMITS.rosterMax
/** One year. */
const HOURS_MAX = 8766

export type Options =
  | { readonly mode: 'help' }
  | {
      readonly mode: 'seeds'
      readonly scenario: string
      readonly from: number
      readonly count: number
      readonly isTwice: boolean
      readonly isJson: boolean
    }
  | {
      readonly mode: 'release'
      readonly from: number
      readonly batches: readonly { readonly scenario: string; readonly count: number }[]
      readonly isTwice: boolean
      readonly isJson: boolean
    }
  | { readonly mode: 'one'; readonly scenario: string; readonly seed: number; readonly isJson: boolean }
  | { readonly mode: 'membership'; readonly plan: MembershipPlan; readonly isJson: boolean }
  | ({ readonly mode: 'mutations' } & MutationOptions)
  | { readonly mode: 'replay'; readonly file: string; readonly isJson: boolean }

export const USAGE = `npm run sim -- --scenario NAME [--seeds N] [--from S] [--twice] [--json]
npm run sim -- --scenario NAME --seed S      one seed; if it fails, its timeline is written
npm run sim -- --release --from S [--scenario NAME,…] [--seeds N] [--json]
                                             every scenario with the seeds that a release needs, or at most N
npm run sim -- --replay FILE                 repeats a recorded run
npm run sim -- --mutations [--only NAME,…] [--save] [--json]
                                             shows which checker catches each deliberate bug; --save remembers new seeds
npm run sim -- --mutations --quick [--json]  the same with one bug for each checker

scenarios:
${SCENARIOS.map(({ name, summary }) => `  ${name.padEnd(20)}${summary}`).join('\n')}

npm run sim -- --scenario membership [--nodes N,…] [--case NAME,…|all] [--hours H]
               [--seed S] [--seeds N] [--twice] [--report FILE] [--json]
    measures the failure detector: time to detect, false deaths, traffic
    cases:
${CASES.map(({ name, summary }) => `    ${name.padEnd(18)}${summary}`).join('\n')}

docs/internals/simulations.md says what is simulated, what is checked, and how to add a scenario.
`

/** @throws CodedError `input.invalid` */
export function parseOptions(argv: readonly string[]): Options {
  const values = read(argv)
  const isJson = values.json ?? false
  if (values.help) return { mode: 'help' }
  const { quick: isQuick = false, save: saves = false } = values
  if (values.mutations)
    return { mode: 'mutations', mutations: mutationsNamed(values.only), isQuick, saves, isJson }
  if (values.replay !== undefined) return { mode: 'replay', file: values.replay, isJson }
  if (values.release) return parseRelease(values)
  const scenario = values.scenario ?? 'authority'
  if (scenario === 'membership') return { mode: 'membership', plan: membershipPlan(values), isJson }
  if (!isScenario(scenario))
    throw invalid('--scenario', scenario, [...SCENARIOS.map(({ name }) => name), 'membership'].join(', '))
  if (values.seed !== undefined)
    return { mode: 'one', scenario, seed: whole('--seed', values.seed, 0), isJson }
  return {
    mode: 'seeds',
    scenario,
    from: whole('--from', values.from ?? '1', 0),
    count: whole('--seeds', values.seeds ?? String(SEEDS_DEFAULT), 1),
    isTwice: values.twice ?? false,
    isJson,
  }
}

function read(argv: readonly string[]) {
  try {
    return parseArgs({
      args: [...argv],
      options: {
        scenario: { type: 'string' },
        seeds: { type: 'string' },
        from: { type: 'string' },
        seed: { type: 'string' },
        replay: { type: 'string' },
        release: { type: 'boolean' },
        mutations: { type: 'boolean' },
        only: { type: 'string' },
        quick: { type: 'boolean' },
        save: { type: 'boolean' },
        nodes: { type: 'string' },
        hours: { type: 'string' },
        case: { type: 'string' },
        profile: { type: 'string' },
        report: { type: 'string' },
        twice: { type: 'boolean' },
        json: { type: 'boolean' },
        help: { type: 'boolean', short: 'h' },
      },
    }).values
  } catch {
    throw invalid('arguments', argv.join(' '), 'the options that --help lists')
  }
}

function parseRelease(values: ReturnType<typeof read>): Options {
  const countMax = whole('--seeds', values.seeds ?? String(SEED_MAX), 1)
  return {
    mode: 'release',
    // A default would repeat the seeds of the last release.
    from: whole('--from', values.from ?? '', 0),
    batches: among('--scenario', values.scenario ?? 'all', SCENARIOS).map((scenario) => ({
      scenario,
      count: Math.min(countMax, RELEASE_SEEDS[scenario] ?? RELEASE_SEEDS_DEFAULT),
    })),
    isTwice: values.twice ?? false,
    isJson: values.json ?? false,
  }
}

function membershipPlan(values: ReturnType<typeof read>): MembershipPlan {
  const hours = values.hours === undefined ? undefined : Number(values.hours)
  if (hours !== undefined && !(hours > 0 && hours <= HOURS_MAX))
    throw invalid('--hours', values.hours ?? '', `more than 0, at most ${HOURS_MAX}`)
  // Scripts name the profile, although there is only one.
  among('--profile', values.profile ?? PROFILE, [{ name: PROFILE }])
  return {
    nodes: (values.nodes ?? '10').split(',').map((text) => whole('--nodes', text, 2, NODES_MAX)),
    cases: among('--case', values.case ?? 'all', CASES),
    hours,
    seeds: Array.from(
      { length: whole('--seeds', values.seeds ?? '1', 1) },
      (_, at) => whole('--seed', values.seed ?? '1', 0) + at,
    ),
    isTwice: values.twice ?? false,
    reportFile: values.report,
  }
}

function mutationsNamed(text: string | undefined): readonly Mutation[] {
  if (text === undefined) return MUTATIONS
  const asked = among('--only', text, MUTATIONS)
  return MUTATIONS.filter(({ name }) => asked.includes(name))
}

/** Reads a list of known names, or `all`. */
function among(field: string, text: string, known: readonly { readonly name: string }[]): readonly string[] {
  const names = known.map(({ name }) => name)
  if (text === 'all') return names
  const asked = text.split(',')
  if (asked.every((name) => names.includes(name))) return asked
  throw invalid(field, text, `all, or some of ${names.join(', ')}`)
}

function whole(field: string, text: string, min: number, max = SEED_MAX): number {
  const value = Number(text)
  if (/^\d+$/.test(text) && value >= min && value <= max) return value
  throw invalid(field, text, `a whole number from ${min} to ${max}`)
}

const invalid = (field: string, got: string, accepts: string): CodedError =>
  new CodedError('input.invalid', { field, got, accepts })
