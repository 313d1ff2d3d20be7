/** The main line on this machine's card, against the same commands by hand (docs/internals/drills.md). */
import { mkdtemp, realpath, rm, writeFile } from 'node:fs/promises'
import { availableParallelism, cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { CHECKS, type Check, NEEDS } from './checks.ts'
import { MEASUREMENTS } from './measurements.ts'
import type { GpuOptions } from './options.ts'
import { type Ended, expect, Rig } from './rig.ts'

type Say = (text: string) => void

interface Verdict {
  readonly name: string
  readonly outcome: 'ok' | 'skip' | 'FAIL'
  readonly seen: string
  readonly tookS: number
}

/** A process that has opened a card takes up to this much of its memory. */
const PROCESS_MIB = 1024
const VERSIONS =
  'import importlib.metadata as m, sys; print("Python", sys.version.split()[0], *sorted(f"{d.name} {d.version}" for d in m.distributions() if d.name.split("-cuda1")[0] in ("torch", "jax", "cupy", "triton")), sep=", ")'

/** @param command the words that start populi. @returns the exit code. @throws DrillFailure */
export async function drillGpu(options: GpuOptions, command: readonly string[], say: Say): Promise<number> {
  const checks = [...CHECKS, ...MEASUREMENTS].filter(
    ({ name }) => options.only.length === 0 || options.only.some((part) => name.includes(part)),
  )
  expect(checks.length > 0, `no check has ${options.only.join(' or ')} in its name`)
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'populi-drill-')))
  const interrupt = new AbortController()
  for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => interrupt.abort())
  const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(options.minutes * 60_000)])
  const rig = new Rig(folder, command, signal)
  const verdicts: Verdict[] = []
  const beganAt = performance.now()
  try {
    const card = await rig.start(options.gpu)
    const packages = (await rig.startByHand(['python3', '-c', VERSIONS]).ended).out.trim()
    expect(packages.includes('torch'), 'python3 has no PyTorch. Activate an environment that has it')
    const machine = `${card.name}, ${availableParallelism()} cores of ${cpus()[0]?.model}; ${packages}`
    say(machine)
    await rig.untilFree()
    await rig.capture('idle')
    const lacks = await findLacks(rig)
    const isPossible = ({ needs = [] }: Check): boolean => !needs.some((need) => lacks.includes(need))
    const lanes = Math.min(availableParallelism(), Math.ceil(card.memoryMib / PROCESS_MIB / 4))
    const byHand = await runByHand(rig, checks.filter(isPossible), lanes)
    for (const check of checks) {
      const { name, needs } = check
      const verdict: Verdict = isPossible(check)
        ? await judge(rig, check, byHand.get(check) ?? [])
        : {
            name,
            outcome: 'skip',
            seen: `it needs ${needs?.find((need) => lacks.includes(need))}`,
            tookS: 0,
          }
      verdicts.push(verdict)
      say(`${verdict.outcome.padEnd(4)} ${name}: ${verdict.seen} [${verdict.tookS} s]`)
    }
    const report = { machine, tookS: measureSeconds(beganAt), verdicts, records: rig.records }
    await writeFile(options.report, `${JSON.stringify(report, undefined, 1).replaceAll(folder, '/drill')}\n`)
  } finally {
    await rig.stop()
  }
  const failed = verdicts.filter(({ outcome }) => outcome === 'FAIL').length
  say(
    `${verdicts.length} checks in ${measureSeconds(beganAt)} s, ${failed} failed. The report is ${options.report}`,
  )
  if (failed > 0) say(`the logs of the nodes are in ${folder}`)
  else await rm(folder, { recursive: true, force: true, maxRetries: 5 })
  return failed > 0 ? 1 : 0
}

const measureSeconds = (since: number): number => Math.round((performance.now() - since) / 1000)

async function findLacks(rig: Rig): Promise<readonly string[]> {
  const results = Object.entries(NEEDS).map(async ([need, argv]) =>
    (await rig.startByHand(argv).ended).code === 0 ? [] : need,
  )
  return (await Promise.all(results)).flat()
}

/** The commands run side by side, so JAX must not take three quarters of the card. */
async function runByHand(
  rig: Rig,
  checks: readonly Check[],
  lanes: number,
): Promise<ReadonlyMap<Check, readonly Ended[]>> {
  const results = new Map(checks.map((check) => [check, [] as Ended[]]))
  const jobs = checks
    .flatMap((check) => (check.listByHand?.(rig) ?? []).map((argv, at) => ({ check, argv, at })))
    .values()
  const work = async (): Promise<void> => {
    for (const { check, argv, at } of jobs)
      (results.get(check) ?? [])[at] = await rig.startByHand(argv, { XLA_PYTHON_CLIENT_PREALLOCATE: 'false' })
        .ended
  }
  await Promise.all(Array.from({ length: lanes }, work))
  return results
}

async function judge(rig: Rig, { name, run }: Check, byHand: readonly Ended[]): Promise<Verdict> {
  const beganAt = performance.now()
  try {
    await rig.untilFree()
    const seen = await run(rig, byHand)
    await rig.expectNoEvidence()
    return { name, outcome: 'ok', seen, tookS: measureSeconds(beganAt) }
  } catch (failure) {
    await rig.endAllWork()
    const seen = failure instanceof Error ? failure.message : String(failure)
    return { name, outcome: 'FAIL', seen, tookS: measureSeconds(beganAt) }
  }
}
