/**
 * Shows that the simulations would find the mistakes of the catalogue. Each mutation runs in its own process, with the seed that caught it
 * last. A change of the product can change what a seed does, so other seeds are tried when that one passes.
 */
import { execFile } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { SerialQueue } from '../../src/os/index.ts'
import { runSeed } from '../run-seed.ts'
import { scenarioNamed } from '../scenarios/index.ts'
import type { Mutation } from './mutation.ts'
import type { Caught } from './seeds.ts'

/** Numbers of seeds. Most mutations are caught by the first few, and each process takes a second to start. */
const BATCHES = [8, 24, 32, 64, 64, 64] as const
/** Time after which a batch with a hanging mutant is given up. */
const BATCH_MS_MAX = 300_000

export interface MutationCase {
  readonly mutation: Mutation
  readonly remembered: Caught | undefined
  /** The checker that must object. Without it, any one may. */
  readonly checker: string | undefined
}

/** Finds the first of `seeds` with which a run fails. */
export type FindSeed = (
  run: { readonly scenario: string; readonly mutation?: string; readonly checker?: string | undefined },
  seeds: readonly number[],
) => Promise<Pick<Caught, 'seed' | 'checker'> | undefined>

export const listCases = (mutations: readonly Mutation[], rows: readonly Caught[]): readonly MutationCase[] =>
  mutations.flatMap((mutation): MutationCase[] => {
    const own = rows.filter((row) => row.mutation === mutation.name)
    if (own.length === 0) return [{ mutation, remembered: undefined, checker: undefined }]
    return own.map((row) => {
      const isFirst = rows.find(({ checker }) => checker === row.checker) === row
      return { mutation, remembered: row, checker: isFirst ? row.checker : undefined }
    })
  })

/** Runs as many cases at once as there are cores. */
export async function runMutations(
  cases: readonly MutationCase[],
  findSeed: FindSeed,
  onResult: (one: MutationCase, caught: Caught | undefined) => void,
): Promise<void> {
  const controls = new Map<string, ReturnType<FindSeed>>()
  /** A seed that also fails without the mutation is no evidence. */
  const passesUnmutated = async (scenario: string, seed: number): Promise<boolean> => {
    const key = `${scenario} ${seed}`
    if (!controls.has(key)) controls.set(key, findSeed({ scenario }, [seed]))
    return (await controls.get(key)) === undefined
  }
  const search = async (one: MutationCase): Promise<Caught | undefined> => {
    const mutation = one.mutation.name
    for (const { scenario, seeds } of listBatches(one))
      while (seeds.length > 0) {
        const found = await findSeed({ scenario, mutation, checker: one.checker }, seeds)
        if (found === undefined) break
        if (await passesUnmutated(scenario, found.seed)) return { mutation, scenario, ...found }
        seeds.splice(0, seeds.indexOf(found.seed) + 1)
      }
    return undefined
  }
  const waiting = cases.values()
  const lane = async (): Promise<void> => {
    for (const one of waiting) onResult(one, await search(one))
  }
  await Promise.all(Array.from({ length: availableParallelism() }, lane))
}

/** After the remembered seed come a few seeds of every scenario, and only then many of any. */
function* listBatches({
  mutation,
  remembered,
}: MutationCase): Generator<{ scenario: string; seeds: number[] }> {
  if (remembered !== undefined) yield { scenario: remembered.scenario, seeds: [remembered.seed] }
  let from = 1
  for (const length of BATCHES) {
    for (const scenario of new Set([remembered?.scenario ?? [], mutation.scenarios].flat()))
      yield { scenario, seeds: Array.from({ length }, (_, at) => from + at) }
    from += length
  }
}

const PROGRAM = fileURLToPath(new URL('./find-seed.ts', import.meta.url))
/** A larger initial heap saves garbage collections in a short run. */
const LARGE_HEAP = ['--min-semi-space-size=64', '--initial-old-space-size=512']
const PRELOAD = fileURLToPath(new URL('./preload.ts', import.meta.url))

/** @throws when the mutation is stale, or the simulator is broken. */
export const findFailingSeed: FindSeed = (run, seeds) =>
  (run.mutation === undefined ? findUnmutatedSeed : findSeedInProcess)(run, seeds)

/** A run takes every unhandled rejection of the process for its own, so only one runs at a time. */
const unmutatedRuns = new SerialQueue()

/** This process has the unmutated code already. */
const findUnmutatedSeed: FindSeed = ({ scenario }, seeds) =>
  unmutatedRuns.run(async () => {
    for (const seed of seeds) {
      const { violation } = await runSeed({ scenario: scenarioNamed(scenario), seed, isTraced: false })
      if (violation !== undefined) return { seed, checker: violation.checker }
    }
    return undefined
  })

const findSeedInProcess: FindSeed = async ({ mutation, scenario, checker = 'any' }, seeds) => {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [...LARGE_HEAP, '--import', PRELOAD, PROGRAM, scenario, checker, ...seeds.map(String)],
    { env: { ...process.env, POPULI_MUTATION: mutation }, timeout: BATCH_MS_MAX, killSignal: 'SIGKILL' },
  ).catch((failure: { killed?: boolean }) => {
    if (failure.killed !== true) throw failure
    return { stdout: '' }
  })
  const [seed, by] = stdout.trim().split(' ')
  return by === undefined ? undefined : { seed: Number(seed), checker: by }
}
