/** `--grace` in virtual time. Leases last 3 s, and the commands use their whole grace period. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { resourcesSchema } from '../../src/base/index.ts'
import { sleep } from '../../src/node/index.ts'
import { asksForResources, readGraceMs, type Work } from '../../src/task/index.ts'
import { type Options, TaskScene } from './support/task-scene.ts'

const GRACE_MS = 20_000
const demand = { resources: { grace: GRACE_MS } }

it('checkpoints bring a default, a value from outside is checked, and neither counts as a resource', () => {
  const work = { command: { files: { checkpoint: 'ck' } } } as unknown as Work
  expect(readGraceMs(work, {})).toBe(30_000)
  expect([0, -1, 1e12].map((grace) => resourcesSchema.safeParse({ grace }).success)).toEqual([
    true,
    false,
    false,
  ])
  expect(asksForResources({ demand })).toBe(false)
})

describe('3 voters: a task with a grace period', () => {
  let scene: TaskScene

  beforeEach(async () => {
    scene = await TaskScene.start()
    await scene.leadByC()
  })

  afterEach(() => scene.judge())

  const start = (options: Options = {}) => scene.running(['forever'], { attached: false, demand, ...options })

  async function measureEndMs(): Promise<number> {
    const { time } = scene.mesh
    const from = time.now()
    await time.until(
      'it has ended',
      () => scene.mesh.get('b').executor.spans[0]?.to !== undefined,
      2 * GRACE_MS,
    )
    return time.now() - from
  }

  it.each([true, false])('has all of it after a cancel (attached: %s)', async (attached) => {
    const task = await start({ attached })
    task.cancel()
    expect(await measureEndMs()).toBeGreaterThanOrEqual(GRACE_MS)
    expect(await scene.finish(task)).toMatchObject({ state: 'cancelled' })
  })

  it('has all of it when its node stops', async () => {
    await start({ fallback: 'none' })
    void scene.mesh.get('b').node.stop(sleep(scene.mesh.time, 3000))
    expect(await measureEndMs()).toBeGreaterThanOrEqual(GRACE_MS)
  })

  it('ends with its lease when its worker is cut off while it saves', async () => {
    await start({ fallback: 'local', timeoutMs: 1000 })
    await scene.mesh.time.run(5000)
    scene.cut('ab', 'bc')
    expect(await measureEndMs()).toBeLessThan(3000)
  })

  it('loses the rest of it when remote work is switched off', async () => {
    const task = await start()
    task.cancel()
    await scene.mesh.time.run(5000)
    scene.mesh.get('b').node.worker.endTasksOfOthers()
    expect(await measureEndMs()).toBeLessThan(1100)
  })
})
