import { expect, test } from 'vitest'
import { THREE } from '../schedules/scene.ts'
import { Fleet } from './scene.ts'

const TWO = ['desk', 'rover']

async function begin(fleet: Fleet, rest: string, at = 'desk'): Promise<void> {
  expect(await fleet.type(at, `absence ${rest} --no-wait`)).toMatchObject({ code: 0, err: '' })
  await fleet.mesh.time.run(4000)
}

test('3 voters: the leader goes away, works offline, restarts, comes back by itself, and passes', async () => {
  const fleet = await Fleet.start(THREE)
  const { mesh } = fleet
  await fleet.schedules.add('desk', '-- sleep 1')
  await begin(fleet, 'desk --for 30s')
  fleet.submit('desk', 'sleep 1', { attached: true })
  fleet.submit('desk', 'sleep 1')
  fleet.submit('desk', 'sleep 1', { on: 'box' })
  await mesh.time.run(6000)
  mesh.kill('desk')
  await fleet.boot('desk')
  for (const name of THREE) expect(await fleet.type(name, 'absence desk')).toMatchObject({ code: 5 })
  expect((await fleet.type('box', 'absence desk --for 1h')).err).toContain('has no verdict yet')
  const { code, out } = await fleet.type('desk', 'absence desk --wait')
  expect(out).toMatch(
    /3 of 3 due times ran, and (\d\d) of \1 trial.*1 task ran offline, and 2 of 2 kept.*passed/s,
  )
  expect(code).toBe(0)
  expect((await fleet.type('box', 'absence desk')).out).toBe(out)
})

test('1 voter: it leaves only with --anyway, and the trial leases fail', async () => {
  const fleet = await Fleet.start(TWO)
  expect((await fleet.type('rover', 'absence desk --for 30s')).err).toContain('no majority without desk')
  const { code, out, err } = await fleet.type('rover', 'absence desk --for 30s --anyway')
  expect(err).toContain('It will fail, because a trial lease was refused')
  expect(out).toContain('0 of 1 trial leases')
  expect(code).toBe(1)
})

test('2 machines: schedules and a task that need the absent one make it fail', async () => {
  const fleet = await Fleet.start(TWO)
  await fleet.schedules.add('desk', '--on rover -- sleep 1')
  await fleet.schedules.add('desk', '--on rover -- sleep 1', '40 * * * * *', 'once')
  await fleet.schedules.add('desk', '-- fail 1', '40 * * * * *', 'broken')
  await begin(fleet, 'rover --for 30s --anyway')
  fleet.submit('desk', 'sleep 1', { on: 'rover' })
  const { code, out } = await fleet.type('desk', 'absence rover --wait')
  for (const part of [
    '0 of 5 due times',
    'job missed a due time',
    'once waited for rover',
    'broken failed in run 1',
    'only rover can run it',
  ])
    expect(out).toContain(part)
  expect(code).toBe(1)
})

test('2 machines: a worker ends its own absence, which then proves nothing, and sends no other machine away', async () => {
  const fleet = await Fleet.start(TWO, {}, {}, {}, { rover: 'worker' })
  expect((await fleet.type('rover', 'absence desk --for 1h')).err).toContain('admin')
  expect((await fleet.type('desk', 'absence desk --for 1h')).err).toContain('other admin')
  await begin(fleet, 'rover --for 7d')
  expect((await fleet.type('desk', 'absence rover --end')).err).toContain('rover --end` there')
  expect(await fleet.type('rover', 'absence rover --end')).toMatchObject({ code: 0 })
  expect((await fleet.type('desk', 'absence rover --wait')).out).toMatch(
    /came back after \d s of 7 d\nverdict +failed/,
  )
})

test.each([
  [2000, /3 of 3 due times.*passed/s],
  [40_000, /observer desk was off.*failed/s],
])('2 machines: the observer is killed for %i ms, and goes on from its disk', async (ms, verdict) => {
  const fleet = await Fleet.start(TWO)
  await fleet.schedules.add('desk', '-- sleep 1')
  await begin(fleet, 'rover --for 30s')
  await fleet.mesh.time.run(5000)
  fleet.mesh.kill('desk')
  await fleet.mesh.time.run(ms)
  await fleet.boot('desk')
  expect((await fleet.type('desk', 'absence rover --wait')).out).toMatch(verdict)
})

test('2 machines: it fails if a task had to start again, or if the machine was not really away', async () => {
  const fleet = await Fleet.start(TWO)
  fleet.submit('rover', 'sleep 20000', { on: 'rover' })
  expect((await fleet.type('desk', 'absence rover --for 30s --anyway')).out).toMatch(
    /started 2 times.*failed/s,
  )
  fleet.leaks = true
  await begin(fleet, 'rover --for 1h --anyway')
  expect((await fleet.type('desk', 'absence rover')).out).toContain('could be reached while it was away')
})

test('2 machines: it fails if the machine never comes back', async () => {
  const fleet = await Fleet.start(TWO)
  await begin(fleet, 'rover --for 30s')
  fleet.mesh.kill('rover')
  await fleet.mesh.time.run(30_000)
  fleet.mesh.kill('desk')
  await fleet.mesh.time.run(600_000)
  await fleet.boot('desk')
  expect((await fleet.type('desk', 'absence rover --wait')).out).toContain('has not come back within 10 min')
  expect((await fleet.type('desk', 'absence rover --for 1h')).err).toContain('cannot be reached')
})
