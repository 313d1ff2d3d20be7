/** The listener of the page, asked without a browser. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LIMITS } from '../../src/base/index.ts'
import { NIGHTLY } from '../features/overview/sample-lists.ts'
import { DETAIL } from '../node/control/fake-control.ts'
import { served } from './support/served.ts'

async function send(url: string, method: string, headers = {}, body = '') {
  const [response] = await once(request(url, { method, headers, agent: false }).end(body), 'response')
  return { status: response.statusCode, body: await text(response) }
}

const call = async (url: string, name: string, key: string, asks: object = {}, headers = {}) =>
  JSON.parse(
    (await send(`${url}api/${name}`, 'POST', { 'x-populi-key': key, ...headers }, JSON.stringify(asks))).body,
  )

function signIn(link: string, key = '') {
  const [url = '', code] = link.split('#code=')
  return call(url, 'sign-in', key, { code })
}

test('no call is answered without a key, and none starts a command or invites a machine', async () => {
  const { url, link } = await served()
  for (const name of [
    'look',
    'machine',
    'task',
    'tasks',
    'output',
    'search',
    'last-line',
    'results',
    'result',
    'curves',
    'sweep',
    'schedules',
    'models',
    'retry',
    'artifacts',
    'artifact',
    'stop',
    'steer',
    'drain',
    'stop-lending',
    'sign-out',
  ])
    expect(await call(url, name, 'guessed')).toMatchObject({ code: 'page.signed_out' })
  const { key } = await signIn(link)
  for (const name of ['run', 'submit', 'invite', 'constructor'])
    expect(await call(url, name, key)).toMatchObject({ code: 'page.unknown_path' })
})

test('a code ends after two minutes, and two requests at once cannot both use it', async () => {
  const { link, dashboard, time } = await served()
  await time.run(LIMITS.pageCodeMsMax)
  expect(await signIn(link)).toMatchObject({ code: 'page.link_used' })
  const made = await dashboard.link({ account: process.geteuid?.() })
  const answers = await Promise.all([signIn(made.link), signIn(made.link)])
  expect(answers.map(({ code }) => code).sort()).toEqual(['page.link_used', undefined])
})

test('a link for one account does not work for another one', async () => {
  const { dashboard } = await served()
  const { link } = await dashboard.link({ account: (process.geteuid?.() ?? 0) + 1 })
  expect(await signIn(link)).toMatchObject({ code: 'page.other_account' })
})

test('the disk has neither key nor code, and a browser that comes again keeps its key', async () => {
  const { link, dashboard, disk } = await served()
  const { key } = await signIn(link)
  expect(await signIn((await dashboard.link({})).link, key)).toEqual({ key })
  const stored = Buffer.concat([...disk.values()]).toString()
  expect(stored.match(/keyHash/g)).toHaveLength(1)
  for (const secret of [key, link.split('=')[1]]) expect(stored).not.toContain(secret)
})

test('at the limit, the browser that was unused for longest is signed out', async () => {
  const { url, link, dashboard, time } = await served()
  const daily = await signIn(link)
  for (let count = 0; count < LIMITS.pageKeysMax; count += 1) {
    await time.run(10)
    expect(await call(url, 'look', daily.key)).toHaveProperty('view')
    await signIn((await dashboard.link({})).link)
  }
  const ids = (await dashboard.signedIn({ signOut: undefined })).map(({ id }) => id)
  expect(ids).toHaveLength(LIMITS.pageKeysMax)
  expect([ids.includes(1), ids.includes(2)]).toEqual([true, false])
  await expect(dashboard.signedIn({ signOut: 2 })).rejects.toThrow('populi dashboard --list')
})

test('a foreign name or page is refused with every method, even with a key', async () => {
  const { url, link } = await served()
  const { key } = await signIn(link)
  for (const method of ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'OPTIONS'])
    for (const host of ['rebound.test', 'localhost.rebound.test', '127.0.0.1.rebound.test:80'])
      expect((await send(url, method, { host, 'x-populi-key': key })).status).toBe(403)
  for (const headers of [
    { origin: 'http://127.0.0.1:1' },
    { origin: 'null' },
    { 'sec-fetch-site': 'same-site' },
  ])
    expect(await call(url, 'look', key, {}, headers)).toMatchObject({ code: 'page.foreign_page' })
})

test('a tunnel may change the port, and a proxy is accepted once it was named', async () => {
  const { url, link, dashboard } = await served()
  const { key } = await signIn(link)
  const state = (host: string, origin: string) => call(url, 'look', key, {}, { host, origin })
  expect(await state('localhost:8000', 'http://localhost:8000')).toHaveProperty('view')
  expect(await state('desk.test', 'https://desk.test')).toMatchObject({ code: 'page.foreign_name' })
  await dashboard.link({ via: 'https://desk.test/populi/' })
  expect(await state('desk.test', 'https://desk.test')).toHaveProperty('view')
})

test('cookies of other programs do no harm, and a wrong body gets an error', async () => {
  const { url, link } = await served()
  const { key } = await signIn(link)
  expect(await call(url, 'look', key, {}, { cookie: 'x'.repeat(60_000) })).toHaveProperty('view')
  expect(await call(url, 'drain', key, { node: 7 })).toMatchObject({ code: 'wire.malformed' })
  expect(await call(url, 'drain', key, { node: 'x'.repeat(5000) })).toMatchObject({ code: 'limit.exceeded' })
})

test('the page of a submitter may stop its own tasks, and change nothing else', async () => {
  const { url, link, control } = await served({}, 'submitter')
  const { key } = await signIn(link)
  expect((await call(url, 'look', key)).may).toMatchObject({ stopAny: false, drain: false })
  for (const name of ['stop', 'drain', 'stop-lending'])
    expect(await call(url, name, key, { taskId: '83', node: 'laptop', on: true })).toMatchObject({
      code: 'role.not_allowed',
    })
  const searches = vi.spyOn(control, 'searchTasks')
  await call(url, 'tasks', key)
  expect(searches.mock.calls).toMatchObject([[{ mesh: false }]])
  await call(url, 'stop', key, { taskId: '81', node: 'desk' })
  expect(control).toMatchObject({ cancelled: ['81'], cancelledAt: [], ordered: [] })
})

test('the page listens on an overlay only while a browser needs it, and never on the LAN', async () => {
  const { dashboard, time, start, interfaces } = await served()
  await expect(dashboard.link({ on: 'eth0' })).rejects.toThrow('this machine has wg0')
  const { url } = await dashboard.link({ on: 'wg0' })
  const state = () =>
    send(url, 'GET').then(
      ({ status }) => status,
      ({ code }) => code,
    )
  expect(await state()).toBe(200)
  await time.run(2 * LIMITS.pageCodeMsMax)
  await expect.poll(state).toBe('ECONNREFUSED')

  const { key } = await signIn((await dashboard.link({ on: 'wg0' })).link)
  await dashboard.stop()
  const late = interfaces.splice(0)
  await start()
  expect(await state()).toBe('ECONNREFUSED')
  interfaces.push(...late)
  await time.run(3000)
  await expect.poll(state).toBe(200)
  expect(await call(url, 'sign-out', key)).toEqual({})
  await time.run(10)
  await expect.poll(state).toBe('ECONNREFUSED')
})

test('a port that is taken gives way to a free one, unless it was asked for', async () => {
  const { link, port, dashboard, start } = await served()
  await signIn(link)
  await dashboard.stop()
  const other = createServer().listen(port, '127.0.0.1')
  onTestFinished(() => void other.close())
  await once(other, 'listening')
  const again = await start()
  const moved = await again.link({})
  expect(moved.port).not.toBe(port)
  await expect(again.link({ port })).rejects.toMatchObject({ code: 'net.port_in_use' })
  expect(await signIn(moved.link)).toHaveProperty('key')
})

test('a browser has the rights of its newest link, and no others', async () => {
  const { url, dashboard } = await served()
  const { key } = await signIn((await dashboard.link({ may: ['see'] })).link)
  const asks = { taskId: '81', node: 'desk', name: 'loss.png', on: true }
  expect(Object.values((await call(url, 'look', key)).may)).not.toContain(true)
  for (const name of [
    'output',
    'search',
    'last-line',
    'results',
    'result',
    'curves',
    'artifacts',
    'artifact',
    'stop',
    'retry',
    'steer',
    'drain',
    'stop-lending',
  ])
    expect(await call(url, name, key, asks)).toMatchObject({ code: 'page.no_right' })
  await signIn((await dashboard.link({ may: ['stop'] })).link, key)
  expect(await call(url, 'stop', key, asks)).toEqual({})
  expect(await call(url, 'drain', key, asks)).toMatchObject({ code: 'page.no_right' })
})

test('without the right output, no command, error or printed value is shown or can be searched for', async () => {
  const { url, link, dashboard, control } = await served()
  const { taskId } = DETAIL
  control.detail = {
    ...DETAIL,
    name: 'train',
    argv: ['train', '--password=hunter2'],
    error: 'hunter2 is wrong',
    state: 'failed',
    attached: false,
  }
  control.tasks = () => [control.detail]
  control.schedules = async () => ({ schedules: [NIGHTLY], noLeaderSinceUnixMs: undefined })
  control.onLogs = (_, report) =>
    report({ type: 'output', stream: 'stdout', chunk: Buffer.from('hunter2_loss 2\nhunter2_loss 1\n') })
  const answers = async (key: string) => {
    const names = ['tasks', 'task', 'curves', 'schedules', 'recap']
    const all = await Promise.all(
      names.map((name) => call(url, name, key, { taskId, taskIds: [taskId], sinceUnixMs: 0 })),
    )
    expect(all.filter((answer) => 'code' in answer)).toEqual([])
    const found = async (text: string) => (await call(url, 'tasks', key, { text })).tasks.length
    return [
      names.filter((_, at) => JSON.stringify(all[at]).includes('hunter2')),
      await found('=hunt'),
      await found('train'),
    ]
  }
  expect(await answers((await signIn(link)).key)).toEqual([['tasks', 'task', 'curves', 'recap'], 1, 1])
  const phone = await signIn((await dashboard.link({ may: ['see', 'artifacts', 'stop'] })).link)
  expect(await answers(phone.key)).toEqual([[], 0, 1])
})
