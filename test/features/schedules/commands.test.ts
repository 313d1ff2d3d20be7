import { expect, it } from 'vitest'
import { LIMITS } from '../../../src/base/index.ts'
import {
  parseScheduleSettings,
  signScheduleSettings,
} from '../../../src/features/schedules/node/schedule-text.ts'
import { done } from '../../node/support/expelling.ts'
import { standInKeys } from '../../node/support/order-keys.ts'
import { Scene } from './scene.ts'

const TWO = ['desk', 'attic']

it('add says when and where, can be repeated, and never shows the value of a variable', async () => {
  const scene = await Scene.start(TWO)
  const line = "add Fotos-ü --cron '30 2 * * *' --zone europe/berlin --env KEY=hunter2 -- restic backup"
  const out = `Fotos-ü runs next on Wed 2023-11-15 02:30 (Europe/Berlin), on one of attic and desk.
Then on Thu 2023-11-16 02:30, Fri 2023-11-17 02:30, Sat 2023-11-18 02:30 and Sun 2023-11-19 02:30.\n`
  for (const at of ['desk', 'desk', 'attic'])
    expect(await scene.type(at, line)).toEqual({
      code: 0,
      out,
      err: '',
    })
  const shown = await scene.type('attic', 'show fotos-Ü --json')
  expect(JSON.parse(shown.out)).toMatchObject({
    version: 1,
    author: 'desk',
    settings: { variables: ['KEY'] },
  })
  expect(shown.out).not.toContain('hunter2')
})

it('mistakes are refused with what to do', async () => {
  const scene = await Scene.start(TWO)
  await scene.add('desk', '-- sleep 1', '@daily')
  for (const [line, code, text] of [
    ['add job --cron @hourly -- x', 4, '--replace'],
    ["add 'a b' --cron @daily -- x", 2, 'nightly-backup'],
    ['add a -- x', 2, '--cron'],
    ['add a --cron @daily --zone BST -- x', 2, 'Europe/London'],
    ["add a --cron '0 9 * * 1/2' -- x", 2, '1-7/2'],
    ['add a --cron @daily --on atic -- x', 3, 'attic'],
    ['add a --cron @daily --gpus 1 -- x', 4, 'no machine can run'],
    [`add a --cron @daily -- ${'x'.repeat(LIMITS.scheduleBytesMax)}`, 4, '16384 bytes'],
    ["add a --cron @daily -- 'report | mail me'", 2, "-- sh -c 'report | mail me'"],
    ["add a --cron @daily -- '/usr/bin/backup --full'", 2, 'needs a shell'],
    ['add a --cron @daily -- ~/bin/backup --full', 2, "-- sh -c '~/bin/backup --full'"],
    ['show jbo', 3, 'no schedule "jbo"'],
    ['logs job', 3, 'no run yet'],
    ['cancel job', 3, 'no unfinished run'],
    ['rollback job', 3, 'no earlier version'],
  ] as const)
    expect(await scene.type('attic', line)).toMatchObject({ code, err: expect.stringContaining(text) })
})

it.each([
  ['-- restic backup /srv/photos', '/srv/photos'],
  ["-- awk '/error/ {print}' /var/log/syslog", '/var/log/syslog'],
  ['--cwd /home/ada -- make', '/home/ada'],
  ['--env KEY=/hush -- make', 'the value of KEY'],
])('%s is accepted only for a named machine, or with --absolute-paths', async (rest, what) => {
  const scene = await Scene.start(TWO)
  const { code, err } = await scene.type('desk', `add job --cron @daily ${rest}`)
  expect([code, err]).toEqual([2, expect.stringContaining(`populi: ${what} is an absolute path`)])
  expect(err).not.toContain('hush')
  await scene.add('desk', `--on attic ${rest}`, '@daily')
  await scene.add('desk', `--replace --absolute-paths ${rest}`, '@daily')
  expect(scene.row().versions).toHaveLength(2)
})

it.each(["awk '/error/ {print}' f", "awk '/disk full/{n++}' f", 'sed /debug/d f'])(
  '%s has no path',
  async (command) => (await Scene.start(TWO)).add('desk', `-- ${command}`, '@daily'),
)

it('the first Sunday of a month means that in a new schedule, and a stored one keeps its times with a warning', async () => {
  const scene = await Scene.start(['desk'])
  const cron = '0 9 1-7 * */7'
  const add = (more: string) => scene.type('desk', `add job ${more} --cron '${cron}' --zone UTC -- x`)
  expect((await add('')).out).toMatch(
    /next on Sun 2023-12-03 .*\nThen on Sun 2024-01-07 09:00, Sun 2024-02-04/,
  )
  const { node, peer } = scene.mesh.get('desk')
  const signed = signScheduleSettings(standInKeys(peer), 'job', {
    ...parseScheduleSettings(scene.row().versions[0].text),
    cron,
  })
  await done(
    scene.mesh,
    node.client.execute({ type: 'schedule.put', name: 'job', replaces: 1, signed }, 5000),
  )
  const { out, err } = await add('--replace')
  expect(out).toContain('next on Sun 2023-11-19')
  expect(err).toContain("a crontab needs both; for that, write '0 9 1-7 * +*/7'")
})

it('the path of a program may have a space', async () => {
  const scene = await Scene.start(['desk'])
  await scene.add('desk', "-- './My Tools/backup'", '@daily')
  expect(scene.row().versions[0].text.json).toContain('./My Tools/backup')
})

it('five versions are kept, and a rollback makes one of them the next', async () => {
  const scene = await Scene.start(TWO)
  for (let lines = 1; lines <= 6; lines++) await scene.add('desk', `--replace -- lines ${lines} 1`, '@daily')
  expect((await scene.type('attic', 'rollback job --to 1')).err).toContain('no version 1')
  expect((await scene.type('attic', 'rollback job --to 2')).out).toContain('(version 7)')
  expect(await scene.type('desk', 'run -f job')).toMatchObject({ code: 0, out: '1\n2\n' })
  await scene.type('attic', 'rollback job')
  await scene.type('desk', 'run -f job')
  expect((await scene.type('desk', 'logs job --tail 1')).out).toBe('6\n')
  expect((await scene.type('desk', 'logs job --run 1')).out).toBe('1\n2\n')
})

it('a run by hand waits for its machine, and meanwhile the logs are those of the run before', async () => {
  const scene = await Scene.start(TWO)
  await scene.add('desk', '--on attic -- lines 1 1', '@daily')
  await scene.type('desk', 'run -f job')
  scene.mesh.kill('attic')
  expect((await scene.type('desk', 'run job')).err).toContain('job cannot run now: attic')
  expect((await scene.type('desk', 'logs job')).err).toContain('output of run 1')
  await scene.mesh.boot('attic')
  expect((await scene.type('desk', 'logs -f job')).out).toBe('1\n')
  expect(scene.results()).toEqual(['completed', 'completed'])
})

it('a run with --retries stays one run', async () => {
  const scene = await Scene.start(['desk'])
  await scene.add('desk', '--retries 1 -- fail 10', '@daily')
  expect(await scene.type('desk', 'run -f job')).toMatchObject({
    code: 3,
    err: expect.stringContaining('in attempt 2'),
  })
  expect(scene.results()).toEqual(['failed'])
})

it('runs never overlap: the newest time follows the end of a long run', async () => {
  const scene = await Scene.start(TWO)
  await scene.add('desk', '-- forever')
  await scene.mesh.time.run(27_000)
  for (const line of ['run job', 'remove job'])
    expect((await scene.type('desk', line)).err).toContain('run 1 of the schedule job has not ended')
  expect(scene.starts).toHaveLength(1)
  await scene.type('desk', 'cancel job')
  await scene.mesh.time.run(1000)
  expect(scene.starts).toHaveLength(2)
  expect((await scene.type('desk', 'show job')).out).toMatch(
    /running\n.*missed: run 1 had not ended\n.*cancelled/,
  )
})

it('the times of a pause are not made up for, and a removed schedule has none', async () => {
  const scene = await Scene.start(TWO)
  await scene.add('desk', '--timeout 1s -- forever')
  await scene.type('attic', 'pause job')
  await scene.mesh.time.run(8000)
  await scene.type('attic', 'resume job')
  expect(await scene.type('desk', 'run -f job')).toMatchObject({ code: 124 })
  await scene.type('attic', 'remove job')
  await scene.mesh.time.run(10_000)
  expect(scene.starts).toHaveLength(1)
})

it('output of several messages arrives whole, and a frequent schedule keeps only its last tasks', async () => {
  const scene = await Scene.start(TWO)
  await scene.add('desk', '-- print 30 50000', '@daily', 'loud')
  await scene.type('desk', 'run loud')
  await scene.add('desk', '-- sleep 1', '* * * * * *')
  await scene.untilStarts(20)
  await scene.mesh.time.run(300)
  expect(scene.mesh.get('attic').node.submitter.records()).toHaveLength(1 + LIMITS.scheduleRunsKeptMax)
  expect((await scene.type('desk', 'logs loud')).out).toHaveLength(1_500_000)
})

it('as many schedules as a mesh can have are due at once, and each runs once', async () => {
  const scene = await Scene.start(TWO)
  const given = { cron: '50 13 * * * *', zone: 'UTC', lateMs: 0, argv: ['sleep', '1000'], env: {} }
  const settings = { ...given, cwd: undefined, on: undefined, timeoutMs: undefined }
  const requests = scene.mesh.get('desk').schedules.service
  for (let at = 0; at < LIMITS.schedulesMax; at++)
    await done(scene.mesh, requests.ask({ does: 'add', name: `s${at}`, settings, replaces: false }))
  expect((await scene.type('desk', 'add more --cron @daily -- x')).err).toContain('200 schedules')
  await scene.untilStarts(LIMITS.schedulesMax)
  await scene.mesh.time.run(3000)
  expect((await scene.type('desk', 'list')).out.match(/completed/g)).toHaveLength(LIMITS.schedulesMax)
  expect(scene.starts).toHaveLength(LIMITS.schedulesMax)
})

it('the escaped percent sign of a crontab gets a warning', async () => {
  const scene = await Scene.start(TWO)
  const { code, err } = await scene.type('desk', "add job --cron @daily -- date '+\\%F'")
  expect([code, err]).toEqual([0, expect.stringContaining('write a plain %')])
})
