import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { FEATURES } from '../../../src/features/index.ts'
import { loadConfig } from '../../../src/node/config/index.ts'
import { KillSwitches } from '../../../src/node/policy/switches.ts'
import { switchScene } from '../../features/rollout/scene.ts'
import { temporaryFolder } from '../control/harness.ts'

const BACK = { on: false, everywhere: true }

it.each([
  ['VOX_ORCHESTRATOR_MESH_REMOTE_EXECUTE_EXPERIMENTAL', '0', ['remote']],
  ['VOX_ORCHESTRATOR_MESH_ROUTING_EXPERIMENTAL', 'false', ['scoring']],
  ['POPULI_FACADE_LEGACY', 'off', ['clients', 'join']],
  ['VOX_MESH_HTTP_JOIN', 'False', ['join']],
  ['VOX_MESH_ENABLED', '0', ['remote', 'mesh']],
  ['VOX_MESH_HTTP_JOIN', 'no', ['join']],
  ['VOX_MESH_ENABLED', 'off', ['remote', 'mesh']],
  ['VOX_MESH_ENABLED', '"0"', ['remote', 'mesh']],
  ['VOX_MESH_ENABLED', 'yes', []],
])('%s=%s keeps %j off, whatever the command says', async (variable, value, off) => {
  const dataDir = await temporaryFolder()
  const switches = new KillSwitches(
    dataDir,
    loadConfig({ features: FEATURES, dataDir, env: { [variable]: value }, flags: {} }),
  )
  for (const { name } of switches.view.switches) switches.turn(name, true)
  expect(switches.view.switches.filter(({ on }) => !on).map(({ name }) => name)).toEqual(off)
})

it('a legacy variable turns no kill switch on, and an unknown value is refused', async () => {
  const dataDir = await temporaryFolder()
  writeFileSync(join(dataDir, 'populi.toml'), 'mesh.enabled = false')
  const load = (VOX_MESH_ENABLED: string) =>
    loadConfig({ features: FEATURES, dataDir, env: { VOX_MESH_ENABLED }, flags: {} })
  expect(load('1').meshEnabled).toBe(false)
  expect(() => load('disabled')).toThrow(/disabled.*VOX_MESH_ENABLED/)
})

it('lending does not undo a switch, and a damaged file turns none on', async () => {
  const dataDir = await temporaryFolder()
  const config = loadConfig({ features: FEATURES, dataDir, env: {}, flags: {} })
  const switches = new KillSwitches(dataDir, config)
  switches.turn('remote', false)
  switches.useRemote({ lends: true })
  expect(config.remote.lends).toBe(false)
  switches.turn('remote', true)
  expect(config.remote).toMatchObject({ lends: true, because: [] })
  writeFileSync(join(dataDir, 'switches.json'), '{"off":{"rem')
  expect(() => new KillSwitches(dataDir, config)).toThrow('the file is damaged')
})

it('3 machines, one away: it gets the order from another one after a restart, while the issuer is gone', async () => {
  const { mesh, turn, restart, whereOn } = await switchScene()
  mesh.kill('c')
  const { told } = await turn('a', BACK)
  expect(told?.machines).toMatchObject([{ outcome: 'obeyed' }, { node: 'c', outcome: 'away' }])
  expect(told?.tookMs).toBeLessThan(2000)
  mesh.kill('a')
  await restart('b')
  expect(whereOn()).toBe('c')
  await restart('c')
  expect(whereOn()).toBe('')
})

it('3 machines, one stands still: it does not count for the time, and follows when it goes on', async () => {
  const { mesh, turn, whereOn } = await switchScene()
  mesh.stop('c')
  expect((await turn('a', BACK)).told?.tookMs).toBeLessThan(100)
  expect(whereOn()).toBe('c')
  mesh.goOn('c')
  await mesh.time.until('c has followed', () => whereOn() === '')
})

it('3 machines: an owner may switch on against an order, and a lifted order leaves a choice of an owner', async () => {
  const { turn, restart, whereOn } = await switchScene()
  await turn('c', { on: false })
  await turn('a', BACK)
  await turn('b', { on: true })
  await restart('b')
  expect(whereOn()).toBe('b')
  await turn('a', BACK)
  expect(whereOn()).toBe('')
  await turn('b', { on: true, everywhere: true })
  expect(whereOn()).toBe('ab')
})

it('3 machines: an order wins against an earlier one that its issuer missed, from a clock that is ahead', async () => {
  const { mesh, at, turn, whereOn } = await switchScene()
  at.b.switches.obey({ serial: mesh.time.wall() + 3_600_000, by: 'b', on: true, now: false })
  await turn('a', BACK)
  expect(whereOn()).toBe('')
})

it('3 machines: a worker switches only itself', async () => {
  const { mesh, turn, restart, whereOn } = await switchScene()
  mesh.roles.set('c', 'worker')
  await restart('c')
  await expect(turn('c', BACK)).rejects.toMatchObject({ code: 'role.not_allowed' })
  await turn('c', { on: false })
  expect(whereOn()).toBe('ab')
})

it('3 machines, one cannot write: it obeys, and reports that it will forget', async () => {
  const { at, turn, whereOn } = await switchScene()
  mkdirSync(join(at.b.dataDir, 'switches.json'))
  expect((await turn('a', BACK)).told?.machines[0]?.error).toContain('only until the node stops')
  expect(whereOn()).toBe('')
})

it.each([
  ['a', 'cancelled'],
  ['b', 'failed'],
] as const)('3 machines, off at %s: a running task goes on, and is %s by --now', async (name, state) => {
  const { tasks, mesh, turn } = await switchScene()
  const running = await tasks.running(['forever'], { fallback: 'none' })
  await turn(name, { on: false })
  await mesh.time.run(4000)
  expect(running.task.record.state).toBe('running')
  await turn(name, { on: false, now: true })
  expect((await tasks.finish(running)).state).toBe(state)
  expect(tasks.isExecuted(running.task.taskId)).toBe(false)
})

it('3 machines: a task that waits for its lease does not leave after the switch', async () => {
  const { tasks, turn } = await switchScene()
  const submission = tasks.submit(['sleep', '10'], { on: 'b' })
  expect(submission.task.record.state).toBe('leasing')
  await turn('a', { on: false })
  expect(tasks.spans((await tasks.finish(submission)).taskId)).toMatchObject([{ at: 'a' }])
})
