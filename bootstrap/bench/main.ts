/** `npm run bench`: see `options.ts` for the options, and docs/internals/benchmarks.md for what is measured and why. */

import { rm } from 'node:fs/promises'
import { reportArray, reportArrayScale } from './array.ts'
import { reportArrayFiles } from './array-files.ts'
import { reportBackup } from './backup.ts'
import type { Bench, Report } from './bench.ts'
import { reportCompanion } from './companion.ts'
import { reportEditRun } from './edit-run.ts'
import { reportFacade } from './facade.ts'
import { reportFiles } from './files.ts'
import { reportInterrupt } from './interrupt.ts'
import { reportFailover, reportHistory, reportLeases } from './lock-benches.ts'
import { benchFolder, describeMachine } from './machine.ts'
import { reportDetect, reportIdle } from './mesh-benches.ts'
import { reportModelCopy } from './model-copy.ts'
import { reportModels } from './models.ts'
import { type BenchName, type BenchOptions, readOptions } from './options.ts'
import { reportPage } from './page.ts'
import { reportPlacement } from './placement.ts'
import { reportPython } from './python.ts'
import { reportQueue } from './queue.ts'
import { reportRuns } from './runs.ts'
import { reportSchedules } from './schedules.ts'
import { reportScrape } from './scrape.ts'
import { reportShell } from './shell.ts'
import { reportSoak } from './soak.ts'
import { reportStart } from './start.ts'
import { reportCancel, reportTasks } from './task-benches.ts'
import { reportTaskHistory } from './task-history.ts'
import { reportTracing } from './tracing.ts'
import { reportWan } from './wan.ts'

const REPORTS: Record<BenchName, (bench: Bench) => Promise<Report>> = {
  leases: reportLeases,
  facade: reportFacade,
  failover: reportFailover,
  history: reportHistory,
  'task-history': reportTaskHistory,
  start: reportStart,
  idle: reportIdle,
  soak: reportSoak,
  detect: reportDetect,
  tasks: reportTasks,
  cancel: reportCancel,
  array: reportArray,
  'array-scale': reportArrayScale,
  'array-files': reportArrayFiles,
  interrupt: reportInterrupt,
  placement: reportPlacement,
  queue: reportQueue,
  shell: reportShell,
  page: reportPage,
  companion: reportCompanion,
  files: reportFiles,
  'edit-run': reportEditRun,
  runs: reportRuns,
  wan: reportWan,
  schedules: reportSchedules,
  backup: reportBackup,
  scrape: reportScrape,
  models: reportModels,
  'model-copy': reportModelCopy,
  python: reportPython,
  tracing: reportTracing,
}

/** Steps that end what the bench has started, in reverse order. */
const undo: (() => Promise<void>)[] = []

async function cleanUp(): Promise<void> {
  for (const step of undo.splice(0).reverse()) await step()
}

/** With `--json` the lines for people go to standard error, so that standard output contains only JSON. */
const sayer = (json: boolean) => (line: string) => {
  const stream = json ? process.stderr : process.stdout
  stream.write(`${line}\n`)
}

async function run(options: BenchOptions): Promise<void> {
  const say = sayer(options.json)
  const folder = await benchFolder(options.dir)
  undo.push(() => rm(folder, { recursive: true, force: true }))
  const machine = await describeMachine(folder)
  say(
    `${machine.cores} cores of ${machine.cpu}; a block is on disk after ${machine.fsyncP50Ms} ms (p99 ${machine.fsyncP99Ms} ms)`,
  )
  const started: Bench['started'] = async (group) => {
    undo.push(() => group.end())
    await group.start()
    return group
  }
  const report = await REPORTS[options.bench]({ options, folder, say, started })
  if (options.json) process.stdout.write(`${JSON.stringify({ bench: options.bench, ...report, machine })}\n`)
}

process.once('SIGINT', () => void cleanUp().then(() => process.exit(130)))

try {
  await run(readOptions(process.argv.slice(2)))
} catch (failure) {
  process.stderr.write(`bench: ${failure instanceof Error ? failure.message : String(failure)}\n`)
  process.exitCode = 1
} finally {
  await cleanUp()
}
