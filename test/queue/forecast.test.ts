/** The forecast of whole nodes in virtual time, against what then happens. */

import { afterEach, expect, test, vi } from 'vitest'
import { VirtualSteps } from '../../simulations/world/virtual-steps.ts'
import { Random, type Resources } from '../../src/base/index.ts'
import type { RunRequest } from '../../src/node/control/index.ts'
import type { Submission } from '../../src/node/submitter/submission.ts'
import { describeOutlook, forecastQueue, outlookSchema } from '../../src/queue/index.ts'
import { VirtualMesh } from '../node/support/virtual-mesh.ts'
import { gpu } from '../placement/support.ts'

vi.setConfig({ testTimeout: 120_000 })

let mesh: VirtualMesh

/** @param speeds of each machine's cards. @param scale turns the time that `sleep` names into that on a card. */
async function start(
  speeds: Record<string, number[]>,
  scale = (slowdown: number, _index: number) => slowdown,
  hasFiles = false,
) {
  mesh = await VirtualMesh.start(Object.keys(speeds), {}, {}, {}, {}, (one) => {
    if (hasFiles)
      one.beforeStart = async ({ node, time }) => node.hooks.add(new VirtualSteps(time).createHooks({}))
  })
  for (const { name, gpus, node, executor } of mesh.nodes) {
    gpus.devices = (speeds[name] ?? []).map((speed, at) => ({
      ...gpu(''),
      uuid: `${name}-${at}`,
      name: `card ${speed}`,
      speed,
    }))
    gpus.onChanged = () => node.gpusChanged()
    const run = executor.run.bind(executor)
    executor.run = (spec, onOutput) => {
      const factor = scale(Number(spec.env['SLOWDOWN'] ?? 1), Number(spec.env['POPULI_ARRAY_INDEX'] ?? 0))
      return run(
        { ...spec, argv: [spec.argv[0], String(Math.round(Number(spec.argv[1]) * factor))] },
        onOutput,
      )
    }
  }
  await mesh.time.run(5000)
}

type Options = Partial<RunRequest> & {
  resources?: Resources
  priority?: number
  size?: number
  atOnce?: number
}

async function submit(
  from: string,
  ms: number,
  { resources = { gpus: 1 }, priority, size, atOnce, ...more }: Options = {},
) {
  const task = mesh.get(from).node.submitter.submit({
    argv: ['sleep', String(ms)],
    demand: { priority, resources },
    ...(size && { array: { indices: [[1, size]], atOnce } }),
    on: undefined,
    cwd: undefined,
    env: {},
    timeoutMs: undefined,
    attached: false,
    ...more,
  })
  await mesh.time.run(500)
  return task
}

function forecast(isComplete = true) {
  const { node, time } = mesh.get('desk')
  const outlooks = mesh.nodes.map((one) => {
    const name = one.name as never
    return {
      node: name,
      outlook: outlookSchema.parse(describeOutlook(one.node.queue.view(), name)),
      ageMs: 0,
    }
  })
  return forecastQueue({ now: time.wall(), members: node.queue.members(), outlooks, isComplete })
}

const findForecast = ({ task }: Submission, view = forecast()) =>
  view.tasks.find(({ taskId }) => taskId === task.taskId)

/** Such as `latest 60, about 90`: the start and the end, in tens of seconds from now. */
function summarize(task: Submission, view = forecast()): string {
  const { start, end } = findForecast(task, view) ?? {}
  return [start, end]
    .map((one) => (one ? `${one.kind} ${Math.round((one.unixMs - view.atUnixMs) / 10_000) * 10}` : '-'))
    .join(', ')
}

async function runUntil(isDone: () => boolean) {
  for (let step = 0; step < 2000 && !isDone(); step++) await mesh.time.run(250)
  expect(isDone()).toBe(true)
}

const untilEnded = (...all: Submission[]) => runUntil(() => all.every((one) => one.isEnded))

afterEach(() => expect(mesh.failures).toEqual([]))

test('limits give the latest times, also behind the tasks of another machine, and nothing follows a task without one', async () => {
  await start({ desk: [300], notebook: [] })
  const tasks = [
    await submit('desk', 1e6, { timeoutMs: 100_000 }),
    await submit('notebook', 2e6, { timeoutMs: 195_000 }),
    await submit('desk', 3e6),
    await submit('desk', 4e6, { timeoutMs: 100_000 }),
  ]
  expect(tasks.map((one) => summarize(one))).toEqual([
    '-, latest 100',
    'latest 100, latest 300',
    'latest 300, -',
    '-, -',
  ])
  expect(tasks.map((one) => findForecast(one)?.ahead)).toEqual([undefined, 0, 1, 2])
  // A machine that has not answered may have tasks before them.
  expect(tasks.map((one) => summarize(one, forecast(false)))).toEqual([
    '-, latest 100',
    '-, -',
    '-, -',
    '-, -',
  ])
})

test('an earlier run is scaled by the card, and counts no more once the task is long overdue', async () => {
  let factor = 1
  await start({ desk: [300], attic: [100] }, (slowdown) => slowdown * factor)
  await untilEnded(await submit('desk', 20_000, { on: 'desk' }))
  factor = 10
  const [slow, next] = [
    await submit('desk', 20_000, { on: 'attic' }),
    await submit('desk', 20_000, { on: 'attic' }),
  ]
  const other = await submit('desk', 20_001, { on: 'desk' })
  expect([slow, next, other].map((one) => summarize(one))).toEqual([
    '-, about 60',
    'about 60, about 120',
    '-, -',
  ])
  expect(
    forecast()
      .spans.map(({ uuid, isRunning, end }) => `${uuid} ${isRunning} ${end?.kind}`)
      .sort(),
  ).toEqual(['attic-0 false about', 'attic-0 true about', 'desk-0 true undefined'])
  await mesh.time.run(150_000)
  expect([slow, next].map((one) => summarize(one))).toEqual(['-, -', '-, -'])
})

test('a time that depends on the limit of a task without an estimate is never called an estimate', async () => {
  await start({ desk: [300] })
  await untilEnded(await submit('desk', 60_000))
  const short = await submit('desk', 1e6, { timeoutMs: 8000 })
  const known = await submit('desk', 60_000)
  const long = await submit('desk', 2e6, { timeoutMs: 600_000 })
  const last = await submit('desk', 60_000)
  expect([short, known, long, last].map((one) => summarize(one))).toEqual([
    '-, latest 10',
    'latest 10, about 70',
    'about 70, -',
    '-, -',
  ])
})

test('a later task for two GPUs does not change the latest start of the task that is next', async () => {
  await start({ desk: [300, 300], notebook: [] })
  for (const ms of [1e6, 2e6]) await submit('desk', ms, { timeoutMs: 100_000 })
  const next = await submit('notebook', 1e6, { timeoutMs: 200_000 })
  const wide = await submit('notebook', 1e6, { timeoutMs: 200_000, resources: { gpus: 2 } })
  expect([next, wide].map((one) => summarize(one))).toEqual([
    'latest 100, latest 300',
    'latest 300, latest 500',
  ])
})

const SAVES = { folder: { path: '/project', also: [], deletes: false, checkpoint: 'saved' } }
const URGENT = { demand: { priority: 192, preempts: true, resources: { gpus: 1 } } }

test('a task that a waiting one may preempt has no latest end, and nothing behind it has a latest start', async () => {
  await start({ desk: [300], attic: [300] }, undefined, true)
  const first = await submit('desk', 1e6, { on: 'attic', timeoutMs: 50_000 })
  const training = await submit('desk', 2e6, { ...SAVES, on: 'desk', timeoutMs: 100_000 })
  const next = await submit('desk', 3e6, { ...SAVES, on: 'desk', timeoutMs: 100_000 })
  const after = [{ taskId: first.task.taskId, anyEnd: true }]
  await submit('desk', 4e6, { ...URGENT, on: 'attic', timeoutMs: 10_000, after })
  const readKinds = () => [training, next].map((one) => summarize(one).replace(/ \d+/g, ''))
  expect(readKinds()).toEqual(['-, latest', 'latest, latest'])
  const urgent = await submit('desk', 5e6, { ...URGENT, on: 'desk', timeoutMs: 1e6, after })
  expect(readKinds()).toEqual(['-, -', '-, -'])
  expect(findForecast(urgent)?.start?.kind).toBe('latest')
})

test('a task for which another is being stopped is listed before those of lower priority', async () => {
  await start({ desk: [300] }, undefined, true)
  await submit('desk', 1e6, SAVES)
  const [usual, urgent] = [await submit('desk', 2e6), await submit('desk', 3e6, { priority: 192 })]
  const { node, time } = mesh.get('desk')
  const view = node.queue.view()
  const tasks = view.tasks.map((one) =>
    one.taskId === urgent.task.taskId ? { ...one, reason: 'preempting' as const } : one,
  )
  const name = 'desk' as never
  const outlooks = [{ node: name, outlook: describeOutlook({ ...view, tasks }, name), ageMs: 0 }]
  const listed = forecastQueue({ now: time.wall(), members: view.members, outlooks, isComplete: true })
  expect(listed.tasks.slice(1).map(({ taskId }) => taskId)).toEqual([urgent.task.taskId, usual.task.taskId])
})

test('each card has one task that is next', async () => {
  await start({ desk: [300, 300], attic: [100] })
  for (const on of ['desk', 'attic']) await submit('desk', 1e6, { on })
  await submit('desk', 1e6, { on: 'desk' })
  const tasks = [
    await submit('desk', 1, { resources: { gpus: 2 }, priority: 200 }),
    await submit('attic', 1, { on: 'desk' }),
    await submit('attic', 1, { on: 'attic' }),
  ]
  expect(tasks.map((one) => findForecast(one)?.ahead)).toEqual([0, 1, 0])
})

test.each([
  ['without GPUs', {}, 2],
  ['that shares a GPU', { gpus: 1, share_gpu: true }, 2],
  ['with --at-once', { gpus: 1 }, 2],
])(
  'an array %s ends after its remaining rounds, and a task after it follows',
  async (_, resources, atOnce) => {
    await start({ desk: [300, 300, 300] })
    const sweep = await submit('desk', 20_000, { resources, size: 8, atOnce })
    const last = await submit('desk', 1, { after: [{ taskId: sweep.task.taskId, anyEnd: true }] })
    expect(summarize(sweep)).toBe('-, -')
    await mesh.time.run(20_000)
    expect([summarize(sweep), summarize(last)]).toEqual(['-, about 60', 'about 60, -'])
    expect(findForecast(sweep)?.progress).toEqual({ size: 8, completed: 2, failed: 0, running: 2 })
  },
)

test('an array of 100,000 members has an end', async () => {
  await start({ desk: [300, 150] })
  const sweep = await submit('desk', 3000, { size: 100_000 })
  await mesh.time.run(7000)
  const view = forecast()
  expect(((findForecast(sweep, view)?.end?.unixMs ?? 0) - view.atUnixMs) / 2e8).toBeCloseTo(1, 1)
  expect(view.spans).toHaveLength(4)
})

const listSeeds = (count: number) => Array.from({ length: count }, (_, at) => at + 1)

test('no task starts or ends after its latest time, however early the others end', async () => {
  let checked = 0
  for (const seed of listSeeds(4)) {
    const random = new Random(seed)
    const pick = <One>(...all: One[]) => all[random.integer(0, all.length - 1)] as One
    await start({ desk: [300, 300], attic: [300] })
    const tasks: Submission[] = []
    for (let count = 0; count < 9; count++) {
      const [timeoutMs, gpus] = [random.integer(6000, 15_000), pick(1, 1, 1, 1 + (seed % 2))]
      const options = {
        timeoutMs,
        resources: { gpus },
        priority: pick(128, 128, 128, 50, 200),
        ...pick({}, {}, {}, { size: 3 }, { size: 3, atOnce: 1 + 2 * (seed % 2) }),
      }
      const on = gpus === 1 ? pick(undefined, undefined, 'desk', 'attic') : undefined
      tasks.push(
        await submit(pick('desk', 'attic'), pick(1e6, 1e6, random.integer(5000, timeoutMs)) + count, {
          ...options,
          on,
        }),
      )
    }
    const view = forecast()
    await untilEnded(...tasks)
    for (const task of tasks) {
      const { start, end } = findForecast(task, view) ?? {}
      const { history, endedUnixMs = 0 } = task.task.record
      const startedUnixMs = history.find(({ state }) => state === 'running')?.atUnixMs ?? 0
      for (const [time, actual] of [
        [start, startedUnixMs],
        [end, endedUnixMs],
      ] as const) {
        if (time?.kind !== 'latest') continue
        expect(actual, `seed ${seed}`).toBeLessThanOrEqual(time.unixMs)
        checked += 1
      }
    }
  }
  expect(checked).toBeGreaterThan(40)
})

/** The error of the estimated end as a part of the remaining time. Members differ by `spread`, and the cards' speeds predict theirs only roughly. */
async function measureSweepError(seed: number, spread: number): Promise<number> {
  const random = new Random(seed)
  const normal = () => Math.sqrt(-2 * Math.log(1 - random.float())) * Math.cos(2 * Math.PI * random.float())
  const members = Array.from({ length: 25 }, () => Math.exp(spread * normal()))
  const exponent = 0.6 + 0.4 * random.float()
  await start(
    { desk: [320, 190], attic: [190, 100] },
    (slowdown, index) => slowdown ** exponent * (members[index] ?? 1),
  )
  const sweep = await submit('desk', 4000, { size: 24 })
  const countEnded = () => (sweep.task.record.array?.next ?? 0) - (sweep.task.record.array?.open.length ?? 0)
  await runUntil(() => countEnded() >= 6)
  await mesh.time.run(300)
  const view = forecast()
  await untilEnded(sweep)
  const { endedUnixMs = 0 } = sweep.task.record
  return ((findForecast(sweep, view)?.end?.unixMs ?? 0) - endedUnixMs) / (endedUnixMs - view.atUnixMs)
}

test('after a quarter of a sweep of 24 on unequal cards, its end is known within a fifth in nine of ten seeds', async () => {
  const errors: number[] = []
  for (const seed of listSeeds(10)) errors.push(await measureSweepError(seed, 0.2))
  expect(errors.filter((error) => Math.abs(error) <= 0.2).length).toBeGreaterThanOrEqual(9)
})
