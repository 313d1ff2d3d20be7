/** Tasks are submitted at `a`, and take turns on the one core of `b`. */

import { afterEach, beforeEach, expect, test } from 'vitest'
import type { SteerRequest } from '../../../src/node/control/index.ts'
import { addRunningMembers } from '../../../src/node/submitter/array-members.ts'
import { steerTask } from '../../../src/node/submitter/steering.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { buildTaskView } from '../../../src/node/submitter/task-views.ts'
import { SizedMesh } from '../support/sized-mesh.ts'
import type { Options } from '../support/task-scene.ts'

let mesh: SizedMesh
beforeEach(async () => {
  mesh = await SizedMesh.start(['a', 'b', 'c'], { b: { cores: 1 } })
})
afterEach(() => mesh.judge())

const submitter = () => mesh.scene.mesh.get('a').node.submitter
const submit = (NAME: string, options: Options = {}, line = 'sleep 2000', at = 'a') =>
  mesh.submit(at, line, { cores: 1 }, { on: 'b', env: { NAME }, ...options })
const started = () =>
  mesh
    .spansAt('b')
    .map(({ env }) => env['NAME'])
    .join('')
async function enqueue(...asked: Parameters<typeof submit>) {
  const task = submit(...asked)
  await mesh.time.run(200)
  return task
}
const steer = ({ task }: Submission, request: SteerRequest) =>
  Promise.all([steerTask(mesh.scene.mesh.get('a').node, task.taskId, request), mesh.time.run(50)])

test('3 nodes, the core becomes free while the submitter is down: order and holds survive', async () => {
  await enqueue('A')
  const [held, plain, next] = [await enqueue('B'), await enqueue('C'), await enqueue('D')]
  await steer(held, { isHeld: true })
  await steer(next, { priority: 'next' })
  await mesh.scene.finish(await mesh.scene.restart(plain.task.taskId, 5000))
  await mesh.time.run(5000)
  expect(started()).toBe('ADC')
  await steer(held, { isHeld: false })
  await mesh.time.run(2000)
  expect(started()).toBe('ADCB')
})

test('3 nodes: a new task does not take a free core from a waiting one with a higher priority', async () => {
  await enqueue('A')
  const urgent = await enqueue('B')
  await steer(urgent, { priority: 200, isHeld: true })
  await mesh.time.run(5000)
  const released = steerTask(mesh.scene.mesh.get('a').node, urgent.task.taskId, { isHeld: false })
  await Promise.all([released, mesh.scene.finish(submit('C'))])
  expect(started()).toBe('ABC')
})

test('3 nodes: a new priority also counts in the line at the worker', async () => {
  await enqueue('A', {}, 'sleep 5000')
  const other = await enqueue('B', {}, 'sleep 10', 'c')
  await mesh.time.run(1500)
  const own = await enqueue('C')
  await mesh.time.run(1500)
  await steer(own, { priority: 200 })
  await mesh.scene.finish(other)
  expect(started()).toBe('ACB')
})

test('3 nodes, with a restart: a held array lets its running member finish, and starts no other', async () => {
  const before = await enqueue('A', { name: 'sweep', array: { indices: [[1, 4]] } })
  await steer(before, { isHeld: true })
  expect(addRunningMembers(buildTaskView(before.task.record), submitter()).waits).toBe(
    'is held, and has 0 of 4 members completed; running: sweep[1] on b',
  )
  const array = await mesh.scene.restart(before.task.taskId)
  await mesh.time.run(20_000)
  expect(started()).toBe('A')
  expect(array.task.record.array?.next).toBeLessThan(4)
  await steer(array, { isHeld: false })
  expect([(await mesh.scene.finish(array)).state, started()]).toEqual(['completed', 'AAAA'])
})

test('3 nodes: a running task, a member, and passing priority 255 are refused', async () => {
  const running = await enqueue('A')
  const array = await enqueue('B', { array: { indices: [[1, 2]] }, demand: { priority: 255 } })
  const tasks = [running, ...submitter().membersOf(array.task.taskId), await enqueue('C')]
  const codes = tasks.map(({ task }) =>
    steerTask(mesh.scene.mesh.get('a').node, task.taskId, { priority: 'next' }).catch(({ code }) => code),
  )
  expect(await Promise.all(codes)).toEqual([
    'task.not_waiting',
    'task.queued_as_member',
    'task.no_higher_priority',
  ])
})

test.each([undefined, 10])(
  '3 nodes, --at-once %s: an array of 30 stops at --max-failures',
  async (atOnce) => {
    const record = await mesh.scene.finish(
      submit('A', { array: { indices: [[1, 30]], maxFailures: 3, atOnce } }, 'fail 20'),
    )
    expect([started(), record.state]).toEqual(['AAA', 'failed'])
    expect(record.error).toContain('--max-failures 3 was reached, and 30 of 30')
  },
)
