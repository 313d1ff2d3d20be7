/** The times that a user of a card waits for. A missed goal is reported, and fails no check. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buildCase, type Check } from './checks.ts'
import { type Ended, expect, expectSuccess, type Rig } from './rig.ts'

const ROUNDS = 5
const SEEDS = Array.from({ length: 16 }, (_, at) => String(at + 1))
const GOALS = { extraStartS: 0.3, gapS: 0.3, sharedPart: 0.4 } as const

const findMedian = (values: readonly number[]): number =>
  values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)] ?? Number.NaN

const compareWithGoal = (value: number, goal: number): string =>
  `goal ${goal}${value > goal ? ', missed' : ''}`

/** Seconds from the key press to the program's first line, and to its first kernel. */
async function timeStarts(
  run: (round: number) => Promise<Ended>,
): Promise<{ lineS: number; kernelS: number }> {
  const rounds: number[][] = []
  for (let round = 0; round < ROUNDS; round++) {
    const { out, beganUnixMs } = expectSuccess(await run(round))
    rounds.push(out.split(' ').map((time) => Number(time) - beganUnixMs / 1000))
  }
  const [lineS = 0, kernelS = 0] = [0, 1].map((at) =>
    findMedian(rounds.map((times) => times[at] ?? Number.NaN)),
  )
  return { lineS, kernelS }
}

async function measureFirstKernel(rig: Rig): Promise<string> {
  const ours = await timeStarts(async (round) => {
    await writeFile(join(rig.project, 'edited.txt'), `${round}`)
    return rig.run(buildCase('first_kernel'))
  })
  const byHand = await timeStarts(() => rig.startByHand(buildCase('first_kernel')).ended)
  const extraS = ours.kernelS - byHand.kernelS
  rig.records['first-kernel'] = { ours, byHand }
  return `${ours.kernelS.toFixed(2)} s, by hand ${byHand.kernelS.toFixed(2)} s: ${extraS.toFixed(2)} s more (${compareWithGoal(extraS, GOALS.extraStartS)}); to the program's first line, ${(ours.lineS - byHand.lineS).toFixed(2)} s more`
}

/** @returns its seconds, and those from the end of each member's process to the start of the next. */
async function runSweep(
  rig: Rig,
  out: string,
  options: readonly string[],
  byHand: readonly Ended[],
): Promise<{ tookS: number; gapsS: number[] }> {
  const argv = ['sh', 'member.sh', rig.data, out, '{seed}']
  const { tookMs } = expectSuccess(await rig.run(argv, [...options, '--grid', `seed=${SEEDS.join()}`]))
  const spans: number[][] = []
  for (const [at, seed] of SEEDS.entries()) {
    const read = (name: string): Promise<string> => readFile(join(rig.project, out, seed, name), 'utf8')
    const expected = byHand[at]?.out.trim()
    expect(
      (await read('weights.txt')) === expected,
      `seed ${seed} of ${out} differs from ${expected} by hand`,
    )
    spans.push((await read('times.txt')).split(' ').map(Number))
  }
  const [starts = [], ends = []] = [0, 1].map((at) =>
    spans.map((span) => span[at] ?? 0).sort((one, other) => one - other),
  )
  return { tookS: tookMs / 1000, gapsS: starts.slice(1).map((start, at) => start - (ends[at] ?? 0)) }
}

async function measureSweep(rig: Rig, byHand: readonly Ended[]): Promise<string> {
  const serial = await runSweep(rig, 'serial', [], byHand)
  expect(Math.min(...serial.gapsS) > 0, 'two members had the card at once')
  const shared = await runSweep(rig, 'shared', ['--share-gpu'], byHand)
  const gapS = findMedian(serial.gapsS)
  const part = shared.tookS / serial.tookS
  rig.records['sweep'] = { serial, shared }
  return `all as by hand; ${gapS.toFixed(2)} s between two members (${compareWithGoal(gapS, GOALS.gapS)}); ${serial.tookS.toFixed(1)} s, and ${shared.tookS.toFixed(1)} s with --share-gpu: ${part.toFixed(2)} (${compareWithGoal(part, GOALS.sharedPart)})`
}

export const MEASUREMENTS: readonly Check[] = [
  {
    name: 'sweep',
    listByHand: (rig) => SEEDS.map((seed) => ['sh', 'member.sh', rig.data, 'serial', seed]),
    run: measureSweep,
  },
  // It is the last, because its rounds by hand keep tasks from the card.
  { name: 'first kernel', run: measureFirstKernel },
]
