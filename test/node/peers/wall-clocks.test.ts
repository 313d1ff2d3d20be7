/**
 * Whole nodes in virtual time. The wall clock of one is wrong by hours; spans and the times of other nodes are still
 * right.
 */
import { afterEach, describe, expect, it } from 'vitest'
import { unixMs } from '../../../src/base/index.ts'
import { buildOrderFromRequest } from '../../../src/node/members/order-views.ts'
import { TaskScene } from '../support/task-scene.ts'

const HOUR_MS = 3_600_000

let scene: TaskScene
afterEach(() => scene.judge())

describe.each([2 * HOUR_MS, -2 * HOUR_MS])('3 nodes: the clock of the worker is %i ms ahead', (aheadMs) => {
  it('a deadline counts from when it was set: the task runs there, and is ended when its time is over', async () => {
    scene = await TaskScene.start({}, { b: aheadMs })
    const deadlineUnixMs = unixMs(scene.mesh.time.wall() + 5000)
    const short = await scene.finish(scene.submit(['sleep', '100'], { on: 'b', deadlineUnixMs }))
    expect(short).toMatchObject({ state: 'completed', attempt: { nodeId: 'b' } })
    const long = await scene.finish(await scene.running(['forever'], { deadlineUnixMs }))
    expect(long).toMatchObject({ state: 'failed', reason: 'timed_out', starts: 1 })
    expect(Math.abs((long.endedUnixMs ?? 0) - deadlineUnixMs)).toBeLessThan(300)
  })

  it('a maintenance for 20 s holds for 20 s at every node, whoever ordered it', async () => {
    scene = await TaskScene.start({}, { b: aheadMs })
    const { mesh } = scene
    for (const [issuer, subject] of [
      ['a', 'b'],
      ['b', 'c'],
    ] as const) {
      const { node, peer } = mesh.get(subject)
      const until = { inMs: 20_000 }
      const request = {
        node: subject,
        field: 'maintenance',
        on: true,
        reason: undefined,
        until,
        drainMs: 5000,
      } as const
      const { orders, wallClocks } = mesh.get(issuer).node
      await orders.give(buildOrderFromRequest(peer, request, wallClocks.nowAt(undefined)))
      await mesh.time.run(15_000)
      const isHeld = () =>
        mesh.nodes.map(({ node: at }) => at.orders.adminState(peer).maintenance !== undefined)
      expect(isHeld()).toEqual([true, true, true])
      expect(node.orders.says(peer, 'maintenance')).toMatchObject({ on: true })
      await mesh.time.run(6000)
      expect(isHeld()).toEqual([false, false, false])
    }
  })

  it('an invite ends by the clock of the leader that judges it, after the time that was promised', async () => {
    scene = await TaskScene.start({}, { c: aheadMs })
    await scene.leadByC()
    const { client, authority, authorityNow } = scene.mesh.get('a').node
    const command = {
      type: 'invite.create',
      inviteId: 'new',
      derivedKey: new Uint8Array(32),
      expiresUnixMs: unixMs(scene.mesh.time.wall() + 600_000),
    } as const
    const made = client.execute(command, 5000)
    await scene.mesh.time.until('it is known here', () => authority.machine.invite('new') !== undefined)
    await made
    expect(Number(authority.machine.invite('new')?.expiresUnixMs) - authorityNow).toBeCloseTo(600_000, -3)
  })

  it('is named, with the difference', async () => {
    scene = await TaskScene.start({}, { b: aheadMs })
    const { a, b } = { a: scene.mesh.get('a'), b: scene.mesh.get('b') }
    expect(a.node.wallClocks.aheadMs(b.peer)).toBeCloseTo(aheadMs, -2)
    expect(b.node.wallClocks.aheadMs(a.peer)).toBeCloseTo(-aheadMs, -2)
    expect(a.node.wallClocks.aheadMs(scene.mesh.get('c').peer)).toBe(0)
  })
})
