import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** Tests of these folders leave nothing behind in their process, so the next file can use it and its loaded modules. */
const LIGHT = [
  'authority',
  'base',
  'cli',
  'contract',
  'features',
  'http',
  'mdns',
  'membership',
  'net',
  'node',
  'placement',
  'raft',
  'simulations',
  'store',
  'task',
  'telemetry',
  'tidy',
  'words',
].map((room) => `test/${room}/**/*.test.ts`)

/**
 * `npm test` leaves these files out, so that it ends within four minutes on two idle cores. `npm run test:long` runs them, and
 * `npm run test:all` and CI run all tests. A new test belongs here when it starts nodes as processes, or when its file takes more than fifteen seconds.
 */
const LONG = [
  // Whole nodes as processes; test/smoke shows their main job in `npm test`.
  'test/e2e/**/*.test.ts',
  // Real processes that crash, hang or leave children behind.
  'test/exec/losses.test.ts',
  'test/exec/functions/hosts.test.ts',
  'test/exec/functions/inline.test.ts',
  // The short form of the benchmarks.
  'test/bootstrap/bench/bench.test.ts',
  'test/bootstrap/bench/load-process.test.ts',
  // A thousand damaged stores, each opened.
  'test/store/two-bytes.test.ts',
  // More seeds, and runs that failed once; test/simulations/runs.test.ts has a seed of each scenario.
  'test/simulations/corpus.test.ts',
  'test/simulations/more-runs.test.ts',
  'test/node/group-faults.test.ts',
  // Ten thousand cron patterns, against another implementation.
  'test/features/schedules/crontab.test.ts',
  'test/simulations/membership/targets.test.ts',
  // For each checker a deliberate bug that it has to find.
  'test/simulations/mutations/quick.test.ts',
]

/** Today's version in one mesh with each released one. */
const UPGRADE = 'test/upgrade/**/*.test.ts'

/** The packages of `npm run release`, installed as a new user would. */
const PACKAGES = 'test/packages/**/*.test.ts'

/** The page of `populi dashboard`, in Chromium. */
const PAGE = 'test/page/**/*.test.ts'

/** Long files start first, so that both workers finish at about the same time. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ moduleId }: TestSpecification): boolean =>
      /test\/(simulations|bootstrap|e2e|smoke)\//.test(moduleId)
    const sorted = await super.sort(files)
    return [...sorted.filter(isLong), ...sorted.filter((file) => !isLong(file))]
  }
}

export default defineConfig({
  test: {
    // A deadline only decides when a hung test is reported, never whether a slow one passes, so it is generous: on two cores that 30 other
    // programs use as well, three nodes take minutes to start.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 120_000 } },
    maxWorkers: 2,
    setupFiles: ['test/setup.ts'],
    sequence: { sequencer: LongestFirst },
    env: {
      // Programs that tests start share their compiled sources, instead of compiling them in a thousand processes.
      NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/populi'),
      // The nodes of tests take no sleep locks on the machine of a developer.
      POPULI_KEEP_AWAKE: 'false',
      // Times for people are local.
      TZ: 'UTC',
    },
    projects: [
      { extends: true, test: { name: 'rooms', include: LIGHT, exclude: LONG, isolate: false } },
      {
        extends: true,
        test: {
          name: 'programs',
          include: ['test/**/*.test.ts'],
          exclude: [...LIGHT, ...LONG, UPGRADE, PACKAGES, PAGE],
        },
      },
      { extends: true, test: { name: 'long', include: LONG } },
      { extends: true, test: { name: 'upgrade', include: [UPGRADE] } },
      // After the others, because some of them build `dist` anew.
      {
        extends: true,
        test: {
          name: 'page',
          include: [PAGE],
          globalSetup: 'test/page/support/build.ts',
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: { name: 'packages', include: [PACKAGES], globalSetup: 'test/packages/support/build.ts' },
      },
    ],
  },
})
