/** The evidence comes from the parts that produce it in a node. `test/e2e/rollout.test.ts` has the verdicts on real drills. */

import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { CodedError, LIMITS } from '../../../src/base/index.ts'
import { createMetricCaches } from '../../../src/features/dashboard/node/metric-cache.ts'
import { handleDashboardCall } from '../../../src/features/dashboard/node/page-calls.ts'
import type { BrowserSessionView } from '../../../src/features/dashboard/spec.ts'
import { ALL_CALLS } from '../../../src/features/index.ts'
import { RuleActionRunner } from '../../../src/features/reactions/node/action-runner.ts'
import { WEEK_MS } from '../../../src/features/rollout/node/gates.ts'
import { listPlaintextUrlWarnings } from '../../../src/features/rollout/node/machine-evidence.ts'
import { isRuleActionAuditEntry, ROLLOUT_CALLS } from '../../../src/features/rollout/spec.ts'
import { ControlDispatcher } from '../../../src/node/control/control.ts'
import { CORE_CALLS } from '../../../src/node/control/core-calls.ts'
import { ListenerManager } from '../../../src/node/listening.ts'
import { ALLOW_ALL_ROLE_GUARD } from '../../../src/node/roles/role-checker.ts'
import { executionIdOf } from '../../../src/node/worker/execution-spec.ts'
import { FakeControl } from '../../node/control/fake-control.ts'
import { controlOf } from '../../node/control/harness.ts'
import { event, rulesOf } from '../reactions/support.ts'
import { switchScene, TOKEN } from './scene.ts'

type Scene = Awaited<ReturnType<typeof switchScene>>

it('drill: one of another version or of last week does not count', async () => {
  const { mesh, at, verdict, drill } = await switchScene()
  drill(mesh.time.wall() - WEEK_MS - 1)
  expect(await verdict('drill')).toBe('not_yet')
  drill()
  expect(await verdict('drill')).toBe('go')
  at.a.said.version = '9.0.0'
  expect(await verdict('drill')).toBe('not_yet')
})

it('matrix: a task runs on a machine that turns out to be rented', async () => {
  const { tasks, mesh, verdict } = await switchScene()
  expect(await verdict('matrix')).toBe('not_yet')
  await tasks.running(['forever'], { demand: { workType: 'collectives' } })
  expect(await verdict('matrix')).toBe('go')
  mesh.facts.set('b', { provider: 'cloud' })
  await mesh.time.run(3000)
  expect(await verdict('matrix')).toBe('no_go')
})

it('ports: an interface is missing, and a key is readable for all', async () => {
  const { at, verdict } = await switchScene()
  const key = join(at.a.dataDir, 'identity.key')
  writeFileSync(key, '', { mode: 0o600 })
  expect(await verdict('ports')).toBe('go')
  const listening = new ListenerManager({
    ...at.a,
    config: { ...at.a.config, peerOn: ['wg0'] },
    interfaces: () => [],
  })
  at.a.said.unopened = listening.warnings().map(({ message }) => message)
  expect(await verdict('ports')).toBe('not_yet')
  chmodSync(key, 0o644)
  expect(await verdict('ports')).toBe('no_go')
})

it('ports: tokens may cross loopback, an overlay and TLS', () => {
  const urls = ['http://[::1]:1', 'http://[fd00::1]:1', 'https://192.168.1.2:1', 'http://192.168.1.2:1']
  const overlay = { name: 'wg0', kind: 'overlay', isDefault: false, addresses: ['fd00::1'] } as const
  expect(listPlaintextUrlWarnings(urls, [overlay])).toEqual([
    expect.stringContaining('http://192.168.1.2:1 takes tokens'),
  ])
})

it('owner and secrets: without a rollout, a no-go switches nothing off', async () => {
  const { run, verdict, drill, force, whereOn } = await switchScene()
  const both = async () => [await verdict('owner'), await verdict('secrets')]
  await run(1)
  expect(await both()).toEqual(['not_yet', 'not_yet'])
  drill()
  expect(await both()).toEqual(['go', 'go'])
  await run(1, { name: `curl ${TOKEN}` })
  expect(await both()).toEqual(['go', 'no_go'])
  await force()
  expect(await both()).toEqual(['no_go', 'no_go'])
  expect(whereOn()).toBe('abc')
})

it('cancel and queues: a worker stands still during two of 22 interruptions', async () => {
  const { tasks, mesh, verdict } = await switchScene()
  const interrupt = () => tasks.running(['forever'], { demand: { session: 'notebook', queue: 'interrupt' } })
  const both = async () => [await verdict('cancel'), await verdict('queues', 'queues')]
  for (let count = 0; count < 20; count++) await interrupt()
  expect(await both()).toEqual(['not_yet', 'not_yet'])
  await interrupt()
  expect(await both()).toEqual(['go', 'go'])
  for (const expected of ['go', 'no_go']) {
    mesh.stop('b')
    mesh.time.after(600, () => mesh.goOn('b'))
    await interrupt()
    expect(await both()).toEqual([expected, expected])
  }
})

it('failures: remote tasks are compared with those at home', async () => {
  const { run, verdict } = await switchScene()
  await run(19)
  expect(await verdict('failures')).toBe('not_yet')
  await run(1, { timeoutMs: 1 })
  expect(await verdict('failures')).toBe('go')
  await run(1, { timeoutMs: 1 })
  expect(await verdict('failures')).toBe('not_yet')
  await run(20, { on: 'a' })
  expect(await verdict('failures')).toBe('no_go')
  await run(1, { on: 'a', timeoutMs: 1 })
  expect(await verdict('failures')).toBe('go')
})

it('failures: those of the command itself do not count', async () => {
  const { tasks, run, verdict } = await switchScene()
  await run(17)
  for (const _ of [1, 2, 3])
    expect(await tasks.finish(tasks.submit(['fail', '10']))).toMatchObject({ state: 'failed' })
  expect(await verdict('failures')).toBe('go')
})

it('traces: the events of a task are lost', async () => {
  const { mesh, run, verdict } = await switchScene()
  await run(1, { on: 'a' })
  expect(await verdict('traces')).toBe('not_yet')
  await run(1)
  expect(await verdict('traces')).toBe('go')
  mesh.get('a').log = undefined
  await run(1)
  expect(await verdict('traces')).toBe('no_go')
})

/** Lets a rule react on a machine that cannot speak. */
async function react({ at, mesh }: Scene, rule: string, outcome: 'fired' | 'watched'): Promise<void> {
  const set = rulesOf(
    `[[notify]]\nname = "screen"\ntype = "desktop"\n[[reaction]]\non = "task:failed"\n${rule}`,
  )
  const deeds = new RuleActionRunner({
    ...at.a,
    controlFor: (who) => controlOf(new FakeControl()).as(who, CORE_CALLS),
    post: async () => undefined,
    wins: async () => true,
    deliver: () => Promise.reject(new CodedError('notify.failed')),
  })
  for (const one of set.rules)
    deeds.carryOut(
      { rule: one, outcome, news: event(0, 'task:failed', 'b'), atUnixMs: mesh.time.wall() },
      set,
    )
  await mesh.time.run(0)
}

it('reactions: one that is marked twice counts once, and does not stand in the way of remote work', async () => {
  const scene = await switchScene()
  const { rollout, events, audit } = scene.at.a
  const after = async (count: number) => {
    for (let at = 0; at < count; at++) await react(scene, 'do.notify = "screen"', 'watched')
    return scene.verdict('reactions', 'reactions')
  }
  expect([await after(0), await after(19), await after(1)]).toEqual(['not_yet', 'not_yet', 'go'])
  const calls = new ControlDispatcher(audit)
  calls.add(ROLLOUT_CALLS, { rollout: (request) => rollout.ask(request) })
  const control = calls.as('command line', ROLLOUT_CALLS)
  const entries = events.query({ kinds: ['control'], node: undefined, sinceUnixMs: undefined, limit: 1 })
  const id = entries.find(isRuleActionAuditEntry)?.sequence ?? 0
  await control.rollout({ does: 'wrong', id })
  await control.rollout({ does: 'wrong', id })
  await expect(control.rollout({ does: 'wrong', id: id + 1 })).rejects.toThrow('no reaction')
  expect((await rollout.ask({ does: 'check' })).verdict).toBe('no_go')
  expect((await rollout.ask({ does: 'check', feature: 'remote' })).verdict).toBe('not_yet')
  expect([await after(13), await after(1)]).toEqual(['no_go', 'go'])
})

it('speech: it fails with and without a channel for the text', async () => {
  const scene = await switchScene()
  expect(await scene.verdict('speech', 'speech')).toBe('not_yet')
  await react(scene, 'do = { notify = "screen", speak = "say" }', 'fired')
  expect(await scene.verdict('speech', 'speech')).toBe('go')
  await react(scene, 'name = "voice-only"\ndo.speak = "say"', 'fired')
  expect(await scene.verdict('speech', 'speech')).toBe('no_go')
})

it('companions: one of 100 returns may be late', async () => {
  const { at, verdict } = await switchScene()
  const browser = { id: 1, on: 'wg0', may: [] } as unknown as BrowserSessionView
  const asked = {
    ...at.a,
    browser,
    control: controlOf(new FakeControl()).as('page', ALL_CALLS),
    rights: ALLOW_ALL_ROLE_GUARD,
    metrics: createMetricCaches(),
  }
  const after = async (count: number, backAfterMs: number) => {
    for (let done = 0; done < count; done++)
      await handleDashboardCall('look', { ...asked, body: JSON.stringify({ backAfterMs }) })
    return verdict('companions', 'companions')
  }
  expect([await after(99, 900), await after(1, 11_000), await after(1, 11_000)]).toEqual([
    'not_yet',
    'go',
    'no_go',
  ])
})

it('artifacts: one arrives, and one is too large', async () => {
  const { tasks, at, verdict } = await switchScene()
  const { artifacts, identity } = at.a
  await artifacts.start()
  const after = async (bytes: number) => {
    const { taskId, attempt } = (await tasks.running(['forever'], { on: 'a' })).task.record
    const execution = executionIdOf({ taskId, leaseId: attempt?.leaseId })
    writeFileSync(join(artifacts.outbox.open(execution, identity.peerId), 'loss.png'), Buffer.alloc(bytes))
    artifacts.outbox.close(execution)
    await artifacts.outbox.flush(execution, identity.peerId)
    return verdict('artifacts', 'artifacts')
  }
  expect(await verdict('artifacts', 'artifacts')).toBe('not_yet')
  expect([await after(1), await after(LIMITS.artifactBytesMax + 1)]).toEqual(['go', 'no_go'])
})
