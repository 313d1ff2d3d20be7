/**
 * What a command reads at home is on the worker or named, and what it writes is at home or named (ADR 0144). `strace` is the oracle.
 * `LAYOUTS=50` draws that many for each test, and `FIRST_SEED` others.
 */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { formMesh } from '../../bootstrap/testbeds/form-mesh.ts'
import type { TaskId } from '../../src/base/index.ts'
import type { TaskView } from '../../src/node/control/index.ts'
import { untilConnected } from './support/conditions.ts'
import { canRunLaptopAndDesk, LaptopAndDesk } from './support/laptop-and-desk.ts'
import { TracedRun, type Verdict } from './support/traced-run.ts'
import { isInstalled } from './support/window.ts'

const LAYOUTS = Number(process.env['LAYOUTS'] ?? 5)
const FIRST_SEED = Number(process.env['FIRST_SEED'] ?? 1)
const TIMEOUT_MS = 300_000 + LAYOUTS * 30_000
const AT_ONCE = 3
/** A result outside the home folder is only named, and so is a file that is written into a data set. */
const NAMED_SHARE_MAX = 0.15
const LONG_LEASES = { POPULI_LEASE_TTL_MS: '120000' }

/** Each test has seeds of its own. @param offset tells the tests apart. */
function drawRuns(mesh: LaptopAndDesk, offset: number, isTypedOnly = (_seed: number) => false): TracedRun[] {
  const seeds = Array.from({ length: LAYOUTS }, (_, at) => offset + FIRST_SEED + at)
  const runs = seeds.map((seed) => new TracedRun(mesh, seed, isTypedOnly(seed)))
  onTestFinished(() => runs.forEach((run) => void run.remove()))
  return runs
}

async function mapRuns<Result>(
  runs: readonly TracedRun[],
  step: (run: TracedRun, at: number) => Promise<Result>,
): Promise<Result[]> {
  const [waiting, results] = [runs.entries(), [] as Result[]]
  const work = async () => {
    for (const [at, run] of waiting) results[at] = await step(run, at)
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  return results
}

/** A notice has only its first few paths. `--dry-run` has the others. */
async function runAndJudge(run: TracedRun, options: string): Promise<Verdict> {
  await run.trace()
  const ran = await run.typeCommand(`populi run --on desk --files ${options} --`)
  if (!/the project names .* and \d+ more/.test(ran.err)) return run.judge(ran)
  const plan = await run.typeCommand(`populi run --on desk --files --dry-run ${options} --`)
  return run.judge({ ...ran, err: `${ran.err}${/^Stays here until.*(\n .*)+/m.exec(plan.out)?.[0]}` })
}

/** @returns the share of the used paths that were only named. */
function expectNoFaults(verdicts: readonly Verdict[]): number {
  const sum = (key: 'there' | 'named') => verdicts.reduce((total, one) => total + one[key], 0)
  if (process.env['LAYOUTS']) process.stderr.write(`${sum('there')} paths there, ${sum('named')} named\n`)
  const faults = verdicts.flatMap((one) => one.faults)
  if (faults.length > 0) expect.fail(faults.join('\n\n'))
  return sum('named') / (sum('there') + sum('named'))
}

const canRun = canRunLaptopAndDesk() && isInstalled('strace')

describe.runIf(canRun)('3 real nodes, a worker that can mount', { timeout: TIMEOUT_MS }, () => {
  let mesh: LaptopAndDesk
  let nas: DemoNode

  beforeAll(async () => {
    mesh = new LaptopAndDesk('allowed', LONG_LEASES)
    nas = new DemoNode(join(mesh.folder, 'ann'), 'nas', LONG_LEASES)
    await formMesh(nas, [mesh.desk, mesh.laptop], () => undefined)
    await untilConnected([nas, mesh.desk, mesh.laptop])
  })
  afterAll(() => nas.end('SIGTERM').then(() => mesh.end()))

  it('with both answers, nearly all is as at home, and the rest is named', async () => {
    const verdicts = await mapRuns(drawRuns(mesh, 0), (run) => runAndJudge(run, '--inputs all'))
    expect(expectNoFaults(verdicts)).toBeLessThan(NAMED_SHARE_MAX)
  })

  it('without an answer, all that is missing is named', async () => {
    expectNoFaults(await mapRuns(drawRuns(mesh, 10_000), (run) => runAndJudge(run, '')))
  })

  it('through a keeper, the same holds while the laptop is off', async () => {
    const [user, runs] = [mesh.openShell(), drawRuns(mesh, 20_000)]
    const submit = 'populi submit --keeper nas --on desk'
    const gate = await user.out(`${submit} -- sh -c "$WAIT"`)
    const submitted = await mapRuns(runs, async (run) => {
      await run.trace()
      return run.typeCommand(`${submit} --after ${gate} --files --inputs all --`)
    })
    // A slow hand-over goes on after `submit`. A task with a data set needs its source beyond that.
    const [laptop, independent] = [controlClient(mesh.laptop.dataDir), [] as string[]]
    for (const task of submitted.map(({ out }) => out as TaskId)) {
      const isKept = ({ submitter, needsThisNode }: TaskView) => submitter === 'nas' && !needsThisNode
      await expect.poll(() => laptop.task(task)).toSatisfy(isKept)
      if ((await laptop.awaitedDatasets({ task })).names.length === 0) independent.push(task)
    }
    expect(independent.length, submitted.map(({ err }) => err).join('')).toBeGreaterThan(LAYOUTS / 2)
    await mesh.laptop.end('SIGTERM')
    await user.does('touch $GATE')
    for (const task of independent) await nas.call(['wait', task])
    await mesh.laptop.up()
    await untilConnected([nas, mesh.desk, mesh.laptop])

    const verdicts = await mapRuns(runs, async (run, at) => {
      const { out: task, err } = submitted[at] ?? expect.unreachable()
      const [waited, logs] = [await run.type(`populi wait ${task}`), await run.type(`populi logs ${task}`)]
      return run.judge({ code: waited.code, out: logs.out, err: err + waited.out + waited.err + logs.err })
    })
    expect(expectNoFaults(verdicts)).toBeLessThan(NAMED_SHARE_MAX)
  })
})

describe.runIf(canRun)('2 real nodes, a worker without user namespaces', { timeout: TIMEOUT_MS }, () => {
  it('with both answers, a path is replaced, named or refused', async () => {
    const mesh = new LaptopAndDesk('forbidden')
    onTestFinished(() => mesh.end())
    await mesh.start()
    // Most other layouts are refused before they run.
    const runs = drawRuns(mesh, 30_000, (seed) => seed % 4 !== 0)
    expectNoFaults(await mapRuns(runs, (run) => runAndJudge(run, '--inputs all')))
  })
})
