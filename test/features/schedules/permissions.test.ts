/** Which machines run a schedule: lending, roles, expulsions and versions. */

import { expect, it } from 'vitest'
import { encode, taskId } from '../../../src/base/index.ts'
import { done, expel } from '../../node/support/expelling.ts'
import { raw } from '../../node/support/rpc-pair.ts'
import { peerOf } from '../../node/support/virtual-mesh.ts'
import { Scene, THREE } from './scene.ts'

it.each([true, false])(
  'a leader that does not lend itself runs no schedule of another machine (its record says so: %s)',
  async (tells) => {
    const scene = await Scene.start(['desk', 'attic'])
    await scene.stopLending('desk', tells)
    await scene.add('attic', '-- sleep 10')
    scene.mesh.kill('attic')
    await scene.mesh.time.run(15_000)
    expect(scene.starts).toEqual([])
    await scene.mesh.boot('attic')
    await scene.untilStarts(1)
    expect(scene.starts).toMatchObject([{ on: 'attic' }])
  },
)

it('a schedule goes to no other machine while its author has switched remote work off', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.add('attic', '--on desk -- sleep 10')
  scene.mesh.facts.set('attic', { remote_off: true })
  await scene.mesh.time.run(3000)
  const before = scene.starts.length
  await scene.mesh.time.run(25_000)
  expect(scene.starts).toHaveLength(before)
  scene.mesh.facts.delete('attic')
  await scene.untilStarts(before + 1)
})

it('a machine that does not lend itself runs its own schedule, but nothing that another one has made of it', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.stopLending('attic')
  await scene.add('attic', '--on attic -- sleep 1')
  await scene.add('attic', '--replace --on attic -- sleep 2')
  for (const line of [
    'run job --env A=b',
    'rollback job',
    'adopt job',
    'add job --replace --cron @daily --on attic -- x',
  ])
    expect((await scene.type('desk', line)).err).toContain('attic: the node does not accept tasks')
  const [{ text }] = scene.row().versions
  const altered = { ...text, json: text.json.replace('sleep', 'other') }
  const question = encode({
    name: 'job',
    taskId: '7',
    dueUnixMs: 1,
    text: altered,
    cancels: false,
    version: 2,
    isByHand: true,
  })
  const asked = scene.mesh.get('desk').node.rpc.request(peerOf('attic'), raw('schedules.run'), question, 1000)
  await expect(done(scene.mesh, asked)).rejects.toMatchObject({ code: 'schedule.not_lent' })
  await scene.untilResults(1)
  expect(scene.starts).toMatchObject([{ on: 'attic' }])
})

it('a machine that stops lending itself does not take an interrupted run up again', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.add('desk', '-- sleep 3000', '30 13 * * * *')
  await scene.untilStarts(1)
  await scene.stopLending('attic')
  await scene.untilResults(1)
  expect(scene.starts).toMatchObject([{ on: 'attic' }, { on: 'desk' }])
})

it('a machine that ends its remote work ends the runs of others, and not its own', async () => {
  const scene = await Scene.start(['desk', 'attic'])
  await scene.add('desk', '--on attic -- forever')
  await scene.add('attic', '--on attic -- forever', undefined, 'own')
  await scene.untilStarts(2)
  scene.mesh.get('attic').schedules.onRemoteWorkEnded?.()
  await scene.untilResults(1)
  expect((await scene.type('desk', 'list')).out).toMatch(/job .*cancelled.*\nown .*running/)
})

it('a worker runs schedules and gets no other lease that way, and a submitter runs none', async () => {
  const scene = await Scene.start(THREE, {}, {}, {}, { attic: 'submitter', box: 'worker' })
  expect(await scene.type('desk', 'add job --cron @daily --on attic -- x')).toMatchObject({ code: 4 })
  await scene.add('desk', '-- lines 2 500')
  await scene.untilStarts(1)
  const other = { type: 'schedule.lease', name: 'job', taskId: taskId('7'), ttlMs: 3000 } as const
  const asked = scene.mesh.get('box').node.client.execute(other, 1000)
  await expect(done(scene.mesh, asked)).rejects.toMatchObject({ code: 'schedule.changed' })
  expect((await scene.type('desk', 'logs -f job')).out).toBe('1\n2\n')
  expect(scene.starts).toMatchObject([{ on: 'box' }])
})

it('the output of a task that is no run stays on its machine', async () => {
  const { mesh } = await Scene.start(['desk', 'attic'])
  const request = { argv: ['lines', '1', '1'], on: 'attic', env: {}, cwd: undefined, timeoutMs: undefined }
  const { task } = mesh.get('attic').node.submitter.submit(request)
  const question = encode({ taskId: task.taskId, tail: { from: 0 } })
  const asked = mesh.get('desk').node.rpc.request(peerOf('attic'), raw('schedules.output'), question, 1000)
  await expect(done(mesh, asked)).rejects.toMatchObject({ code: 'task.unknown' })
})

it('the run of an expelled author ends and none follows, until a rollback returns to the version of a member', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('desk', '-- sleep 10')
  await scene.add('box', '--replace --on attic -- forever')
  await scene.untilStarts(1)
  await expel(scene.mesh, 'desk', 'box')
  await scene.mesh.time.run(12_000)
  expect([scene.results(), scene.starts.length]).toEqual([['cancelled'], 1])
  for (const line of ['list', 'run job'])
    expect((await scene.type('desk', line)).err).toContain('written on box, which does not belong')
  await scene.type('desk', 'rollback job')
  await scene.untilResults(2)
  expect(scene.results()).toEqual(['cancelled', 'completed'])
})

it('an adopted schedule outlives its first author with its variables, and one of an expelled author is shown first', async () => {
  const scene = await Scene.start(THREE)
  await scene.add('box', '--env KEY=kept -- sleep 10')
  await scene.add('box', '-- sleep 10', '@yearly', 'left')
  for (const _ of [1, 2]) expect((await scene.type('attic', 'adopt job')).out).toContain('(version 2)')
  expect(scene.row().versions[0].text.json).toContain('kept')
  await expel(scene.mesh, 'desk', 'box')
  const before = scene.results().length
  await scene.untilResults(before + 1)
  expect(scene.results().at(-1)).toBe('completed')
  const { code, err } = await scene.type('attic', 'adopt left')
  expect([code, err]).toEqual([4, expect.stringMatching(/sleep 10.*does not belong.*adopt left --yes/s)])
  expect((await scene.type('attic', 'adopt left --yes')).out).toContain('(version 2) runs next')
})
