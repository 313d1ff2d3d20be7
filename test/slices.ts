/** Which nightly tests a default stage of `.ci/run` leaves out: all but those of one slice of the files (ADR 0098). */
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'

/** `.ci/run` has this number too. */
const SLICES = 10
/** With this one, the slices take about the same time. */
const SEED = 11_721
/** It repeats `npm ci`, the demo and `npm test`, which takes as long as two slices. */
export const IN_NO_SLICE = 'test/packages/newcomer.test.ts'

export const ROOT = join(import.meta.dirname, '..')

/** @param file relative to the repository. */
export const skipsNightlyTests = (file: string, { SHORT_RUN, SLICE } = process.env): boolean =>
  SHORT_RUN === '1' && (file === IN_NO_SLICE || `${crc32(file, SEED) % SLICES}` !== SLICE)

export const listSkippedFiles = (env = process.env): string[] =>
  globSync(NIGHTLY_FILES, { cwd: ROOT }).filter((file) => skipsNightlyTests(file, env))

/** The files that have only nightly tests. */
export const NIGHTLY_FILES = [
  // Short forms of benchmarks and drills.
  'test/bootstrap/bench/{bench,load-process}.test.ts',
  'test/e2e/{drill,facade-drill,files-drill}.test.ts',
  // More seeds and inputs, for code of which the default stages have some.
  'test/simulations/{corpus,more-runs,wrong-clock,membership/targets}.test.ts',
  'test/authority/autopilot-properties.test.ts',
  'test/node/{group-faults,nonsense,random-faults,virtual-members}.test.ts',
  'test/features/{keepers/crash-points,schedules/crontab}.test.ts',
  'test/store/two-bytes.test.ts',
  // Further combinations of features, faults and outside programs.
  'test/e2e/{desktops,guest-containers,guest-reach,restart-always,terminal-failures,wsl}.test.ts',
  'test/e2e/{examples,image-folder,model-copy,model-servers,started-models,trained-models}.test.ts',
  'test/e2e/{experiments,fetched-files,gpu-builds,keepers,lost-servers,server-updates,star}.test.ts',
  'test/page/{anywhere,appearance,bad-day,morning,queue}.test.ts',
  'test/e2e/legacy/{bridge,three-nodes}.test.ts',
  // Real nodes for operations whose rules `npm test` checks in virtual time or with fakes.
  'test/e2e/{away,background,backup,events,expel,fleet,mesh-file,problems,reactions}.test.ts',
  'test/e2e/{missing-paths,rejoin,reused-node-id,rollout,saving,takeover,top,votes,waking}.test.ts',
  // What single features of the releases have stored. Each release keeps a test of its data directory in the default stages.
  'test/upgrade/{arrays,files,guests,keeper-copy}.test.ts',
  'test/upgrade/{private-inputs,node-packages,own-keys,python}.test.ts',
  // Further builds and systems.
  'test/e2e/package.test.ts',
  'test/packages/{all-platforms,awake,image,limits,newcomer,restarts}.test.ts',
]
