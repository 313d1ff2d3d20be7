/** Schedules that name their machine run there without a leader, once for each due time. */
import { expect, it } from 'vitest'
import { expel } from '../../node/support/expelling.ts'
import { Scene, THREE } from './scene.ts'

const ON_BOX = '--on box -- sleep 100'

async function night(...init: Parameters<typeof Scene.start>): Promise<Scene> {
  const scene = await Scene.start(...init)
  await scene.add('desk', ON_BOX)
  await scene.untilResults(1)
  return scene
}

const off = ({ mesh }: Scene) => {
  for (const name of ['desk', 'attic']) mesh.kill(name)
}
const on = async ({ mesh }: Scene) => {
  for (const name of ['desk', 'attic']) await mesh.boot(name)
}
const cutBox = ({ mesh }: Scene) => {
  for (const other of ['desk', 'attic']) mesh.link('box', other, false)
}
const heal = ({ mesh }: Scene) => {
  for (const other of ['desk', 'attic']) mesh.restore('box', other)
}
const dueTimes = (scene: Scene) => scene.row('desk').ended.map(({ dueUnixMs = 0 }) => dueUnixMs / 10_000)

/** Every listed due time has completed, none is left out, and each had one execution. */
function expectEachOnce(scene: Scene): void {
  const times = dueTimes(scene)
  expect(times).toEqual(times.map((_, at) => (times[0] ?? 0) - at))
  expect(new Set(scene.results())).toEqual(new Set(['completed']))
  expect(scene.starts).toHaveLength(times.length)
}

it.each([
  ['an admin', {}],
  ['a worker, which does not follow the log', { box: 'worker' }],
] as const)(
  'the majority is off: %s runs each due time once, and the runs are listed later',
  async (_, roles) => {
    const scene = await night(THREE, {}, {}, {}, roles)
    off(scene)
    await scene.mesh.time.run(57_000)
    expect(scene.starts).toHaveLength(6)
    await on(scene)
    await scene.untilResults(8)
    expectEachOnce(scene)
  },
)

it('3 voters: the leader has listed the runs of a machine that was cut off as missed, and corrects that', async () => {
  const scene = await night(THREE)
  cutBox(scene)
  await scene.mesh.time.run(47_000)
  expect(scene.results()).toContain('missed')
  heal(scene)
  await scene.untilResults(7)
  expectEachOnce(scene)
  expect((await scene.type('desk', `logs job --run ${scene.row('desk').ended[2]?.number}`)).code).toBe(0)
})

it('3 voters, two off: a restart of the machine repeats no due time, and those of its own absence are missed', async () => {
  const scene = await night(THREE)
  off(scene)
  await scene.untilStarts(2)
  await scene.mesh.time.run(1000)
  scene.mesh.kill('box')
  await scene.mesh.time.run(30_000)
  await scene.mesh.boot('box')
  await scene.untilStarts(3)
  await on(scene)
  await scene.untilResults(4)
  expect(scene.results().slice(0, 4)).toEqual(['completed', 'completed', 'missed', 'completed'])
})

it('3 voters: a night with more runs than the list holds leaves the newest, and nothing as missed', async () => {
  const scene = await night(THREE)
  off(scene)
  await scene.mesh.time.run(205_000)
  await on(scene)
  await scene.mesh.time.run(12_000)
  expect(scene.results()).toEqual(Array(14).fill('completed'))
})

it('3 voters: a run that a leader has begun continues when the majority goes', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '--on box -- sleep 20000', '30 13 * * * *')
  await scene.untilStarts(1)
  off(scene)
  await scene.mesh.time.run(25_000)
  await on(scene)
  await scene.untilResults(1)
  expect([scene.results(), scene.starts.length]).toEqual([['completed'], 1])
})

async function ownRunBegun(): Promise<Scene> {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '--on box -- sleep 600000', '50 13 * * * *')
  await scene.mesh.time.run(3000)
  off(scene)
  await scene.untilStarts(1)
  await scene.mesh.time.run(1000)
  return scene
}

it('3 voters: a run that began without a leader is listed, blocks a second one, and can be cancelled', async () => {
  const scene = await ownRunBegun()
  await on(scene)
  await scene.mesh.time.run(5000)
  expect((await scene.type('desk', 'show job')).out).toContain('running')
  await scene.type('desk', 'pause job')
  for (const does of ['run', 'remove']) expect((await scene.type('desk', `${does} job`)).code).not.toBe(0)
  expect((await scene.type('desk', 'cancel job')).code).toBe(0)
  await scene.untilResults(1)
  expect([scene.results(), scene.starts.length]).toEqual([['cancelled'], 1])
})

it('3 voters, two off: the machine itself shows and cancels its run', async () => {
  const scene = await ownRunBegun()
  expect((await scene.type('box', 'show job')).out).toContain('running')
  expect((await scene.type('box', 'logs job')).code).toBe(0)
  expect((await scene.type('box', 'cancel job')).code).toBe(0)
  await scene.mesh.time.run(3000)
  expect((await scene.type('box', 'show job')).out).toContain('cancelled')
})

it.each(['pause', 'remove'])(
  '3 voters: %s says that the machine has not heard it, which stops when it has',
  async (does) => {
    const scene = await night(THREE)
    cutBox(scene)
    expect((await scene.type('desk', `${does} job`)).err).toContain(
      'box is out of reach and has not confirmed this',
    )
    await scene.untilStarts(2)
    heal(scene)
    await scene.mesh.time.run(3000)
    off(scene)
    await scene.mesh.time.run(40_000)
    expect(scene.starts).toHaveLength(2)
  },
)

it.each(['pause', 'remove'])(
  '3 voters, a star whose spoke leads: %s at the hub stops the schedule of the other spoke',
  async (does) => {
    const scene = await night(THREE)
    expect(scene.mesh.leader()?.name).toBe('desk')
    scene.mesh.link('box', 'desk', false)
    expect(await scene.type('attic', `${does} job`)).toMatchObject({ code: 0, err: '' })
    off(scene)
    await scene.mesh.time.run(40_000)
    expect(scene.starts).toHaveLength(1)
  },
)

it.each([
  ['is back', (scene: Scene) => Promise.resolve(heal(scene))],
  [
    'is retired',
    ({ mesh }: Scene) =>
      mesh
        .get('desk')
        .node.orders.give({ subject: mesh.get('box').peer, field: 'retire', on: true, reason: undefined }),
  ],
  ['is expelled', (scene: Scene) => expel(scene.mesh, 'desk', 'box')],
])('3 voters: a version for another machine begins only when the former one %s', async (_, settle) => {
  const scene = await night(THREE)
  cutBox(scene)
  await scene.mesh.time.run(3000)
  await scene.add('desk', '--replace --on attic -- sleep 100')
  await scene.mesh.time.run(30_000)
  const onAttic = () => scene.starts.filter((start) => start.on === 'attic')
  expect(onAttic()).toEqual([])
  expect((await scene.type('desk', 'list')).err).toContain('box may still run the former version')
  await settle(scene)
  await scene.mesh.time.until('attic runs it', () => onAttic().length > 0, 15_000)
})
