/** Whole nodes in virtual time: urgent tasks take GPUs, and short ones use those that are held. */

import { afterEach, expect, test } from 'vitest'
import { VirtualSteps } from '../../../simulations/world/virtual-steps.ts'
import type { Demand, Resources } from '../../../src/base/index.ts'
import { buildMeshGpuViews, executionIdOf } from '../../../src/node/index.ts'
import { steerTask } from '../../../src/node/submitter/steering.ts'
import type { Submission } from '../../../src/node/submitter/submission.ts'
import { buildTaskView } from '../../../src/node/submitter/task-views.ts'
import type { ResultSummary } from '../../../src/task/index.ts'
import { gpu } from '../../placement/support.ts'
import { VirtualMesh } from '../support/virtual-mesh.ts'

const HOUR = 3_600_000
const SAVING_MS = 2000
let mesh: VirtualMesh
let results: ResultSummary | undefined
const savedUnixMs = new Map<string, number>()

async function start(cards: Record<string, number>, roles = {}) {
  savedUnixMs.clear()
  results = undefined
  mesh = await VirtualMesh.start(Object.keys(cards), {}, {}, {}, roles, (one) => {
    one.beforeStart = async ({ node, time }) =>
      node.hooks.add(
        new VirtualSteps(time).createHooks({
          collect: async () => results,
          readSavedUnixMs: ({ taskId }) => savedUnixMs.get(`${taskId}`),
        }),
      )
  })
  for (const { name, gpus, node } of mesh.nodes) {
    gpus.devices = Array.from({ length: cards[name] ?? 0 }, (_, at) => ({
      ...gpu(''),
      uuid: `${name}-${at}`,
      speed: 300,
    }))
    gpus.onChanged = () => node.gpusChanged()
  }
  await mesh.time.run(5000)
}

interface Options extends Omit<Demand, 'resources'> {
  resources?: Resources
  saves?: boolean
  bytes?: number
  timeoutMs?: number
  members?: number
  from?: string
  on?: string
  attached?: boolean
}

function submit(
  ms: number,
  {
    saves,
    bytes,
    timeoutMs,
    members,
    from = 'notebook',
    on,
    attached = false,
    resources,
    ...demand
  }: Options = {},
) {
  const folder = {
    path: `/project-${bytes}`,
    also: [],
    deletes: false,
    ...(saves && { checkpoint: 'saved' }),
  }
  return mesh.get(from).node.submitter.submit({
    argv: ['sleep', String(ms)],
    demand: { ...demand, resources: { gpus: 1, ...(saves && { grace: SAVING_MS }), ...resources } },
    ...((saves || bytes) && { folder, folderBytes: bytes ?? 2500 }),
    ...(members && { array: { indices: [[1, members]] } }),
    ...{ on, attached, timeoutMs, cwd: undefined, env: {} },
  } as never)
}

const listSpans = ({ task }: Submission) =>
  mesh.nodes.flatMap(({ executor }) => executor.spans).filter(({ key }) => key === task.taskId)
const untilStarted = (one: Submission, times = 1) =>
  mesh.time.until('it starts', () => listSpans(one).length >= times, 60_000)
const wasStopped = (one: Submission) => listSpans(one).some(({ to }) => to !== undefined)

/** Starts long tasks one after the other, so that the last has lost least. */
async function occupy(...all: Options[]) {
  const tasks = []
  for (const options of all) {
    tasks.push(submit(HOUR, { saves: true, ...options }))
    await untilStarted(tasks.at(-1) as Submission)
    await mesh.time.run(3000)
  }
  return tasks as [Submission, Submission, ...Submission[]]
}

afterEach(() => expect(mesh.failures).toEqual([]))

test('Q1: of four tasks on two machines, the one with the newest checkpoint leaves, and comes back before a later task', async () => {
  await start({ desk: 2, attic: 2, notebook: 0 })
  const tasks = await occupy({}, {}, {}, {})
  const later = submit(1000)
  savedUnixMs.set(tasks[1].task.taskId, mesh.get('desk').time.wall())
  const from = mesh.time.now()
  const urgent = submit(1000, { preempts: true })
  await mesh.time.run(500)
  expect(urgent.task.record.reason).toBe('preempting')
  await untilStarted(tasks[1], 2)
  expect((listSpans(urgent)[0]?.from ?? 0) - from).toBeLessThan(SAVING_MS + 1000)
  expect(tasks.map(wasStopped)).toEqual([false, true, false, false])
  expect(listSpans(later)).toEqual([])
  await mesh.time.run(100)
  expect(buildTaskView(tasks[1].task.record).restarts?.reason).toBe('preempted')
  expect(tasks[1].task.record.history.map(({ detail }) => detail)).toContainEqual(
    expect.stringMatching(/preempted on \w+ by an urgent task of notebook/),
  )
})

test('a preempted task comes back before a task that its share has at another machine', async () => {
  await start({ desk: 1, notebook: 0, nas: 0 })
  const [running] = await occupy({ session: 'ann' })
  const later = submit(1000, { session: 'ann', from: 'nas' })
  await mesh.time.run(3000)
  submit(1000, { preempts: true })
  await untilStarted(running, 2)
  expect(listSpans(later)).toEqual([])
})

test('the wait for a GPU is not given as the reason of a restart', async () => {
  await start({ desk: 1, notebook: 0 })
  const [{ task }] = await occupy({})
  const run = task.record.history.at(-1)
  const history = [run, { ...run, state: 'placing' }, { ...run, state: 'queued', reason: 'gpu_leased' }, run]
  expect(buildTaskView({ ...task.record, starts: 2, history } as never).restarts).toEqual({
    count: 1,
    atUnixMs: run?.atUnixMs,
  })
})

test('Q1: without the option the waiting line names it, and that command starts the task', async () => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy({})
  const urgent = submit(1000, { priority: 255 })
  await mesh.time.run(20_000)
  const { taskId, history } = urgent.task.record
  expect([wasStopped(running), history.at(-1)?.detail]).toEqual([
    false,
    expect.stringContaining(`\`populi queue ${taskId} --preempt\``),
  ])
  await steerTask(mesh.get('notebook').node, taskId, { preempts: true })
  await untilStarted(urgent)
  expect(urgent.task.record.demand.priority).toBe(255)
})

test.each<[string, Options]>([
  ['named', { on: 'desk' }],
  ['attached', { attached: true, on: 'desk' }],
  ['at home', { from: 'desk' }],
])('a task that is %s comes back after more preemptions than it has attempts', async (_, options) => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy(options)
  for (let round = 2; round <= 7; round++) {
    submit(100, { preempts: true })
    await untilStarted(running, round)
  }
  expect(running.task.record.retries).toBeUndefined()
})

test.each<[string, Options]>([
  ['has no checkpoints', { saves: false }],
  ['has the same priority', { priority: 192 }],
  ['has --restart never', { resources: { restart: 'never' } }],
  ['has --no-wait', { noWait: true }],
])('a task that %s is not stopped', async (_, options) => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy(options)
  const urgent = submit(1000, { preempts: true })
  await mesh.time.run(20_000)
  expect(urgent.task.record.history.at(-1)?.detail).toContain('finds no task that may be stopped')
  expect(wasStopped(running)).toBe(false)
})

test.each([
  ['only checkpoints moves', {}, 'attic'],
  ['a log beside its checkpoints moves', { others: 'small' as const }, 'attic'],
  [
    'large files beside its checkpoints waits for its machine, and says so',
    { others: 'large' as const },
    'desk',
  ],
])('a preempted task with %s', async (_, more, node) => {
  await start({ desk: 1, attic: 1, notebook: 0 })
  const blocker = submit(10_000, { on: 'attic' })
  await untilStarted(blocker)
  const [running] = await occupy({})
  results = { files: 2, bytes: 2, deleted: 0, ...more }
  submit(30_000, { preempts: true, on: 'desk' })
  await untilStarted(running, 2)
  const { attempt, history } = running.task.record
  expect(attempt?.nodeId).toBe(node)
  expect(history.some(({ detail }) => detail?.includes('waits for desk'))).toBe(node === 'desk')
})

test('a preempted task with large files moves when its machine is lost', async () => {
  await start({ notebook: 0, attic: 1, desk: 1 })
  await untilStarted(submit(10_000, { on: 'attic' }))
  const [running] = await occupy({})
  results = { files: 2, bytes: 2, deleted: 0, others: 'large' }
  await untilStarted(submit(HOUR, { preempts: true, on: 'desk' }))
  await mesh.time.run(10_000)
  mesh.kill('desk')
  await untilStarted(running, 2)
})

test('a preempted task that is cancelled while it waits has the files of its attempt as results', async () => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy({})
  results = { files: 2, bytes: 2, deleted: 0, others: 'large' }
  await untilStarted(submit(HOUR, { preempts: true }))
  await mesh.time.run(1000)
  running.cancel()
  expect(running.task.record).toMatchObject({
    state: 'cancelled',
    outcome: { cause: 'cancelled', files: results },
    earlier: [],
  })
})

test('a sweep goes on elsewhere while a preempted member waits for its machine', async () => {
  await start({ desk: 1, attic: 1, notebook: 0 })
  results = { files: 2, bytes: 2, deleted: 0, others: 'large' }
  submit(5000, { saves: true, members: 6 })
  await mesh.time.run(2000)
  await untilStarted(submit(HOUR, { preempts: true, on: 'desk' }))
  await mesh.time.run(40_000)
  expect(mesh.get('attic').executor.spans).toHaveLength(5)
})

test('a task in which somebody works is not stopped', async () => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy({})
  const { attemptTable } = mesh.get('desk').node.worker
  for (const { task } of attemptTable.live)
    await attemptTable.executing(executionIdOf(task.record))?.handle({ type: 'entered' })
  submit(1000, { preempts: true })
  await mesh.time.run(20_000)
  expect(wasStopped(running)).toBe(false)
})

test('nothing is stopped if that would free too few GPUs', async () => {
  await start({ desk: 2, notebook: 0 })
  const tasks = await occupy({}, { saves: false })
  submit(1000, { preempts: true, resources: { gpus: 2 } })
  await mesh.time.run(20_000)
  expect(tasks.map(wasStopped)).toEqual([false, false])
})

test('one task with two GPUs leaves instead of two that would lose less', async () => {
  await start({ desk: 4, notebook: 0 })
  const tasks = await occupy({ resources: { gpus: 2 } }, {}, {})
  await untilStarted(submit(1000, { preempts: true, resources: { gpus: 2 } }))
  expect(tasks.map(wasStopped)).toEqual([true, false, false])
})

test('two urgent tasks at once stop two tasks, and a waiting task above them gets neither GPU', async () => {
  await start({ desk: 2, attic: 2, notebook: 0 })
  const tasks = await occupy({}, {}, {}, {})
  const above = submit(1000, { priority: 255 })
  const urgent = ['notebook', 'desk'].map((from) => submit(HOUR, { preempts: true, from }))
  await mesh.time.run(30_000)
  expect([...urgent, above].map((one) => listSpans(one).length)).toEqual([1, 1, 0])
  expect(tasks.filter(wasStopped)).toHaveLength(2)
})

test('the running task goes on until the urgent one is uploaded', async () => {
  await start({ desk: 1, notebook: 0 })
  const [running] = await occupy({})
  const urgent = submit(1000, { preempts: true, bytes: 50e6 })
  await mesh.time.run(19_000)
  expect(running.task.record.state).toBe('running')
  expect(wasStopped(running)).toBe(false)
  await untilStarted(urgent)
})

test.each([
  [20_000, HOUR, 1],
  [HOUR, 60_000, 0],
  [20_000, undefined, 0],
  [undefined, HOUR, 0],
])(
  'Q3: beside a held GPU, a task with the limit %s starts behind one with %s: %i times',
  async (timeoutMs, limitMs, starts) => {
    await start({ desk: 2, notebook: 0 })
    await occupy({ saves: false, priority: 0 })
    const [first] = mesh.get('notebook').node.submitter.unfinished()
    const large = submit(1000, { resources: { gpus: 2 } })
    await mesh.time.run(500)
    // It overtakes, so from now on the other GPU is held.
    await untilStarted(submit(HOUR, { ...(limitMs && { timeoutMs: limitMs }) }))
    first?.cancel()
    await mesh.time.run(3000)
    const views = buildMeshGpuViews(mesh.get('notebook').node.membership.members(), {
      gpus: [],
      others: [],
    } as never)
    expect(views.flatMap(({ gpus }) => gpus.flatMap(({ heldFor }) => heldFor ?? []))).toEqual([
      large.task.taskId,
    ])
    const short = submit(1000, { ...(timeoutMs && { timeoutMs }) })
    await mesh.time.run(10_000)
    expect(listSpans(short)).toHaveLength(starts)
  },
)

test.each(['notebook', 'desk'])(
  'Q4: two GPUs that become free within 0.1 s go to the task that is next, and not to a sweep of %s',
  async (from) => {
    await start({ desk: 2, notebook: 0 })
    submit(5000)
    submit(5100)
    await mesh.time.run(1000)
    const large = submit(1000, { resources: { gpus: 2 }, priority: 129 })
    submit(5000, { members: 10, from })
    await untilStarted(large)
    expect(mesh.get('desk').executor.spans).toHaveLength(3)
  },
)
