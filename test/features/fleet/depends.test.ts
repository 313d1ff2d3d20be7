import { expect, test } from 'vitest'
import { LIMITS, unixMs } from '../../../src/base/index.ts'
import { RecentClients } from '../../../src/features/legacy/node/recent-clients.ts'
import type { ModelView } from '../../../src/features/models/spec.ts'
import { done } from '../../node/support/expelling.ts'
import { THREE } from '../schedules/scene.ts'
import { Fleet } from './scene.ts'

async function needsOf(fleet: Fleet, node: string): Promise<readonly string[]> {
  const { needs } = await done(fleet.mesh, Promise.resolve(fleet.at('desk').control.depends({ node })))
  return needs.map(({ when, message }) => `${when}: ${message.replace(/task \d+/, 'task')}`)
}

test('3 voters: a vote is needed only while another voter is off', async () => {
  const fleet = await Fleet.start(THREE)
  expect(await fleet.type('desk', 'depends Attic')).toEqual({
    code: 0,
    out: 'Nothing needs attic to be on.\n',
    err: '',
  })
  expect((await fleet.type('desk', 'depends atic')).err).toContain('attic')
  fleet.mesh.kill('box')
  await fleet.mesh.time.run(15_000)
  const { code, out } = await fleet.type('desk', 'depends attic')
  expect(code).toBe(1)
  expect(out).toMatch(/no majority without attic.*\n +Start box\.\nbox could not be asked/)
  expect(await needsOf(fleet, 'box')).toEqual([])
})

test('3 voters: schedules, invites, models, clients and rules are listed for the machine that they need', async () => {
  const fleet = await Fleet.start(THREE)
  const { mesh, schedules } = fleet
  mesh.facts.set('attic', { rules: { hear: {} } })
  await schedules.add('desk', '--on attic -- sleep 1', '@yearly', 'bound')
  await schedules.add('attic', '-- sleep 1', '@yearly', 'free')
  const invite = {
    inviteId: 'open',
    derivedKey: new Uint8Array(1),
    expiresUnixMs: unixMs(4e12),
    admits: { role: 'admin' },
  } as const
  await done(mesh, mesh.get('attic').node.client.execute({ type: 'invite.create', ...invite }, 5000))
  fleet.models = [
    ['big', 'attic'],
    ['small', 'attic'],
    ['small', 'box'],
  ].map(([name, node]) => ({ name, node }) as ModelView)
  fleet.at('attic').clients.heard('::ffff:192.0.2.7')
  await mesh.time.run(2000)
  expect(await needsOf(fleet, 'attic')).toEqual([
    'off: only attic can run the schedule bound',
    'off: only attic shares the model big',
    'off: a program at 192.0.2.7 uses the HTTP address of attic',
    expect.stringContaining('off: only attic can answer an invite'),
    'removed: the schedule free ends with its author attic',
    expect.stringContaining('removed: the rules'),
  ])
  expect(await needsOf(fleet, 'box')).toEqual([])
})

test.each([
  ['desk', '--on attic', 'Write it without `--on`'],
  ['desk', '--path photos', 'Add photos to `[paths]` of another machine'],
  ['attic', '', 'Use `populi schedule adopt job` on another admin'],
])(
  '3 voters: a schedule that %s wrote with "%s" has the hint that frees attic',
  async (author, options, hint) => {
    const fleet = await Fleet.start(THREE)
    fleet.mesh.facts.set('attic', { path_names: ['photos'] })
    await fleet.mesh.time.run(2000)
    await fleet.schedules.add(author, `${options} -- sleep 1`, '@yearly')
    expect((await fleet.type('desk', 'depends attic')).out).toContain(hint)
  },
)

test('3 voters: a task is listed once, and its result also while its submitter is off', async () => {
  const fleet = await Fleet.start(THREE)
  fleet.submit('box', 'sleep 2000', { on: 'attic' })
  await fleet.mesh.time.run(500)
  expect(await needsOf(fleet, 'attic')).toEqual(['off: task (sleep) runs on attic'])
  expect(await needsOf(fleet, 'box')).toEqual([
    'removed: task (sleep) runs on attic, and only box takes its result',
  ])
  fleet.mesh.kill('box')
  await fleet.mesh.time.run(3000)
  expect(await needsOf(fleet, 'attic')).toContain('off: task of box has its result only on attic')
})

test('3 voters, one is off: tasks that wait for it are listed up to the limit, and counted beyond', async () => {
  const fleet = await Fleet.start(THREE)
  fleet.mesh.kill('attic')
  await fleet.mesh.time.run(1000)
  for (let count = 0; count < LIMITS.fleetNeedsMax + 2; count++)
    fleet.submit('box', 'sleep 1', { on: 'attic' })
  await fleet.mesh.time.run(100)
  expect((await fleet.type('desk', 'depends attic')).out).toMatch(/only attic can run it.*leaves out 2 more/s)
  expect(await needsOf(fleet, 'box')).toContain('off: task (sleep) waits in the queue of box')
})

test('HTTP clients are forgotten when they are silent or too many', () => {
  let now = 0
  const clients = new RecentClients({ now: () => now as never })
  for (let at = 0; at <= LIMITS.fleetClientsMax; at++) clients.heard(`192.0.2.${at}`)
  expect(clients.list()[0]).toBe('192.0.2.1')
  now += LIMITS.fleetClientSilentMsMax
  clients.heard('192.0.2.3')
  expect(clients.list()).toEqual(['192.0.2.3'])
})
