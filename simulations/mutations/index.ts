/** mutations: deliberate bugs, and the command that shows which checker finds each. */
import type { Mutation } from './mutation.ts'
import { findFailingSeed, listCases, runMutations } from './run-mutations.ts'
import { readSeeds, writeSeeds } from './seeds.ts'

export interface MutationOptions {
  readonly mutations: readonly Mutation[]
  /** Only one mutation for each checker. */
  readonly isQuick: boolean
  /** New seeds are written to `seeds.json`. */
  readonly saves: boolean
  readonly isJson: boolean
}

/** `npm run sim -- --mutations`. @returns the exit code, which is 0 if every mutation was caught. */
export async function showMutations(options: MutationOptions): Promise<number> {
  const { isQuick, saves, isJson } = options
  const rows = [...readSeeds()]
  const cases = listCases(options.mutations, rows).filter(({ checker }) => !isQuick || checker !== undefined)
  const width = Math.max(...cases.map(({ mutation }) => mutation.name.length))
  const progress = isJson ? process.stderr : process.stdout
  const mutations = cases.map(({ mutation }) => ({ name: mutation.name, caughtBy: null as string | null }))
  await runMutations(cases, findFailingSeed, (one, caught) => {
    const { name, why } = one.mutation
    if (caught === undefined) return void progress.write(`${name.padEnd(width)}  NOT CAUGHT: ${why}\n`)
    mutations[cases.indexOf(one)] = { name, caughtBy: caught.checker }
    const isNew = caught.seed !== one.remembered?.seed || caught.scenario !== one.remembered.scenario
    const hint = isNew && !saves ? ' (a new seed; --save remembers it)' : ''
    progress.write(
      `${name.padEnd(width)}  ${caught.checker}, ${caught.scenario} seed ${caught.seed}${hint}\n`,
    )
    rows[one.remembered === undefined ? rows.length : rows.indexOf(one.remembered)] = caught
    if (saves) writeSeeds(rows)
  })
  const uncaught = mutations.filter(({ caughtBy }) => caughtBy === null).map(({ name }) => name)
  process.stdout.write(
    isJson
      ? `${JSON.stringify({ mutations, uncaught })}\n`
      : `${mutations.length - uncaught.length} of ${mutations.length} mutations were caught\n`,
  )
  return uncaught.length === 0 ? 0 : 1
}
