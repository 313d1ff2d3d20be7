/** What becomes of runs when machines and clocks fail. The virtual wall clock shows 22:13:25 UTC when a test begins. */

import { expect, it } from 'vitest'
import { present, taskId } from '../../../src/base/index.ts'
import { done, expel } from '../../node/support/expelling.ts'
import { SizedMesh } from '../../node/support/sized-mesh.ts'
import { gpu } from '../../placement/support.ts'
import { Scene, THREE } from './scene.ts'

const HOUR = 3_600_000

it('3 voters: the leader dies after it has begun a run, and the next one starts the same task within 2 s', async () => {
  const scene = await Scene.start(THREE)
  const { mesh } = scene
  await scene.add('desk', '-- sleep 100')
  // The leader does not get as far as telling the machine.
  mesh.get('desk').node.rpc.request = () => new Promise(() => undefined)
  await mesh.time.until('the run has begun', () => scene.row('desk').open !== undefined)
  const { place } = scene.row('desk').open ?? {}
  mesh.kill('desk')
  expect(scene.starts).toEqual([])
  await mesh.time.run(2000)
  expect(scene.starts).toHaveLength(1)
  expect(scene.row().ended).toMatchObject([{ place, leases: 1, result: { state: 'completed' } }])
})

it('3 voters: the leader and author dies during a run, which goes on and keeps its output', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '--on attic -- lines 3 1500')
  await scene.untilStarts(1)
  scene.mesh.kill('desk')
  expect(await scene.type('box', 'logs -f job')).toEqual({ code: 0, out: '1\n2\n3\n', err: '' })
  expect(scene.starts).toHaveLength(1)
})

it('3 voters: the worker dies during a run, which moves after its lease, and does not run there again', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '-- sleep 6000', '30 13 * * * *')
  await scene.untilStarts(1)
  const lost = scene.starts[0]?.on ?? ''
  scene.mesh.kill(lost)
  await scene.untilStarts(2)
  await scene.mesh.boot(lost)
  await scene.untilResults(1)
  expect(scene.starts.map(({ on }) => on === lost)).toEqual([true, false])
  expect(scene.mesh.get(lost).node.submitter.records()).toMatchObject([{ reason: 'run_withdrawn' }])
  expect((await scene.type(lost, 'list')).out).toContain('completed after 6 s in attempt 2')
})

it('3 voters: a run that ends while its only machine is cut off is not repeated', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '--on box -- sleep 500', '30 13 * * * *')
  await scene.untilStarts(1)
  for (const other of ['desk', 'attic']) scene.mesh.link('box', other, false)
  await scene.mesh.time.run(15_000)
  expect((await scene.type('desk', 'logs job')).err).toContain('is on box, which cannot be reached')
  for (const other of ['desk', 'attic']) scene.mesh.restore('box', other)
  await scene.untilResults(1)
  expect([scene.results(), scene.starts.length]).toEqual([['completed'], 1])
})

it('3 voters: a run does not move while it has a lease, or on a decision from before that lease', async () => {
  const scene = await Scene.start(THREE)
  const { mesh } = scene
  await scene.add('desk', '--on box -- forever')
  await scene.untilStarts(1)
  const { node, peer } = present(mesh.leader(), 'the leader')
  const move = { type: 'schedule.move', name: 'job', run: 1, place: { peer, taskId: taskId('7') } } as const
  const moves = async (leases: number) =>
    (await done(mesh, node.authority.proposeOwn({ ...move, leases }))).ok
  expect(await moves(1)).toBe(false)
  mesh.kill('box')
  await mesh.time.until('the lease has ended', () => node.authority.machine.leaseCount === 0)
  expect([await moves(0), await moves(1)]).toEqual([false, true])
})

it('3 voters: without a majority nothing begins, the list says since when, and one run is made up for', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '-- sleep 10')
  for (const name of ['attic', 'box']) scene.mesh.kill(name)
  await scene.mesh.time.run(24_000)
  const { out, err } = await scene.type('desk', 'list')
  expect(out).toContain('due since Tue 2023-11-14 22:13:30')
  expect(err).toContain('no leader since 2023-11-14 22:13 UTC')
  expect(scene.starts).toEqual([])
  await scene.mesh.boot('attic')
  await scene.untilResults(2)
  expect(scene.row().ended).toMatchObject([{ dueUnixMs: Date.parse('2023-11-14T22:13:50Z') }, { times: 2 }])
  expect(scene.starts).toHaveLength(1)
})

it('3 voters: a leader whose clock jumps a minute ahead begins no run and hands over', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '-- sleep 10', '40 13 * * * *')
  Object.assign(scene.mesh.get('desk').time, { wallAheadMs: 61_000 })
  await scene.untilStarts(1)
  expect(scene.mesh.leader()?.name).not.toBe('desk')
  expect(new Date(scene.mesh.time.wall()).toISOString()).toContain('22:13:40.0')
})

it('3 voters: the first schedule is refused while the clock of the leader is wrong', async () => {
  const scene = await Scene.start(THREE, {}, { desk: HOUR })
  expect((await scene.type('box', 'add job --cron @daily -- sleep 1')).err).toContain(
    'clock of the leader, desk,',
  )
})

it.each(['', '--on desk '])(
  '1 machine: a schedule %sgoes on after the clock was a year ahead',
  async (on) => {
    const scene = await Scene.start(['desk'])
    const { time } = scene.mesh.get('desk')
    await scene.add('desk', `${on}-- sleep 10`, '*/10 * * * *')
    Object.assign(time, { wallAheadMs: 365 * 24 * HOUR })
    await scene.untilStarts(1)
    Object.assign(time, { wallAheadMs: 0 })
    await scene.mesh.time.run(HOUR / 3)
    expect(scene.starts).toHaveLength(3)
  },
)

it('1 machine: no due time runs twice after the clock was a day behind', async () => {
  const scene = await Scene.start(['desk'])
  const { time } = scene.mesh.get('desk')
  await scene.add('desk', '-- sleep 10', '30 13 22 * * *')
  await scene.untilStarts(1)
  Object.assign(time, { wallAheadMs: -23 * HOUR })
  await scene.mesh.time.run(HOUR / 6)
  Object.assign(time, { wallAheadMs: 0 })
  await scene.mesh.time.run(60_000)
  expect(scene.results()).toEqual(['completed', 'missed'])
})

it('1 machine, off for days: a time older than --late is missed, and the others are made up for one after another', async () => {
  const scene = await Scene.start(['desk'])
  await scene.add('desk', '--late 2h -- sleep 10', '@daily')
  for (const name of ['one', 'two']) await scene.add('desk', '-- sleep 3000', '@daily', name)
  await scene.blackout(72 * HOUR)
  await scene.mesh.time.run(10_000)
  expect((await scene.type('desk', 'show job')).out).toContain('missed 3 times: the mesh had no leader')
  const [first, second] = scene.starts
  expect(scene.starts).toHaveLength(2)
  expect(second?.from).toBeGreaterThan(first?.to ?? Number.NaN)
})

it('1 machine: a run that a restart interrupts begins again', async () => {
  const scene = await Scene.start(['desk'])
  await scene.add('desk', '-- sleep 2000', '30 13 * * * *')
  await scene.untilStarts(1)
  await scene.blackout(1000)
  await scene.untilResults(1)
  expect([scene.results(), scene.starts.length]).toEqual([['completed'], 2])
})

it.each([
  ['a reboot', ['desk'], '--on desk'],
  ['a reboot, without --on', ['desk'], ''],
  ['the loss of its machine', THREE, ''],
])('with --restart never, a run fails after %s, and the next one takes place', async (_, machines, on) => {
  const scene = await Scene.start(machines)
  await scene.mesh.time.run(2000)
  const added = await scene.type(
    'desk',
    `add job --cron '30 13,14 * * * *' --zone UTC --restart never ${on} -- sleep 6000`,
  )
  expect([added.code, added.err.includes('starts again')]).toEqual([0, false])
  await scene.untilStarts(1)
  if (machines.length === 1) await scene.blackout(1000)
  else scene.mesh.kill(scene.starts[0]?.on ?? '')
  await scene.untilResults(1)
  expect(scene.row().ended).toMatchObject([{ result: { why: expect.stringContaining('--restart never') } }])
  await scene.mesh.time.run(20_000)
  expect(scene.starts).toHaveLength(1)
  await scene.untilResults(2)
  expect(scene.results()).toEqual(['failed', 'completed'])
})

it('2 machines: a restarted leader waits for the only machine of a run, which it has not seen yet', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.add('desk', '--on attic -- sleep 2000', '30 13 * * * *')
  await scene.untilStarts(1)
  for (const name of ['desk', 'attic']) scene.mesh.kill(name)
  await scene.mesh.boot('desk')
  await scene.mesh.time.run(15_000)
  await scene.mesh.boot('attic')
  await scene.untilResults(1)
  expect(scene.results()).toEqual(['completed'])
})

it('2 machines: after a takeover, a time that the lost leader has run is not made up for', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.add('attic', '-- sleep 10', '*/30 * * * * *')
  await scene.mesh.time.run(1000)
  scene.mesh.link('desk', 'attic', false)
  await scene.untilStarts(1)
  scene.mesh.kill('desk')
  await expel(scene.mesh, 'attic', 'desk')
  await scene.untilResults(2)
  expect(scene.results()).toEqual(['missed', 'completed'])
  expect(scene.starts.map(({ on }) => on)).toEqual(['desk', 'attic'])
})

it('2 machines: after a takeover, a run that the lost leader had is not repeated', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.stopLending('attic')
  await scene.add('attic', '-- sleep 5000', '40 13 * * * *')
  await scene.untilStarts(1)
  await scene.mesh.time.run(2000)
  scene.mesh.kill('desk')
  await expel(scene.mesh, 'attic', 'desk')
  await scene.untilResults(1)
  expect(scene.row().ended[0]?.result.why).toContain('takeover')
  expect(scene.starts).toHaveLength(1)
})

it.each([
  ['adopt job', ['completed']],
  ["add job --replace --cron '0 14 * * * *' --zone UTC --on box --timeout 1h -- sleep 10", ['completed']],
  ['add job --replace --cron @yearly --zone UTC --on attic -- sleep 10', ['missed']],
])(
  '3 voters: a run is due while its machine is off, and does not vanish with `%s`',
  async (line, results) => {
    const scene = await Scene.start(THREE)
    await scene.add('desk', '--on box -- sleep 10', '0 14 * * * *')
    await scene.mesh.time.run(2000)
    scene.mesh.kill('box')
    await scene.mesh.time.run(120_000)
    expect((await scene.type('attic', line)).code).toBe(0)
    await scene.mesh.boot('box')
    await scene.untilResults(1)
    expect(scene.results()).toEqual(results)
  },
)

it.each(['', '--on desk'])(
  '1 machine, off for hours: a run with --late 0 %s does not begin again',
  async (on) => {
    const scene = await Scene.start(['desk'])
    await scene.add('desk', `--late 0 ${on} -- sleep 2000`, '30 13 22 * * *')
    await scene.untilStarts(1)
    await scene.blackout(3 * HOUR)
    await scene.untilResults(1)
    expect([scene.results(), scene.starts.length]).toEqual([['failed'], 1])
    expect((await scene.type('desk', 'show job')).out).toContain('--late does not let it begin again')
  },
)

it('a run that reserves cores starts although a sweep of another machine keeps all of them busy', async () => {
  const sized = await SizedMesh.start(['a', 'b', 'w'], { w: { cores: 4 } })
  sized.sweep('a', 1000, 'sleep 1000')
  await sized.time.run(3000)
  const scene = new Scene(sized.scene.mesh)
  await scene.add('b', '--on w --cores 4 -- sleep 10')
  await scene.untilResults(1)
  expect(scene.results()).toEqual(['completed'])
  sized.judge()
})

it('a schedule whose only machine is dead is a problem before its next run, until the machine is back', async () => {
  const scene = await Scene.start(THREE)
  const { mesh } = scene
  await scene.add('desk', '--on attic -- lines 1 1', '@daily')
  const problems = () =>
    mesh
      .get('desk')
      .node.hooks.all('problems')
      .flatMap((list) => list(false).map(({ code }) => code))
  expect(problems()).toEqual([])
  mesh.kill('attic')
  await mesh.time.run(120_000)
  expect(problems()).toEqual(['problem.schedule_stuck'])
  await mesh.boot('attic')
  await mesh.time.run(120_000)
  expect(problems()).toEqual([])
})

it.each(['attic', 'box'])(
  'a run takes its turn beside a sweep while a long task has the GPU of %s',
  async (on) => {
    const scene = await Scene.start(THREE)
    for (const name of ['attic', 'box']) {
      const { gpus, node } = scene.mesh.get(name)
      gpus.devices = [gpu(name)]
      gpus.onChanged = () => node.gpusChanged()
    }
    await scene.mesh.time.run(5000)
    const sweep = {
      argv: ['sleep', '1000'],
      demand: { resources: { gpus: 1 } },
      array: { indices: [[1, 10_000] as const] },
    }
    for (const task of [
      { demand: sweep.demand, argv: ['sleep', '1000000000'], on },
      { ...sweep, on: undefined },
    ])
      scene.mesh.get('box').node.submitter.submit({
        ...task,
        cwd: undefined,
        env: {},
        timeoutMs: undefined,
        attached: false,
      })
    await scene.add('desk', '--gpus 1 -- sleep 10')
    await scene.untilResults(1)
    expect(scene.results()).toEqual(['completed'])
    expect(
      scene.mesh.nodes
        .flatMap(({ node }) => node.submitter.records())
        .filter(({ state }) => state === 'failed'),
    ).toEqual([])
  },
)
