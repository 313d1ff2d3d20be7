/** Tasks are submitted at `a`, and run on the four cores of `b`. */

import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { LimitsRequest } from '../../../src/node/control/index.ts'
import { changeLimits } from '../../../src/node/submitter/limit-changes.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { timeoutMsOf } from '../../../src/task/index.ts'
import { SizedMesh } from '../support/sized-mesh.ts'
import type { Options } from '../support/task-scene.ts'

let mesh: SizedMesh
beforeEach(async () => {
  mesh = await SizedMesh.start(['a', 'b', 'c'], { b: { cores: 4 } })
})
afterEach(() => mesh.judge())

async function submit(line: string, options: Options, cores = 1) {
  const task = mesh.submit('a', line, { cores }, { on: 'b', ...options })
  await mesh.time.run(2000)
  return task
}

/** @returns the message of its error. */
async function change({ task }: Submission, request: LimitsRequest) {
  const { node, time } = mesh.scene.mesh.get('a')
  let result: string | undefined
  changeLimits(node, time, task.taskId, request).then(
    () => (result = 'changed'),
    ({ message }) => (result = message),
  )
  await mesh.time.until('it is answered', () => result !== undefined, 20_000)
  return result
}

const listSeconds = () => mesh.spansAt('b').map(({ from, to = 0 }) => Math.round((to - from) / 1000))

test.each([
  [5000, 9000],
  [60_000, 4000],
  [undefined, 4000],
])('3 nodes: a running task with the limit %s ends at its new limit %s', async (before, timeoutMs) => {
  const task = await submit('forever', { timeoutMs: before })
  expect(await change(task, { timeoutMs })).toBe('changed')
  expect(await mesh.scene.finish(task)).toMatchObject({ reason: 'timed_out' })
  expect(listSeconds()).toEqual([timeoutMs / 1000])
})

test('3 nodes, the submitter crashes: the running, waiting and later members of an array have the new limit', async () => {
  const array = await submit('forever', { timeoutMs: 5000, array: { indices: [[1, 4]] } }, 2)
  expect(await change(array, { timeoutMs: 8000 })).toBe('changed')
  await mesh.scene.finish(await mesh.scene.restart(array.task.taskId))
  expect(listSeconds()).toEqual([8, 8, 8, 8])
})

test.each([
  ['has run for more than 1 s', 1000, () => undefined],
  ['its worker b does not answer', 9000, () => mesh.scene.cut('ab')],
])('3 nodes: nothing changes if "%s"', async (why, timeoutMs, prepare) => {
  const task = await submit('forever', { timeoutMs: 20_000, attached: false })
  prepare()
  expect(await change(task, { timeoutMs })).toMatch(new RegExp(`was not changed: .*${why}`))
  expect(timeoutMsOf(task.task.record.work)).toBe(20_000)
  mesh.scene.heal()
  await mesh.scene.finish(task)
  expect(listSeconds()).toEqual([20])
})

test('3 nodes: a limit that ends the command while it is written counts as changed', async () => {
  await submit('forever', {})
  const { worker } = mesh.scene.mesh.get('b').node
  const [attempt = expect.fail()] = worker.attemptTable.live
  const handle = attempt.handle.bind(attempt)
  vi.spyOn(attempt, 'handle').mockImplementationOnce((event) =>
    handle(event).then(() => attempt.stop('timeout')),
  )
  const request = { attempt: attempt.key, timeoutMs: 2001, isTrial: false }
  const [reply] = await Promise.all([
    worker.changeTimeout(attempt.task.submitter, request),
    mesh.time.run(500),
  ])
  expect(reply).toBe('accepted')
})

test('3 nodes: an ended task has no limits to change, and only an array has --at-once', async () => {
  const task = await submit('sleep 3000', {})
  expect(await change(task, { atOnce: 2 })).toContain('is for arrays')
  await mesh.scene.finish(task)
  expect(await change(task, { timeoutMs: 9000 })).toContain('it has ended')
})

test.each([
  [undefined, 1, false, [1, 2, 3, 4, 1, 1, 1, 1]],
  [8, 2, false, [1, 2, 3, 4, 2, 2, 2, 2]],
  [8, 1, true, [1, 2, 3, 4, 1, 1, 1, 1]],
  [1, 3, false, [1, 2, 3, 3, 3, 3, 3, 3]],
])('3 nodes: --at-once goes from %s to %s, with a restart: %s', async (before, atOnce, restarts, most) => {
  let array = await submit('sleep 5000', { array: { indices: [[1, 8]], atOnce: before } })
  expect(await change(array, { atOnce })).toBe('changed')
  // A field without a value would reach clients as `null`, which they refuse.
  expect(array.task.record.demand).not.toHaveProperty('noWait')
  if (restarts) array = await mesh.scene.restart(array.task.taskId)
  expect(await mesh.scene.finish(array)).toMatchObject({ state: 'completed' })
  const spans = mesh.spansAt('b')
  const running = spans.map(({ from }, at) => spans.slice(0, at + 1).filter(({ to = 0 }) => to > from).length)
  expect(running.filter((count, at) => count > (most[at] ?? 0))).toEqual([])
  expect(Math.max(...running.slice(4))).toBe(atOnce)
})
