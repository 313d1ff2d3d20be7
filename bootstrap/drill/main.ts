/** `npm run drill`: `options.ts` lists the options, and docs/internals/drills.md explains the drills. */

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EngineLab, type EngineName } from '../testbeds/containers/engine-lab.ts'
import { NODE_FLAGS } from '../testbeds/demo-node.ts'
import { drillAbsence } from './absence/run-absence.ts'
import { type Cell, runCell } from './cell.ts'
import type { CellOptions } from './cell-options.ts'
import { drillCrowd } from './crowd.ts'
import { DrillFailure } from './drill-failure.ts'
import type { Containers, Stage } from './drill-mesh.ts'
import { readFacadeOptions } from './facade/options.ts'
import { drillFacade } from './facade/run-facade.ts'
import { playFilesCell } from './files/files-cell.ts'
import { readFilesOptions } from './files/files-options.ts'
import { readGpuOptions } from './gpu/options.ts'
import { drillGpu } from './gpu/run-gpu.ts'
import { isInside, prepareWorld, runInside } from './isolation.ts'
import { judge, type Verdict } from './judge.ts'
import { readOptions } from './options.ts'
import { readOverlayOptions } from './overlay/overlay-options.ts'
import { drillOverlay, measure } from './overlay/run-overlay.ts'
import { readPowerOptions } from './power/options.ts'
import { drillPower } from './power/run-power.ts'
import { drillRebirth } from './rebirth.ts'
import { drillResults, readResultsOptions } from './results/run-results.ts'
import { type CellPlan, runCells } from './run-cells.ts'
import { drillTrip } from './trip/run-trip.ts'
import { USAGE } from './usage.ts'

function sayer(json: boolean) {
  const stream = json ? process.stderr : process.stdout
  return (text: string): void => void stream.write(`${text}\n`)
}

type Row = CellPlan['step']

/** Plays a table of steps and faults. */
async function drill<Step extends Row, Fault extends Row>(
  options: CellOptions<Step, Fault>,
  play: (plan: { step: Step; fault: Fault; seed: number }, stage: Stage) => Promise<Verdict>,
): Promise<number> {
  if (!isInside()) return runInside()
  const say = sayer(options.json)
  const cells = options.steps.flatMap((step) =>
    options.faults.flatMap((fault) =>
      Array.from({ length: options.repeat }, (_, turn) => ({ step, fault, seed: options.seed + turn })),
    ),
  )
  await prepareWorld()
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const containers = options.engine && (await startEngine(options.engine, folder))
  const startedAt = performance.now()
  const verdicts = await runCells({
    cells,
    play,
    folder,
    lanes: options.lanes,
    ttlMs: options.ttlMs,
    isIsolated: true,
    containers,
    onVerdict: (verdict) => say(lineOf(verdict)),
  })
  await containers?.lab.close()
  const failed = verdicts.filter(({ ok }) => !ok)
  const seconds = Math.round((performance.now() - startedAt) / 1000)
  say(`${verdicts.length} cells in ${seconds} s, ${failed.length} failed`)
  if (failed.length > 0 || options.keep) say(`the logs of the nodes are in ${folder}`)
  else await rm(folder, { recursive: true, force: true })
  if (options.json) process.stdout.write(`${JSON.stringify({ cells: verdicts.map(cellOf) })}\n`)
  return failed.length === 0 ? 0 : 1
}

async function startEngine(engine: EngineName, folder: string): Promise<Containers> {
  try {
    const lab = await EngineLab.open(true)
    await lab.give(folder)
    await lab.start(engine)
    return { lab, engine, folder }
  } catch (cause) {
    throw new DrillFailure(`this machine refuses ${engine}: ${String(cause)}`, { cause })
  }
}

function lineOf({ ok, step, fault, outcome, starts, turns, violations, tookMs, seed }: Verdict): string {
  const again = turns === 1 ? '' : `, turn ${turns}`
  const drawn = seed === undefined ? '' : `, seed ${seed}`
  const head = `${ok ? 'ok  ' : 'FAIL'} ${step} × ${fault}: ${outcome}, ${starts} started, ${tookMs} ms${again}${drawn}`
  return [head, ...violations.map((text) => `       ${text}`)].join('\n')
}

const cellOf = ({ step, fault, outcome, starts, finalResults, ok, seed }: Verdict) => ({
  step,
  fault,
  outcome,
  starts,
  finalResults,
  ok,
  seed,
})

/** Runs on plain loopback, because this drill only kills processes. */
async function facade(argv: readonly string[]): Promise<boolean> {
  const { minutes, seed, json } = readFacadeOptions(argv)
  const say = sayer(json)
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const verdict = await drillFacade({ folder, forMs: minutes * 60_000, seed, say })
  const { violations, ok, ...statistics } = verdict
  for (const text of violations) say(`FAIL ${text}`)
  say(
    Object.entries(statistics)
      .map(([name, value]) => `${name} ${value}`)
      .join(', '),
  )
  if (ok) await rm(folder, { recursive: true, force: true })
  else say(`the logs of the nodes are in ${folder}`)
  if (json) process.stdout.write(`${JSON.stringify(verdict)}\n`)
  return ok
}

async function overlay(argv: readonly string[]): Promise<number> {
  const rounds = readOverlayOptions(argv)
  if (!isInside()) return runInside()
  await prepareWorld()
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const say = sayer(false)
  const ok = rounds === undefined ? await drillOverlay(folder, say) : await measure(folder, rounds, say)
  if (ok) await rm(folder, { recursive: true, force: true })
  else say(`the logs of the nodes are in ${folder}`)
  return ok ? 0 : 1
}

/** Runs the bundled program, because the sources start too slowly for its figures. */
async function gpu(argv: readonly string[]): Promise<number> {
  const options = readGpuOptions(argv)
  const say = sayer(false)
  if (options.pack !== undefined) {
    const { packGpuDrill } = await import('./gpu/pack.ts')
    say(await packGpuDrill(options.pack))
    return 0
  }
  const { setup } = await import('../testbeds/bundle.ts')
  const removeBundle = process.env['TESTED_PROGRAM'] === undefined ? await setup() : undefined
  try {
    return await drillGpu(
      options,
      [process.execPath, ...NODE_FLAGS, process.env['TESTED_PROGRAM'] ?? ''],
      say,
    )
  } finally {
    await removeBundle?.()
  }
}

async function run(what: string | undefined, argv: readonly string[]): Promise<number> {
  switch (what) {
    case 'gpu':
      return gpu(argv)
    case 'tasks':
      return drill(readOptions(argv), async (cell: Cell, stage) => judge(await runCell(cell, stage)))
    case 'files':
      return drill(readFilesOptions(argv), playFilesCell)
    case 'absence':
      return drillAbsence(argv, sayer(false))
    case 'rebirth':
      return drillRebirth(argv, sayer(false))
    case 'crowd':
      return drillCrowd(argv, sayer(false))
    case 'facade':
      return (await facade(argv)) ? 0 : 1
    case 'overlay':
      return overlay(argv)
    case 'power': {
      const options = readPowerOptions(argv)
      return drillPower(options, sayer(options.json))
    }
    case 'results': {
      const options = readResultsOptions(argv)
      return drillResults(options, sayer(options.json))
    }
    case 'trip':
      return drillTrip(argv, sayer(false))
    default:
      throw new DrillFailure(USAGE)
  }
}

try {
  const [what, ...argv] = process.argv.slice(2)
  process.exitCode = await run(what, argv)
} catch (failure) {
  if (!(failure instanceof DrillFailure)) throw failure
  process.stderr.write(`drill: ${failure.message}\n`)
  process.exitCode = 2
}
