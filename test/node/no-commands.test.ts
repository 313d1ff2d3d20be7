/** Whole nodes in virtual time, of which `a` is a Mac. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { TaskScene } from './support/task-scene.ts'
import { TEST_CONFIG } from './support/virtual-mesh.ts'

let scene: TaskScene
beforeEach(async () => {
  scene = await TaskScene.start()
  scene.mesh.kill('a')
  await scene.mesh.boot('a', { runsNoCommands: true })
  await scene.mesh.time.run(2 * TEST_CONFIG.leaseTtlMs)
})
afterEach(() => scene.judge())

it('3 nodes: a task that would fall back to the Mac waits for its worker instead', async () => {
  const submission = await scene.running(['sleep', '2000'], { on: 'b', attached: false, fallback: 'local' })
  scene.mesh.kill('b')
  await scene.mesh.time.until('it waits', () => submission.task.record.state === 'queued')
  await scene.mesh.boot('b')
  expect(await scene.finish(submission)).toMatchObject({ state: 'completed', attempts: 2 })
  expect(scene.spans(submission.task.taskId).map(({ at }) => at)).toEqual(['b', 'b'])
})

it('3 nodes: the Mac refuses its own task, and the offer of a node that takes it for a worker', async () => {
  const own = await scene.finish(scene.submit(['sleep', '1'], { on: 'a' }))
  expect(own).toMatchObject({ state: 'failed', reason: 'worker_runs_no_commands' })
  // The records of this test do not say that it is a Mac.
  const request = { argv: ['sleep', '1'], cwd: undefined, env: {}, on: 'a', timeoutMs: undefined }
  const offered = await scene.finish(
    scene.mesh.get('b').node.submitter.submit({ ...request, fallback: 'none' }),
  )
  expect(offered).toMatchObject({ state: 'failed', reason: 'offer_refused', starts: 0 })
})
