/**
 * Runs seeds of a scenario until a run fails, and prints the seed and the checker. Prints nothing when all of them pass.
 * `run-mutations.ts` starts this program with a mutation (`preload.ts`).
 *
 * Usage: node find-seed.ts SCENARIO CHECKER|any SEED...
 */
import { present } from '../../src/base/index.ts'
import { runSeed } from '../run-seed.ts'
import { scenarioNamed } from '../scenarios/index.ts'

const [name, checker, ...seeds] = process.argv.slice(2)
const scenario = scenarioNamed(present(name, 'SCENARIO'))
for (const seed of seeds.map(Number)) {
  const { violation } = await runSeed({ scenario, seed, isTraced: false })
  if (violation === undefined || (checker !== 'any' && checker !== violation.checker)) continue
  process.stdout.write(`${seed} ${violation.checker}\n`)
  break
}
