import { describe, expect, test } from 'vitest'
import { bootMs, CodedError } from '../../src/base/index.ts'
import { NO_DEADLINE } from '../../src/exec/index.ts'
import { NodeKillDeadline } from '../../src/exec/node-guard.ts'

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

interface World {
  readonly guard: NodeKillDeadline
  /** The times that the guardian received, in order. */
  readonly told: (number | undefined)[]
  /** The result of each `send`, until the test changes it. */
  sent: Promise<void> | undefined
}

function world(): World {
  const told: (number | undefined)[] = []
  const guard = new NodeKillDeadline((command) => {
    if (command.kind === 'guard-node') told.push(command.killAt)
    return at.sent
  })
  const at: World = { guard, told, sent: undefined }
  return at
}

const at = (killAt: number) => ({ killAt: bootMs(killAt), label: 'a call' })

describe('the guard of the node', () => {
  test('is told before the first call begins, and that there is none at the end of the turn', async () => {
    const { guard, told } = world()
    const [one, two] = [{}, {}]
    expect(guard.hold(one, at(100))).toBe(undefined)
    expect(told).toEqual([100])
    guard.release(one)
    await guard.hold(two, at(101))
    guard.release(two)
    expect(told).toEqual([100])
    await turn()
    expect(told).toEqual([100, undefined])
    expect(guard.isHeld).toBe(false)
  })

  test('is the earliest of all calls: sent at once when it moves nearer, and at the end of the turn when it moves away', async () => {
    const { guard, told } = world()
    const [near, far] = [{}, {}]
    await guard.hold(far, at(200))
    await guard.hold(near, at(100))
    expect(told).toEqual([200, 100])
    await guard.hold(near, at(150))
    await turn()
    expect(told).toEqual([200, 100, 150])
    guard.release(near)
    await turn()
    expect(told).toEqual([200, 100, 150, 200])
  })

  test('that is still on its way when its call ends is withdrawn afterwards', async () => {
    const world_ = world()
    const { guard, told } = world_
    const call = {}
    const { promise, resolve } = Promise.withResolvers<void>()
    world_.sent = promise
    const held = guard.hold(call, at(100))
    expect(held).toBeInstanceOf(Promise)
    guard.release(call)
    world_.sent = undefined
    resolve()
    await held
    await turn()
    expect(told.at(-1)).toBe(undefined)
    expect(told[0]).toBe(100)
  })

  test('is sent again to the guardian that replaces a lost one', () => {
    const { guard, told } = world()
    void guard.hold({}, at(100))
    guard.guardianChanged()
    expect(told).toEqual([100, 100])
  })

  test('is released when no call with a deadline is left; a call without a lease has none', async () => {
    const { guard } = world()
    const [leased, free] = [{}, {}]
    void guard.hold(free, { ...NO_DEADLINE, label: 'at home' })
    await guard.released()
    void guard.hold(leased, at(100))
    let isReleased = false
    const released = guard.released().then(() => {
      isReleased = true
    })
    await turn()
    expect(isReleased).toBe(false)
    guard.release(leased)
    await released
  })

  test('without a guardian is refused', async () => {
    const world_ = world()
    world_.sent = Promise.reject(new CodedError('exec.guardian_lost'))
    await expect(world_.guard.hold({}, at(100))).rejects.toThrow(
      'the guardian process, which starts and ends commands on this node, has ended',
    )
  })
})
