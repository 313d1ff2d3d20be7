/** Groups of all machines compete for three GPUs under random faults. `GROUP_SEEDS=300` tries more seeds. */
import { expect, it } from 'vitest'
import { present, Random } from '../../src/base/index.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import { GroupScene } from './support/group-scene.ts'
import type { VirtualMesh } from './support/virtual-mesh.ts'

const NAMES = ['a', 'b', 'c', 'd']
const SEEDS = Array.from({ length: Number(process.env['GROUP_SEEDS'] ?? 16) }, (_, at) => at + 1)

/** An endless command ends only if its group ends as a whole. */
const WORKS = [
  ['sleep 300', 'sleep 900'],
  ['lines 5 100', 'sleep 50', 'sleep 500'],
  ['forever', 'fail 400'],
  ['fail 10', 'forever', 'forever'],
]

const pick = <Item>(random: Random, items: readonly Item[]): Item =>
  present(items[Math.floor(random.float() * items.length)], 'an item')

/** @returns what ends the fault. */
function breakSomething(mesh: VirtualMesh, random: Random): () => unknown {
  const one = pick(random, NAMES)
  const other = pick(
    random,
    NAMES.filter((name) => name !== one),
  )
  const fault = pick(random, ['kill', 'kill', 'stop', 'cut', 'silence'])
  if (fault === 'kill') {
    mesh.kill(one)
    return () => mesh.boot(one)
  }
  if (fault === 'stop') {
    mesh.stop(one)
    return () => mesh.goOn(one)
  }
  if (fault === 'cut') mesh.link(one, other, false)
  else mesh.silenceOneWay(one, other)
  return () => mesh.restore(one, other)
}

it.each(SEEDS)(
  '4 machines, seed %i: every group ends as a whole, and no rank starts early or twice',
  async (seed) => {
    const random = new Random(seed)
    const scene = await GroupScene.start(NAMES)
    const { mesh } = scene
    const groups: { group: Submission; at: string; work: readonly string[] }[] = []
    for (let step = 0; step < 4; step++) {
      for (const at of [pick(random, NAMES), pick(random, NAMES)]) {
        const work = pick(random, WORKS)
        const group = scene.submit(work, { attached: pick(random, [true, false]) }, at)
        await mesh.time.until('it is accepted', () => group.onDisk !== undefined)
        groups.push({ group, at, work })
      }
      // Most faults come while the machines are agreeing.
      await mesh.time.run(pick(random, [0, 5, 10, 15, 20, 30, 40, 60, 100, 300]))
      const repair = breakSomething(mesh, random)
      if (step === 2) pick(random, groups).group.cancel()
      await mesh.time.run(pick(random, [20, 500, 5000]))
      await repair()
      await mesh.time.run(pick(random, [100, 4000]))
    }
    for (const { group, at, work } of groups) {
      const { state, finalResults, reason } = await scene.finish(group, at)
      const ranks = scene.startsOf(group).map(({ env }) => env['PET_NODE_RANK'])
      expect([finalResults, ranks]).toEqual([1, [...new Set(ranks)]])
      expect(reason).not.toBe('group_not_agreed')
      if (state === 'completed')
        expect([ranks.length, work.includes('forever')]).toEqual([work.length, false])
    }
    await scene.judge()
    expect((await scene.finish(scene.submit(['sleep 1', 'sleep 1', 'sleep 1']))).state).toBe('completed')
  },
)
