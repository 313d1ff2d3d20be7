import { expect, test } from 'vitest'
import { TIMING_PRESETS } from '../../src/node/config/index.ts'
import { REQUEST } from '../node/control/harness.ts'
import { addNode, ENDLESS, LENDS, startDesk } from './support.ts'

// Durations are asserted only as lower bounds above the default, which a slow machine cannot break.

test('2 nodes: `authority.voter` gives the vote away, after the time that `timing.preset` asks of a new voter', async () => {
  const desk = await startDesk({ 'authority.voter': 'never', 'timing.preset': 'wan' })
  const startMs = performance.now()
  await addNode(desk, 'attic', { 'timing.preset': 'wan' })
  await expect.poll(async () => (await desk.client.status()).authority.voters).toEqual(['attic'])
  expect(performance.now() - startMs).toBeGreaterThan(0.9 * TIMING_PRESETS.wan.stableLearnerMs)
})

test('a node with `authority.witness` takes no task', async () => {
  const desk = await startDesk({ 'authority.witness': true })
  await expect(desk.client.submit(REQUEST)).rejects.toThrow(/witness/)
})

test('2 nodes: the lease of an expelled worker lasts for `lease.ttlMs`, extended by `lease.driftRatio`', async () => {
  const desk = await startDesk({ 'lease.ttlMs': '1000s', 'lease.driftRatio': 0.0625, 'lease.bind': false })
  await addNode(desk, 'attic', LENDS)
  const { taskId } = await desk.client.submit({ ...ENDLESS, on: 'attic' })
  await expect.poll(() => desk.client.task(taskId)).toMatchObject({ state: 'running' })
  // The first lease of a task is short, until its worker renews it.
  await expect.poll(() => desk.client.leases()).toMatchObject([{ ttlMs: 1_000_000 }])
  expect(await desk.client.expel({ nodes: ['attic'] })).toMatchObject({ leasesEndInMs: 1_062_500 })
})

test('3 nodes: a task is not bound to a worker without `lease.bind`, and `lease.clock` keeps away tasks that may move', async () => {
  const desk = await startDesk()
  await addNode(desk, 'attic', { ...LENDS, 'lease.bind': false })
  await addNode(desk, 'barn', { ...LENDS, 'lease.clock': 'unreliable' })
  const readBinding = async (on: string) => {
    const { taskId } = await desk.client.submit({ ...ENDLESS, on })
    await expect.poll(() => desk.client.task(taskId)).toMatchObject({ state: 'running' })
    const { bound } = await desk.client.task(taskId)
    await desk.client.cancel(taskId, undefined)
    return bound
  }
  expect([await readBinding('attic'), await readBinding('barn')]).toEqual([undefined, expect.any(String)])
  await expect
    .poll(() => desk.verdictOn('barn', { on: 'barn', fallback: 'local' }))
    .toMatchObject({ reasons: ['clock_unreliable'] })
})

test('a command that ignores TERM lives on for `lease.stopGraceMs`', async () => {
  const desk = await startDesk({ 'lease.stopGraceMs': 3500 })
  const { taskId } = await desk.client.submit({
    ...REQUEST,
    argv: ['sh', '-c', 'trap "" TERM; echo ready; sleep 1000'],
  })
  await expect.poll(async () => (await desk.populi('logs', `${taskId}`)).out).toContain('ready')
  const startMs = performance.now()
  await desk.client.cancel(taskId, undefined)
  expect(performance.now() - startMs).toBeGreaterThan(3400)
})
