/** Hand-overs in which journals and verdicts are dropped, or an answer takes very long. `crash-points.test.ts` has the ordinary ones. */
import { expect, test } from 'vitest'
import { LIMITS, present } from '../../../src/base/index.ts'
import { HandOverScene, TASK } from './hand-over-scene.ts'

const FOREVER = { argv: ['forever'] }

/** The keeper takes the task, and the link breaks before it can say so. */
async function takenUnheard(request = {}): Promise<HandOverScene> {
  const scene = await HandOverScene.start()
  scene.after('nas writes the verdict', () => scene.mesh.link('notebook', 'nas', false))
  void scene.add(request).then(() => scene.sync())
  await scene.mesh.time.until('it starts', () => scene.executions.started === 1)
  expect(scene.entry?.state).toBe('offered')
  return scene
}

test('a refused task does not start again when the laptop crashes with its note, and then drops it from its journal', async () => {
  const scene = await HandOverScene.start()
  const { time } = scene.mesh
  scene.lends = false
  scene.after('notebook writes the task', () => scene.crash('notebook'))
  void scene.add().then(() => scene.sync())
  await time.until('it is back', () => scene.mesh.get('notebook').life === 2)
  scene.submission('notebook')?.cancel()
  await time.until('it ends', () => scene.submission('notebook')?.isSettled === true)
  scene.at('notebook').dropEnded()
  await time.run(10_000)
  expect(scene.submission('notebook')).toBeUndefined()
  expect(scene.executions.started).toBe(0)
  expect(scene.entry).toBeUndefined()
})

test('a keeper does not start a task again that its journal has dropped', async () => {
  const scene = await takenUnheard()
  const { mesh } = scene
  await mesh.time.until('it ends', () => scene.submission('nas')?.isSettled === true)
  scene.at('nas').dropEnded()
  await mesh.time.run(10)
  scene.crash('nas')
  mesh.restore('notebook', 'nas')
  await mesh.time.until('the note is closed', () => scene.entry?.state === 'over')
  expect(scene.executions.started).toBe(1)
  expect(scene.entry?.task.error).toBe('its keeper nas does not know it any more')
})

test('a keeper that has dropped the verdict too finds the task in its history', async () => {
  const scene = await takenUnheard()
  const { mesh } = scene
  await mesh.time.until('it ends', () => scene.submission('nas')?.isSettled === true)
  scene.at('nas').dropEnded()
  const remembered = present(scene.at('nas').history.get(TASK), 'the dropped task')
  void mesh.get('nas').meta.remove([`verdict/${TASK}`])
  await mesh.time.run(10)
  scene.crash('nas')
  await mesh.time.run(1000)
  scene.at('nas').history.set(TASK, remembered)
  mesh.restore('notebook', 'nas')
  await mesh.time.until('the note is closed', () => scene.entry?.state === 'over')
  expect(scene.executions.started).toBe(1)
  expect(scene.entry?.task.state).toBe('completed')
})

test('a clock that jumps ahead gives up no unanswered task', async () => {
  const scene = await takenUnheard(FOREVER)
  const { mesh } = scene
  Object.assign(mesh.get('notebook').time, { wallAheadMs: 2 * LIMITS.handOverMsMax })
  await mesh.time.run(60_000)
  mesh.restore('notebook', 'nas')
  await mesh.time.until('it is answered', () => scene.entry?.state === 'kept')
  expect(scene.executions).toEqual({ started: 1, running: 1 })
})

test('a task that was unanswered for a month by both clocks is cancelled when its keeper is back', async () => {
  const scene = await takenUnheard(FOREVER)
  const { mesh } = scene
  const atUnixMs = mesh.time.wall() - LIMITS.handOverMsMax
  void scene.at('notebook').handOvers.change(TASK, (entry) => ({ ...entry, atUnixMs }))
  await mesh.time.run(60_000)
  mesh.restore('notebook', 'nas')
  await mesh.time.until('it is cancelled', () => scene.entry?.task.state === 'cancelled')
  expect(scene.executions).toEqual({ started: 1, running: 0 })
})

test('a forced cancel reaches the keeper within seconds of its return', async () => {
  const scene = await takenUnheard(FOREVER)
  const { mesh } = scene
  const laptop = scene.at('notebook')
  void laptop.withdraw(TASK).then(() => laptop.giveUp(TASK))
  await mesh.time.until('it is given up', () => scene.entry?.state === 'over')
  mesh.restore('notebook', 'nas')
  await mesh.time.until('nothing runs', () => scene.executions.running === 0, 10_000)
  expect(scene.submission('nas')?.task.record.cancelRequested).toBe(true)
})

test('a refusal fails a task whose user has named the keeper', async () => {
  const scene = await HandOverScene.start()
  scene.lends = false
  void scene.add({ keeper: 'nas' }).then(() => scene.sync())
  await scene.mesh.time.until('it ends', () => scene.entry?.state === 'over')
  expect(scene.entry?.task).toMatchObject({
    state: 'failed',
    error: expect.stringContaining('does not lend'),
  })
  expect(scene.journals.size).toBe(0)
})
