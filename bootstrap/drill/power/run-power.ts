/** Cuts the power of real nodes, and checks that nothing acknowledged is lost (docs/internals/drills.md). */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { setup as bundleSources } from '../../testbeds/bundle.ts'
import type { Say } from '../../testbeds/form-mesh.ts'
import { compilePreload } from '../../testbeds/power/disk-calls.ts'
import { DrillFailure } from '../drill-failure.ts'
import { isInside, run, runInside } from '../isolation.ts'
import { cutBackup, cutCopy, cutSecret, cutSetting } from './command-scenes.ts'
import { Cut } from './cut.ts'
import { cutDataset } from './dataset-scene.ts'
import { formHousehold, type Household, removeHousehold } from './household.ts'
import type { PowerOptions } from './options.ts'
import type { Plan, SceneName } from './plan.ts'
import { cutCheckpoint, cutDownload, cutEnd, cutRun, cutUpload, inProject } from './task-scenes.ts'

const SCENES: Record<SceneName, (cut: Cut) => Promise<void>> = {
  upload: inProject(cutUpload),
  checkpoint: inProject(cutCheckpoint),
  end: inProject(cutEnd),
  download: inProject(cutDownload('plain')),
  array: inProject(cutDownload('array')),
  run: inProject(cutRun),
  'copy-out': cutCopy('out'),
  'copy-in': cutCopy('in'),
  backup: cutBackup,
  setting: cutSetting,
  secret: cutSecret,
  dataset: cutDataset,
}

/** It only decides when a hanging cut is reported, and is longer than a lease. */
const CUT_TIMEOUT_MS = 240_000
/** The disks are in memory, and grow by up to 2 GB in so many cuts. */
const CUTS_PER_MESH_MAX = 50

interface Verdict extends Plan {
  readonly ok: boolean
  readonly moment: string | undefined
  readonly violation: string | undefined
  readonly tookMs: number
}

export async function drillPower(options: PowerOptions, say: Say): Promise<number> {
  if (process.getuid?.() !== 0) throw new DrillFailure('the power drill needs root, to mount loop devices')
  if (!isInside()) {
    const removeBundle = process.env['TESTED_PROGRAM'] === undefined ? await bundleSources() : undefined
    return runInside().finally(removeBundle)
  }
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const cuts = await playAll(options, folder, say).catch((failure: unknown) => {
    say(`drill: ${explain(failure)}\nIt needs loop devices, cc, ip and mkfs.ext4. Its logs are in ${folder}`)
    // The nodes that have started would keep the process alive.
    return process.exit(2)
  })
  const failed = cuts.filter(({ ok }) => !ok).length
  say(`${cuts.length} cuts in ${Math.round(process.uptime())} s, ${failed} failed`)
  if (failed === 0) await rm(folder, { recursive: true, force: true })
  if (options.json) process.stdout.write(`${JSON.stringify({ ok: failed === 0, cuts })}\n`)
  return failed === 0 ? 0 : 1
}

/** A failed cut may have damaged its mesh, so the next one gets a new mesh. */
async function playAll({ plans, withoutSync }: PowerOptions, folder: string, say: Say): Promise<Verdict[]> {
  const library = join(folder, 'disk-calls.so')
  await compilePreload(library)
  await run('ip', ['link', 'set', 'lo', 'up'])
  const verdicts: Verdict[] = []
  while (verdicts.length < plans.length) {
    const done = verdicts.length
    const logs = join(folder, `mesh-${done}`)
    const preload = { library, withoutSync, root: join(logs, 'disks') }
    const site = { preload, logs, compileCache: join(folder, 'compile-cache') }
    const household = await formHousehold(site)
    for (const plan of plans.slice(done, done + CUTS_PER_MESH_MAX)) {
      const verdict = await play(plan, household, logs)
      verdicts.push(verdict)
      say(formatVerdict(verdict, logs))
      if (!verdict.ok) break
    }
    await removeHousehold(household, site, verdicts.at(-1)?.ok === false)
  }
  return verdicts
}

async function play(plan: Plan, household: Household, logs: string): Promise<Verdict> {
  const startedAt = performance.now()
  const over = new AbortController()
  const cut = new Cut(plan, household, logs, over.signal)
  const playing = cut.switchAllOn().then(() => SCENES[plan.scene](cut))
  const violation = await Promise.race([
    playing.then(() => undefined, explain),
    sleep(CUT_TIMEOUT_MS, undefined, { signal: over.signal }).then(() => `timeout at the step: ${cut.step}`),
  ])
  over.abort()
  const tookMs = Math.round(performance.now() - startedAt)
  return { ...plan, ok: violation === undefined, moment: cut.moment, violation, tookMs }
}

const explain = (failure: unknown): string => (failure instanceof Error ? failure.message : String(failure))

function formatVerdict(verdict: Verdict, logs: string): string {
  const { ok, seed, scene, victims, moment = 'not cut', violation, tookMs, ...details } = verdict
  const line = `seed ${seed}, ${scene}: ${victims.join(' and ')} ${moment}, ${tookMs} ms`
  if (ok) return `ok   ${line}`
  return [`FAIL ${line}`, violation, JSON.stringify(details), `logs and files are in ${logs}`].join(
    '\n       ',
  )
}
