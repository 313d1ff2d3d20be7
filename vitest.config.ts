import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { listSkippedFiles } from './test/slices.ts'

/** These files replace modules, which needs vite. */
const MOCKING = [
  'test/features/doctor/cli.test.ts',
  'test/features/files/process/barrier.test.ts',
  'test/features/files/process/results.test.ts',
  'test/features/legacy/import-hub.test.ts',
]

/** These files change their process, so each gets one of its own. All others share one, and load the sources once. */
const ISOLATED = [
  'test/{exec,gpu,smoke}/**/*.test.ts',
  'test/pins/start-and-stop.test.ts',
  // A snapshot of the heap, and each start of a program, take as long as the process is large.
  'test/node/submitter/task-log-reader.test.ts',
  'test/features/files/process/modes.test.ts',
]

/** Node.js runs the sources itself, which is a tenth faster than through vite. */
const NATIVE = { experimental: { viteModuleRunner: false, nodeLoader: false } }

/**
 * `npm test` leaves these files out, so that it stays short, and `npm run test:long` runs them.
 * A new test belongs here when it starts nodes as processes, or when its file takes more than five seconds.
 */
const LONG = [
  // Whole nodes as processes; test/smoke shows their main job in `npm test`.
  'test/e2e/**/*.test.ts',
  // Real timeouts of seconds, with real processes and sockets.
  'test/node/worker/proven-executor.test.ts',
  'test/cli/{process,up-process}.test.ts',
  'test/features/forward/forwards.test.ts',
  'test/features/files/process/transfer.test.ts',
  'test/http/facade.test.ts',
  'test/net/{connections,demand}.test.ts',
  // Many random histories or inputs, of code whose single cases `npm test` has.
  'test/raft/safety.test.ts',
  'test/authority/{autopilot-properties,timing-world}.test.ts',
  'test/node/{nonsense,random-faults,virtual-members}.test.ts',
  'test/store/{level-processes,log-runs}.test.ts',
  'test/features/files/process/{as-at-home,cut-connections,ignored}.test.ts',
  'test/features/schedules/due-times.test.ts',
  // The short form of the benchmarks.
  'test/bootstrap/bench/bench.test.ts',
  'test/bootstrap/bench/load-process.test.ts',
  // A thousand damaged stores, each opened.
  'test/store/two-bytes.test.ts',
  // Whole simulations: some seeds of each scenario, and runs that failed once. `npm test` has whole nodes in virtual time in test/node.
  'test/simulations/{corpus,more-runs,runs,wrong-clock}.test.ts',
  'test/node/group-faults.test.ts',
  'test/features/keepers/crash-points.test.ts',
  // Ten thousand cron patterns, against another implementation.
  'test/features/schedules/crontab.test.ts',
  'test/simulations/membership/targets.test.ts',
]

/** Long tests that change their process. */
const LONG_ISOLATED = [
  // Whole nodes in the process of the test, for the effect of each option and setting.
  'test/node/task-options.test.ts',
  'test/settings/**/*.test.ts',
  // A whole node in the process of the test, whose timers the test fires.
  'test/node/slow-start.test.ts',
  // Real processes that crash, hang or leave children behind, and real timeouts.
  'test/exec/{command-starter,ending,hanging,losses,orphans,output}.test.ts',
  'test/exec/functions/{hosts,inline}.test.ts',
  'test/gpu/device-facts.test.ts',
  // Whole nodes in virtual time, with files processes in the process of the test.
  'test/write-faults/*.test.ts',
]

/** Today's version takes over from each released one. */
const UPGRADE = 'test/upgrade/**/*.test.ts'

/** The packages of `npm run release`, installed as a new user would. */
const PACKAGES = 'test/packages/**/*.test.ts'

/** The page of `populi dashboard`, in Chromium. */
const PAGE = 'test/page/**/*.test.ts'

/** Real tools in tiny projects, which `bootstrap/testbeds/projects/install.sh` installs. */
const PROJECTS = 'test/projects/**/*.test.ts'

const BUNDLE = 'bootstrap/testbeds/bundle.ts'

const REAL_NODES = {
  ...NATIVE,
  isolate: false,
  setupFiles: ['test/e2e/support/in-process-cli.ts'],
  expect: { poll: { interval: 200 } },
}

/** Files that wait or are long start first. Short ones that only compute come last, so that no core is idle at the end. */
const ORDER = [
  /test\/(exec|gpu|settings|smoke)\/|task-options/,
  /e2e\/(anywhere|folder-histories|interruptions|ray|rollout|servers)\.|net\/connections|data-folder|rolling-upgrade/,
  /test\/(bootstrap|e2e)\//,
  /./,
]

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => ORDER.findIndex((path) => path.test(moduleId))
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other))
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
    // A larger initial heap saves garbage collections while the sources load.
    execArgv: ['--min-semi-space-size=64', '--initial-old-space-size=512'],
    // Failures and a summary. `--reporter=default` lists the files too.
    reporters: ['minimal'],
    exclude: listSkippedFiles(),
    tags: [{ name: 'nightly', skip: true }],
    setupFiles: ['test/setup.ts'],
    sequence: { sequencer: LongestFirst },
    env: {
      // Programs that tests start share their compiled sources, instead of compiling them in a thousand processes.
      NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/populi'),
      // Python does the same, even where the environment switches that off, as many images do.
      PYTHONDONTWRITEBYTECODE: '',
      // With pyenv, tasks get the project's Python in any folder. Workers would install the packages of a developer's own.
      PYENV_VERSION: readFileSync(join(import.meta.dirname, '.python-version'), 'utf8').trim(),
      // The nodes of tests take no sleep locks on the machine of a developer.
      POPULI_KEEP_AWAKE: 'false',
      // Nor do they find the GPU in the processor of a developer's laptop.
      POPULI_GPU_SYSTEM_ROOT: '/nonexistent',
      // Nor do they dial the machines of a developer's tailnet.
      POPULI_TAILSCALE_SOCKET: '/nonexistent',
      // Times for people are local.
      TZ: 'UTC',
      // Container images set no locale, and tmux then draws with ASCII.
      LANG: 'C.UTF-8',
    },
    projects: [
      {
        extends: true,
        test: {
          name: 'modules',
          include: ['test/**/*.test.ts'],
          exclude: [...MOCKING, ...ISOLATED, ...LONG, ...LONG_ISOLATED, UPGRADE, PACKAGES, PAGE, PROJECTS],
          isolate: false,
          ...NATIVE,
        },
      },
      { extends: true, test: { name: 'programs', include: ISOLATED, exclude: LONG_ISOLATED, ...NATIVE } },
      { extends: true, test: { name: 'mocking', include: MOCKING } },
      { extends: true, test: { name: 'long', include: LONG, globalSetup: BUNDLE, ...REAL_NODES } },
      {
        extends: true,
        test: {
          name: 'long-programs',
          include: LONG_ISOLATED,
          globalSetup: BUNDLE,
          setupFiles: ['test/e2e/support/bundled-processes.ts'],
          expect: REAL_NODES.expect,
          ...NATIVE,
        },
      },
      {
        extends: true,
        test: {
          name: 'upgrade',
          include: [UPGRADE],
          globalSetup: [BUNDLE, 'test/upgrade/support/unpack-releases.ts'],
          ...REAL_NODES,
        },
      },
      { extends: true, test: { name: 'projects', include: [PROJECTS], globalSetup: BUNDLE, ...REAL_NODES } },
      // After the others, because some of them build `dist` anew.
      {
        extends: true,
        test: {
          name: 'page',
          include: [PAGE],
          globalSetup: ['test/page/support/build.ts', BUNDLE],
          sequence: { groupOrder: 1 },
          ...REAL_NODES,
        },
      },
      {
        extends: true,
        test: { name: 'packages', include: [PACKAGES], globalSetup: 'test/packages/support/build.ts' },
      },
    ],
  },
})
