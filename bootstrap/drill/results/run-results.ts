/** Breaks disks and processes under tasks with files, and checks that no result is lost (docs/internals/drills.md). */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, parseArgs } from 'node:util'
import { setup as bundleSources } from '../../testbeds/bundle.ts'
import type { Say } from '../../testbeds/form-mesh.ts'
import { drawnSeed, wholeNumber } from '../cell-options.ts'
import { DrillFailure } from '../drill-failure.ts'
import { isInside, run, runInside } from '../isolation.ts'
import { USAGE } from '../usage.ts'
import { Faults } from './faults.ts'
import { drawPlan } from './plan.ts'
import { Round } from './round.ts'
import { playStory } from './story.ts'

interface ResultsOptions {
  readonly faults: number
  readonly seed: number
  readonly json: boolean
}

interface Verdict {
  readonly seed: number
  readonly faults: number
  readonly violations: readonly string[]
  readonly ok: boolean
}

/** @param argv arguments after `results`. @throws DrillFailure when the options are invalid. */
export function readResultsOptions(argv: readonly string[]): ResultsOptions {
  try {
    const { faults, seed, json } = parseArgs({
      args: [...argv],
      options: {
        faults: { type: 'string', default: '50' },
        seed: { type: 'string', default: drawnSeed() },
        json: { type: 'boolean', default: false },
      },
    }).values
    return { faults: wholeNumber('faults', faults), seed: wholeNumber('seed', seed), json }
  } catch (cause) {
    throw new DrillFailure(`${cause instanceof Error ? cause.message : String(cause)}\n\n${USAGE}`)
  }
}

export async function drillResults(options: ResultsOptions, say: Say): Promise<number> {
  if (process.getuid?.() !== 0) throw new DrillFailure('the results drill needs root, to mount loop devices')
  if (!isInside()) {
    const removeBundle = process.env['TESTED_PROGRAM'] === undefined ? await bundleSources() : undefined
    return runInside().finally(removeBundle)
  }
  await run('ip', ['link', 'set', 'lo', 'up'])
  const folder = await mkdtemp(join(tmpdir(), 'populi-drill-'))
  const rounds: Verdict[] = []
  let faults = 0
  while (faults < options.faults) {
    const verdict = await playRound(options.seed + rounds.length, folder, say).catch((failure: unknown) => {
      say(`drill: ${inspect(failure)}\nIt needs loop devices and mkfs.ext4. Its logs are in ${folder}`)
      // The nodes that have started would keep the process alive.
      return process.exit(2)
    })
    rounds.push(verdict)
    faults += verdict.faults
  }
  const failed = rounds.filter(({ ok }) => !ok).length
  say(`${faults} faults in ${rounds.length} rounds and ${Math.round(process.uptime())} s, ${failed} failed`)
  await rm(failed === 0 ? folder : join(folder, 'compile-cache'), { recursive: true, force: true })
  if (options.json) process.stdout.write(`${JSON.stringify({ ok: failed === 0, faults, rounds })}\n`)
  return failed === 0 ? 0 : 1
}

async function playRound(seed: number, folder: string, say: Say): Promise<Verdict> {
  const startedAtMs = performance.now()
  const round = new Round(drawPlan(seed), folder)
  const faults = new Faults(round)
  await round.open()
  void round.attempt(faults.watchNodes())
  await round.attempt(playStory(round, faults))
  if (round.violations.size > 0)
    await Promise.all(
      [['status'], ['tasks'], ['files', '--on', 'desk']].map((args) => round.attempt(round.type(args))),
    )
  await round.close()

  const violations = [...round.violations]
  const ok = violations.length === 0
  const seconds = Math.round((performance.now() - startedAtMs) / 1000)
  const line = `seed ${seed}, keeper ${round.plan.keeper}: ${faults.struck} faults, ${seconds} s`
  if (ok) await rm(round.logs, { recursive: true })
  say(
    ok
      ? `ok   ${line}`
      : [`FAIL ${line}`, ...violations, `the transcript and the logs are in ${round.logs}`].join('\n       '),
  )
  return { seed, faults: faults.struck, violations, ok }
}
