/** `npm run faults`: see docs/internals/simulations.md. */
import { spawnSync } from 'node:child_process'
import { parseArgs } from 'node:util'
import { installMutation } from '../../simulations/mutations/install.ts'
import { present } from '../../src/base/index.ts'
import { CORPUS } from './corpus.ts'
import { MUTATIONS } from './mutations.ts'

const print = (line: string) => process.stdout.write(`${line}\n`)
const text = { type: 'string' } as const
const { values } = parseArgs({
  options: {
    scene: text,
    way: text,
    seed: text,
    every: text,
    at: text,
    mutation: text,
    corpus: { type: 'boolean' },
  },
})

if (values.mutation === 'all') {
  const run = (name: string) =>
    spawnSync(process.execPath, [...process.execArgv, import.meta.filename, '--mutation', name], {
      stdio: 'inherit',
    })
  process.exit(
    Object.keys(MUTATIONS)
      .map(run)
      .every(({ status }) => status === 0)
      ? 0
      : 1,
  )
}
const mutation =
  values.mutation === undefined
    ? undefined
    : { name: values.mutation, ...present(MUTATIONS[values.mutation], 'that mutation') }
if (mutation) installMutation(mutation)

const seed = Number(values.seed ?? 1)
const { search } = await import('./search.ts')
const counts = { runs: 0, faults: 0, failed: 0 }
const asked = {
  scenes: values.scene?.split(','),
  ways: values.way?.split(','),
  seed,
  every: Number(values.every ?? 1),
  at: values.at === undefined ? undefined : Number(values.at),
}
async function* play() {
  for (const part of values.corpus ? CORPUS : [mutation?.search]) yield* search({ ...asked, ...part })
}
for await (const { scene, world } of play()) {
  const { fault: { way = 'once', at = 0 } = {}, struck, violations, lines, calls } = world
  counts.runs += 1
  counts.faults += Number(struck !== undefined)
  if (values.at !== undefined) print(lines.join('\n'))
  if (at === 0 && !mutation) print(`${scene}: ${calls.writes.length} writes, ${calls.reads.length} reads`)
  if (violations.length === 0) continue
  counts.failed += 1
  print(
    `--scene ${scene} --way ${way} --at ${at} --seed ${seed} (${struck ?? 'no fault'}): ${violations.join('; ')}`,
  )
  if (mutation) break
}
if (mutation) print(`${mutation.name}: ${counts.failed ? 'found' : 'MISSED'} in ${counts.runs} runs`)
else print(`${counts.runs} runs with ${counts.faults} faults, ${counts.failed} failed`)
process.exit(counts.failed === (mutation ? 1 : 0) ? 0 : 1)
