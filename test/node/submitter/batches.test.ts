/** Retries, dependencies and arrays, with three voters. Tasks are submitted at `a`. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { LIMITS, taskId, unixMs } from '../../../src/base/index.ts'
import { buildRetryRequest } from '../../../src/node/submitter/repeated-task.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { buildTaskView } from '../../../src/node/submitter/task-views.ts'
import { explainTask } from '../../../src/queue/index.ts'
import { deriveMemberTaskId } from '../../../src/task/index.ts'
import { type Options, printed, TaskScene } from '../support/task-scene.ts'

const NO_MEMBERS = { membersOf: () => [], get: () => undefined }

let scene: TaskScene

beforeEach(async () => {
  scene = await TaskScene.start()
})

afterEach(() => scene.judge())

const submit = (line: string, options: Options = {}): Submission =>
  scene.submit(line.split(' '), { attached: false, ...options })
const endOf = ({ task }: Submission, anyEnd = false) => ({ taskId: task.taskId, anyEnd })
const spansOf = ({ task }: Submission) => scene.spans(task.taskId)
const inMs = (ms: number) => unixMs(scene.mesh.time.wall() + ms)
const allSpans = () => scene.mesh.nodes.flatMap(({ executor }) => executor.spans)

describe('--retries', () => {
  it('repeats after 30 s on another machine and after 1 min, also over a restart, and has one result', async () => {
    const first = submit('fail 10', { retries: 2 })
    await scene.mesh.time.run(1000)
    expect(scene.leases()).toEqual([])
    const task = await scene.restart(first.task.taskId)
    expect(await scene.finish(task)).toMatchObject({
      state: 'failed',
      outcome: { exitCode: 3 },
      finalResults: 1,
    })
    const spans = spansOf(task)
    expect(spans.map(({ from }) => Math.round((from - (spans[0]?.from ?? 0)) / 10_000))).toEqual([0, 3, 9])
    expect(spans[1]?.at).not.toBe(spans[0]?.at)
    expect(spans.map(({ at }) => at)).not.toContain('a')
    expect(await printed(task)).toMatch(/begins again on .: it failed on . with exit code 3/)
  })

  it('is explained with the machine that the retry will get', async () => {
    const task = submit('fail 10', { retries: 1 })
    await scene.mesh.time.run(1000)
    const { plan } = explainTask(scene.mesh.get('a').node.queue.view(), task.task.record)
    await scene.finish(task)
    const [first, second] = spansOf(task)
    expect(plan).toMatchObject({ nodeId: second?.at })
    expect(plan.verdicts.find(({ nodeId }) => nodeId === first?.at)?.reasons).toEqual(['worker_tried_before'])
  })

  it('repeats nothing that completed, cannot start, timed out, was cancelled, or would be too late', async () => {
    const retries = 3
    const cancelled = submit('fail 10', { retries })
    const tasks = [
      cancelled,
      submit('sleep 10', { retries }),
      submit('too-many', { retries }),
      submit('forever', { retries, timeoutMs: 100 }),
      submit('fail 10', { retries, deadlineUnixMs: inMs(20_000) }),
    ]
    await scene.mesh.time.run(1000)
    cancelled.cancel()
    expect(tasks.map(({ task }) => task.record.state)).toEqual([
      'cancelled',
      'completed',
      'failed',
      'failed',
      'failed',
    ])
  })
})

describe('populi retry', () => {
  it('repeats a single task with its options, and with --failed only one that did not complete', async () => {
    const options = { on: 'b', timeoutMs: 5000, env: { SEED: '7' } }
    const failed = await scene.finish(submit('fail 10', { ...options, deadlineUnixMs: inMs(9000) }))
    const request = buildRetryRequest(failed, { onlyFailed: true }, NO_MEMBERS)
    expect(request).toMatchObject({ ...options, argv: ['fail', '10'], array: undefined })
    expect(request.deadlineUnixMs).toBeUndefined()
    const completed = await scene.finish(submit('sleep 1'))
    expect(() => buildRetryRequest(completed, { onlyFailed: true }, NO_MEMBERS)).toThrow('it has completed')
    expect(buildRetryRequest(completed, { onlyFailed: false }, NO_MEMBERS).argv).toEqual(['sleep', '1'])
  })

  it('refuses a task that would not do the same again', async () => {
    const record = await scene.finish(submit('fail 10'))
    const again = (change: object) => () =>
      buildRetryRequest({ ...record, ...change }, { onlyFailed: false }, NO_MEMBERS)
    const having = (field: object) => ({ work: { command: { argv: ['x'], env: {}, ...field } } })
    expect(again({ inputRead: 1 })).toThrow('standard input')
    expect(again({ schedule: { name: 'photos' } })).toThrow('populi schedule run photos')
    expect(again(having({ terminal: {} }))).toThrow('needs a terminal')
    expect(again(having({ inside: '7-1' }))).toThrow('inside another task')
    expect(again(having({ group: { taskId: '7' } }))).toThrow('group 7')
  })
})

describe('--after', () => {
  it('starts when all earlier tasks have ended as asked, also over a restart', async () => {
    const [short, long] = [submit('fail 10'), submit('sleep 6000')]
    const { task } = submit('sleep 10', { after: [endOf(short, true), endOf(long)] })
    await scene.mesh.time.run(1000)
    const last = await scene.restart(task.taskId)
    expect(await scene.finish(last)).toMatchObject({ state: 'completed' })
    expect(spansOf(last)[0]?.from).toBeGreaterThan(spansOf(long)[0]?.to ?? Number.NaN)
  })

  it('cancels a whole chain as soon as success is impossible', async () => {
    const second = submit('sleep 10', { after: [endOf(submit('forever')), endOf(submit('fail 10'))] })
    const third = submit('sleep 10', { after: [endOf(second)] })
    expect(await scene.finish(third)).toMatchObject({ state: 'cancelled', reason: 'dependency_failed' })
    expect(allSpans()).toHaveLength(2)
  })

  it('keeps the deadline while it waits, and refuses an unknown task', async () => {
    const late = submit('sleep 10', { after: [endOf(submit('forever'))], deadlineUnixMs: inMs(1500) })
    expect(await scene.finish(late)).toMatchObject({ reason: 'timed_out', starts: 0 })
    expect(() => submit('sleep 10', { after: [{ taskId: taskId('7'), anyEnd: false }] })).toThrow('7')
  })
})

it('gives the failure of the command as the reason of a retry', async () => {
  const task = submit('fail 10', { retries: 1 })
  await scene.finish(task)
  expect(buildTaskView(task.task.record).restarts).toMatchObject({ count: 1, reason: 'retry_pause' })
})

describe('--array', () => {
  const array = (last: number, atOnce: number): Options => ({ array: { indices: [[1, last]], atOnce } })

  it('runs more members than a node can have tasks, each once and 20 at a time, also over restarts', async () => {
    let task = submit('sleep 100', array(300, 20))
    for (const made of [50, 170]) {
      await scene.mesh.time.until('more members', () => allSpans().length >= made)
      task = await scene.restart(task.task.taskId)
    }
    expect(await scene.finish(task)).toMatchObject({ state: 'completed', starts: 0 })
    const spans = allSpans()
    expect([spans.length, new Set(spans.map(({ key }) => key)).size]).toEqual([300, 300])
    const beside = spans.map(
      (one) => spans.filter(({ from, to = 0 }) => from <= one.from && one.from < to).length,
    )
    expect(Math.max(...beside)).toBe(20)
  })

  it('goes on after a member without success, and says how to repeat that', async () => {
    const task = submit('sleep 500', {
      array: {
        indices: [
          [3, 3],
          [7, 9],
        ],
        atOnce: 2,
      },
    })
    await scene.mesh.time.run(200)
    scene.mesh.get('a').node.submitter.find(deriveMemberTaskId(task.task.taskId, 1)).cancel()
    expect((await scene.finish(task)).error).toContain('1 of 4 members')
    expect(await printed(task)).toMatch(/9: task \d+ has completed on .\n.* --array 7\n$/)
  })

  it('does not list hundreds of scattered numbers in its last line', async () => {
    const indices = Array.from({ length: 100 }, (_, at) => [2 * at, 2 * at] as const)
    const task = submit('fail 1', { array: { indices, atOnce: 50 } })
    await scene.finish(task)
    expect(await printed(task)).toMatch(/retry --failed \d+`\n$/)
  })

  it.each(['cancelled', 'failed'])(
    'is %s by a cancel or its deadline only when its members have stopped',
    async (state) => {
      const task = submit('forever', { ...array(LIMITS.arrayMembersMax, 2), deadlineUnixMs: inMs(2000) })
      await scene.mesh.time.run(500)
      if (state === 'cancelled') task.cancel()
      expect(await scene.finish(task)).toMatchObject({ state })
      expect(allSpans().map(({ to }) => to !== undefined)).toEqual([true, true])
      expect(await printed(task)).toContain('--array 1-1000000\n')
    },
  )

  it('is repeated after its end, with the members that never began and without its dependency', async () => {
    const earlier = submit('fail 100')
    const one = submit('sleep 1', { ...array(5, 2), retries: 3, after: [endOf(earlier)] })
    const again = ({ task }: typeof one) => buildRetryRequest(task.record, { onlyFailed: true }, NO_MEMBERS)
    expect(() => again(one)).toThrow('has not ended')
    await scene.finish(one)
    expect(again(one)).toMatchObject({ ...array(5, 2), retries: 3 })
    const second = submit('sleep 1', again(one))
    await scene.finish(second)
    expect(() => again(second)).toThrow('it has completed')
  })

  it('makes no member when it fits nowhere or its dependency fails', async () => {
    await scene.finish(submit('sleep 1', { ...array(5, 2), demand: { resources: { gpus: 1 } } }))
    await scene.finish(submit('sleep 1', { ...array(5, 2), after: [endOf(submit('fail 100'))] }))
    expect(scene.mesh.get('a').node.submitter.records()).toHaveLength(3)
  })

  it('gets through when tasks that wait for it fill the node', async () => {
    const task = submit('fail 1', array(3, 2))
    expect(() => {
      for (;;) submit('sleep 1', { after: [endOf(task)] })
    }).toThrow('unfinished tasks')
    expect((await scene.finish(task)).error).toContain('3 of 3')
    expect(allSpans()).toHaveLength(3)
  })
})
