import { afterEach, beforeEach, expect, test } from 'vitest'
import { type Demand, unixMs } from '../../../src/base/index.ts'
import { describeTaskState } from '../../../src/node/submitter/explaining.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { type Options, TaskScene } from '../support/task-scene.ts'

let scene: TaskScene
beforeEach(async () => {
  scene = await TaskScene.start()
})
afterEach(() => scene.judge())

const submit = (queue: Demand['queue'], ms: number, options: Options = {}) =>
  scene.submit(['sleep', `${ms}`], {
    on: 'b',
    attached: false,
    demand: { session: 'notebook', queue },
    ...options,
  })

/** Checks that exactly these tasks ran, each after the end of the one before. */
function ranInTurn(tasks: readonly Submission[]): void {
  const spans = tasks.flatMap(({ task }) => scene.spans(task.taskId))
  expect(spans).toHaveLength(tasks.length)
  for (const [at, { from }] of spans.slice(1).entries())
    expect(from).toBeGreaterThanOrEqual(spans[at]?.to ?? Number.POSITIVE_INFINITY)
}

test('3 nodes, interrupt: each task ends the one before at once, and leaves other sessions alone', async () => {
  const other = submit(undefined, 600_000, { demand: { session: 'training' } })
  const tasks: Submission[] = []
  for (let count = 0; count < 20; count += 1) {
    const task = submit('interrupt', 600_000, { on: count % 2 === 0 ? 'b' : 'c' })
    await scene.mesh.time.until('it runs', () => task.task.record.state === 'running', 500)
    tasks.push(task)
  }
  ranInTurn(tasks)
  for (const { task } of tasks.slice(0, -1))
    expect(task.record).toMatchObject({ state: 'cancelled', reason: 'replaced', finalResults: 1 })
  expect(other.task.record.state).toBe('running')
})

test('3 nodes, interrupt, the worker is cut off and the submitter restarts: the new task waits until the old one is quiet', async () => {
  await scene.leadByC()
  const old = submit('interrupt', 600_000)
  await scene.untilState(old, 'running')
  scene.cut('ab', 'bc')
  const next = submit('interrupt', 100, { on: 'c' })
  await scene.mesh.time.run(100)
  expect(describeTaskState(next.task.record)).toBe(
    'waits until the earlier tasks of the session "notebook" have ended',
  )
  expect((await scene.finish(await scene.restart(next.task.taskId))).state).toBe('completed')
  ranInTurn([old, next])
})

test('3 nodes, collect: twelve equal commands cause one more run, and another command keeps its turn', async () => {
  const first = submit('collect', 1000)
  await scene.untilState(first, 'running')
  const different = submit('collect', 500)
  const merged = Array.from({ length: 11 }, () => submit('collect', 1000))
  const last = submit('collect', 1000)
  await scene.finish(last)
  ranInTurn([first, different, last])
  expect(first.task.record.state).toBe('completed')
  for (const { task } of merged) expect(task.record).toMatchObject({ reason: 'replaced', starts: 0 })
})

test('3 nodes: a task that waits for its session keeps its deadline, and a parallel one does not wait', async () => {
  await scene.untilState(submit('collect', 600_000), 'running')
  const late = submit('collect', 100, { deadlineUnixMs: unixMs(scene.mesh.time.wall() + 3000) })
  expect((await scene.finish(submit('parallel', 100))).state).toBe('completed')
  expect(await scene.finish(late)).toMatchObject({ reason: 'timed_out', starts: 0 })
})

test('a mode without a session is refused, because it would end unrelated tasks', () => {
  expect(() => submit('interrupt', 1, { demand: { queue: 'interrupt' } })).toThrow('needs a session')
})
