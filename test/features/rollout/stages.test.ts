import { expect, it } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import {
  buildFirstCanaryStage,
  buildNextCanaryStage,
  canaryIncludesTask,
  minCanaryShareOf,
} from '../../../src/features/rollout/node/canary.ts'
import type { CanarySelection } from '../../../src/features/rollout/spec.ts'
import { switchScene } from './scene.ts'

const USUAL = { sessions: [], channels: [] }
const START = { does: 'start', wish: { ...USUAL, sessions: ['nightly'] } } as const
const NIGHTLY = { demand: { session: 'nightly' } }

it('the usual stages take in about their share, drop no task, and open the other channel last', () => {
  const sessions = Array.from({ length: 1000 }, (_, at) => `session ${at}`)
  const all = sessions.flatMap((session) => [
    { demand: { session } },
    { demand: { session }, channel: 'program' as const },
  ])
  const counts: number[] = []
  let before: typeof all = []
  let canary: CanarySelection | undefined = buildFirstCanaryStage({
    sessions: ['session 1'],
    channels: ['cli'],
  })
  for (; canary !== undefined; canary = buildNextCanaryStage(canary, USUAL)) {
    const isIn = canaryIncludesTask.bind(undefined, canary)
    expect(before.every(isIn)).toBe(true)
    before = all.filter(isIn)
    counts.push(before.length)
  }
  expect(counts).toEqual([1, expect.closeTo(100, -2), expect.closeTo(500, -2), 1000, 2000])
  expect(() => buildFirstCanaryStage(USUAL)).toThrow('needs the tasks')
  expect(() => buildNextCanaryStage({ ...USUAL, share: 50 }, { ...USUAL, share: 10 })).toThrow(
    'at least the present 50',
  )
})

it('3 machines: each stage needs evidence of its own, which survives a restart', async () => {
  const { mesh, at, run, drill, restart } = await switchScene()
  const next = (anyway?: string) =>
    at.a.rollout.ask({ does: 'next', wish: { ...USUAL, share: minCanaryShareOf('') }, anyway })
  await expect(next()).rejects.toMatchObject({ code: 'rollout.not_started' })
  drill()
  await run(20)
  expect((await at.a.rollout.ask({ does: 'check' })).verdict).toBe('go')
  await at.a.rollout.ask(START)
  await run(19, NIGHTLY)
  await expect(next()).rejects.toThrow('missing at these gates: failures')
  await mesh.time.run(2000)
  await restart('a')
  expect(await run(1)).toMatchObject([{ attempt: { nodeId: 'a' } }])
  expect(await run(1, { on: 'b' })).toMatchObject([{ state: 'failed', reason: 'outside_canary' }])
  await run(1, NIGHTLY)
  await next()
  expect(await run(1, { on: 'b' })).toMatchObject([{ state: 'completed', attempt: { nodeId: 'b' } }])
  const { stages } = await next('in a hurry')
  expect(stages.map(({ remote, home, anyway }) => [remote.ended, home.ended, anyway])).toEqual([
    [20, 0, undefined],
    [20, 1, undefined],
    [1, 0, undefined],
    [0, 0, 'in a hurry'],
  ])
  for (let count = 0; count < LIMITS.rolloutStagesMax; count++) await next('again')
  const kept = (await next('again')).stages
  expect([kept.length, kept[0]]).toEqual([LIMITS.rolloutStagesMax, stages[0]])
})

it('3 machines: a waiting task outside the stage leaves when the rollout ends', async () => {
  const { tasks, mesh, at, restart } = await switchScene()
  mesh.kill('b')
  await mesh.time.run(1000)
  const waiting = tasks.submit(['sleep', '10'], { on: 'b', attached: false })
  await at.a.rollout.ask(START)
  await restart('b')
  expect(waiting.task.record.state).toBe('queued')
  await at.a.rollout.ask({ does: 'end' })
  expect(await tasks.finish(waiting)).toMatchObject({ state: 'completed', attempt: { nodeId: 'b' } })
})

it('3 machines: a lost worker leaves the rollout on, and a forced lease takes it back for good', async () => {
  const { tasks, mesh, at, force, restart, whereOn, verdict } = await switchScene()
  await at.a.rollout.ask(START)
  const lost = [
    await tasks.running(['sleep', '900'], NIGHTLY),
    await tasks.running(['forever'], { ...NIGHTLY, fallback: 'none' }),
  ]
  mesh.kill('b')
  for (const submission of lost) await tasks.finish(submission)
  await restart('b')
  expect((await at.a.rollout.ask({ does: 'check' })).stages[1]?.remote).toEqual({ ended: 2, failed: 2 })
  expect(whereOn()).toBe('abc')
  await force(NIGHTLY)
  const newest = at.a.events.query({ kinds: ['node'], node: undefined, sinceUnixMs: undefined, limit: 1 })
  expect(newest).toMatchObject([{ type: 'node:rolled_back' }])
  await restart('a')
  expect([whereOn(), await verdict('owner')]).toEqual(['bc', 'no_go'])
})

it('3 machines: a saved rollout that cannot be read keeps tasks at home until it is ended', async () => {
  const { mesh, at, run, restart } = await switchScene()
  await mesh.get('a').meta.put('rollout', Buffer.from('{"past":7}'))
  await restart('a')
  expect(await run(1)).toMatchObject([{ attempt: { nodeId: 'a' } }])
  await at.a.rollout.ask({ does: 'end' })
  expect(await run(1, { on: 'b' })).toMatchObject([{ state: 'completed' }])
})
