import { describe, expect, it } from 'vitest'
import { encode, LIMITS } from '../../../src/base/index.ts'
import { SEND_WAKE_PACKET } from '../../../src/features/wake/node/messages.ts'
import type { Submission } from '../../../src/node/index.ts'
import { explainTask } from '../../../src/queue/index.ts'
import { done } from '../../node/support/expelling.ts'
import { raw } from '../../node/support/rpc-pair.ts'
import { WakeScene } from './scene.ts'

async function endOf({ mesh }: WakeScene, { task }: Submission): Promise<string> {
  await mesh.time.until('it ends', () => ['completed', 'failed'].includes(task.record.state), 90_000)
  return `${task.record.state} on ${task.record.attempt?.nodeId}`
}

function conditionsOf({ mesh }: WakeScene, { task }: Submission): readonly string[] | undefined {
  const { plan } = explainTask(mesh.get('rover').node.queue.view(), task.record)
  return plan.verdicts.find(({ nodeId }) => nodeId === 'desk')?.conditions
}

async function label(scene: WakeScene, ...names: readonly string[]): Promise<void> {
  for (const name of names) scene.mesh.facts.set(name, { capabilities: { labels: ['big'] } })
  await scene.mesh.time.run(3000)
}
const BIG = { demand: { resources: { labels: ['big'] } } }

describe('3 nodes, of which desk sleeps and rover is in another network', () => {
  it('a task for desk wakes it through nas, and explain says since when', async () => {
    const scene = await WakeScene.start()
    await scene.suspend('desk')
    expect(scene.packets).toEqual([])
    const task = scene.submit({ on: 'desk' })
    await scene.mesh.time.run(4500)
    expect([task.task.record.reason, conditionsOf(scene, task)]).toEqual([
      'worker_asleep',
      ['desk is asleep; woken 4 s ago'],
    ])
    expect(await endOf(scene, task)).toBe('completed on desk')
    expect(scene.packets).toEqual(['nas > desk', 'nas > desk'])
  })

  it.each(['leasing', 'offered'])('a task that is %s when desk falls asleep wakes it', async (state) => {
    const scene = await WakeScene.start()
    const task = scene.submit({ on: 'desk' })
    for (let ms = 0; ms < 1000 && task.task.record.state !== state; ms += 0.25)
      await scene.mesh.time.run(0.25)
    expect(task.task.record.state).toBe(state)
    scene.mesh.stop('desk')
    expect(await endOf(scene, task)).toBe('completed on desk')
  })

  it('after a restart of both others, a task that only desk fits wakes it, and one that it does not fit fails', async () => {
    const scene = await WakeScene.start()
    await label(scene, 'desk')
    await scene.suspend('desk')
    for (const name of ['nas', 'rover']) await scene.restart(name)
    await scene.mesh.time.run(10_000)
    const unfit = scene.submit({ demand: { resources: { labels: ['huge'] } } })
    expect([await endOf(scene, unfit), scene.packets]).toEqual(['failed on undefined', []])
    expect(await endOf(scene, scene.submit(BIG))).toBe('completed on desk')
  })

  it('a task that an awake machine fits wakes nothing', async () => {
    const scene = await WakeScene.start()
    await label(scene, 'desk', 'nas')
    await scene.suspend('desk')
    expect([await endOf(scene, scene.submit(BIG)), scene.packets]).toEqual(['completed on nas', []])
  })

  it('a schedule wakes desk when it is due, and not before', async () => {
    const scene = await WakeScene.start()
    await scene.schedules.add('nas', '--on desk -- sleep 100', '* * * * *')
    await scene.suspend('desk')
    expect([scene.packets, scene.schedules.results()]).toEqual([[], []])
    await scene.schedules.untilResults(1)
    expect([scene.schedules.results(), scene.schedules.starts.map(({ on }) => on)]).toEqual([
      ['completed'],
      ['desk'],
    ])
  })

  it('a card that does not listen gets four packets, the task goes on waiting, and populi wake tries again', async () => {
    const scene = await WakeScene.start()
    scene.machine('desk').listens = false
    await scene.suspend('desk')
    const task = scene.submit({ on: 'desk' })
    await scene.mesh.time.run(LIMITS.wakeWaitMsMax + 30_000)
    expect([scene.packets.length, task.task.record.reason]).toEqual([4, 'worker_not_woken'])
    expect(conditionsOf(scene, task)?.[0]).toMatch(
      /^desk has not answered within 3 min after nas sent.*populi wake desk/,
    )
    expect(scene.parts('rover').problems?.(false)).toMatchObject([
      { kind: 'warning', fault: expect.stringContaining('desk has not answered') },
    ])
    scene.machine('desk').listens = true
    expect(await scene.wake('desk')).toEqual([
      { type: 'sent', node: 'desk', by: ['nas'] },
      { type: 'awake', node: 'desk', tookMs: expect.any(Number) },
    ])
    expect(await endOf(scene, task)).toBe('completed on desk')
  })

  it('nas sends too when the hotel uses the addresses of the home', async () => {
    const scene = await WakeScene.start()
    scene.machine('rover').cidr = '192.168.1.77/24'
    await scene.mesh.time.run(6000)
    await scene.suspend('desk')
    expect(await scene.wake('desk')).toMatchObject([{ by: ['rover', 'nas'] }, { type: 'awake' }])
  })

  it('desk can be woken although its interface went down before the suspend', async () => {
    const scene = await WakeScene.start()
    scene.machine('desk').cidr = undefined
    await scene.mesh.time.run(10_000)
    await scene.suspend('desk')
    expect(await scene.wake('desk')).toMatchObject([{ type: 'sent' }, { type: 'awake' }])
  })

  it('populi wake sends nothing to a machine that answers, and does not trust membership about that', async () => {
    const scene = await WakeScene.start()
    expect([await scene.wake('desk'), scene.packets]).toEqual([[{ type: 'awake', node: 'desk' }], []])
    scene.mesh.stop('desk')
    expect(await scene.wake('desk')).toMatchObject([{ type: 'sent' }, { type: 'awake' }])
  })

  it('nobody sends for a machine whose owner has withdrawn the permission, or that is no member', async () => {
    const scene = await WakeScene.start()
    await scene.parts('desk').handlers.wakeSettings({ wakeable: false })
    await scene.mesh.time.run(3000)
    await scene.suspend('desk')
    await expect(scene.wake('desk')).rejects.toMatchObject({ code: 'wake.not_allowed' })
    for (const node of ['desk', 'stranger']) expect(await ask(scene, { node })).toEqual({ isSent: false })
    expect(scene.packets).toEqual([])
  })

  it('nas takes the address from the record and not from the request, and sends once for a burst', async () => {
    const scene = await WakeScene.start()
    const request = { node: 'desk', mac: scene.machine('rover').mac }
    for (let count = 0; count < 5; count++) expect(await ask(scene, request)).toEqual({ isSent: true })
    expect(scene.packets).toEqual(['nas > desk'])
  })

  it('nas refuses a quarantined machine', async () => {
    const scene = await WakeScene.start()
    const { mesh } = scene
    await done(
      mesh,
      mesh.get('nas').node.orders.give({ subject: mesh.get('rover').peer, field: 'quarantine', on: true }),
    )
    await expect(ask(scene, { node: 'desk' })).rejects.toMatchObject({ code: 'wake.barred' })
    expect(scene.packets).toEqual([])
  })

  it('a submitter wakes desk through a worker', async () => {
    const scene = await WakeScene.start(['pi'], { rover: 'submitter', pi: 'worker', desk: 'worker' })
    scene.machine('nas').cidr = '172.16.0.1/24'
    await scene.suspend('desk')
    expect(await scene.wake('desk')).toMatchObject([{ by: ['pi'] }, { type: 'awake' }])
  })
})

it('4 nodes, of which two sleep and fit: one task wakes one of them', async () => {
  const scene = await WakeScene.start(['attic'], { attic: 'worker' })
  await label(scene, 'desk', 'attic')
  await scene.suspend('desk', 'attic')
  expect(await endOf(scene, scene.submit(BIG))).toMatch(/^completed/)
  expect(new Set(scene.packets).size).toBe(1)
})

async function ask({ mesh }: WakeScene, request: object): Promise<unknown> {
  const asked = mesh
    .get('rover')
    .node.rpc.request(mesh.get('nas').peer, raw(SEND_WAKE_PACKET.name), encode(request), 1000)
  return SEND_WAKE_PACKET.output.decode(await done(mesh, asked), 'the answer')
}
