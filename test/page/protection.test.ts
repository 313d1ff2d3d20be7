/** What a real browser lets the page, and other pages, do. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { DETAIL } from '../node/control/fake-control.ts'
import { busyGpu, machine, meshTask } from '../node/control/fake-overview.ts'
import { served } from './support/served.ts'
import { button, shows, withChromium } from './support/tabs.ts'

const tab = withChromium()

test('a link works once, leaves the address, and its key ends when it is taken back', async () => {
  const { url, dashboard } = await served()
  const { link } = await dashboard.link({ account: process.geteuid?.() })
  const page = await tab(link)
  await shows(page, 'train llama')
  expect(page.url()).toBe(url)
  expect(await page.context().cookies()).toEqual([])
  await shows(await tab(link), 'This link was used already')
  expect(await dashboard.signedIn({ signOut: undefined })).toMatchObject([{ name: 'Chrome on Linux' }])

  await dashboard.signedIn({ signOut: 1 })
  await shows(page, 'This browser is not signed in')
  expect(await page.content()).not.toContain('train llama')

  await page.evaluate((pasted) => location.assign(pasted), (await dashboard.link({})).link)
  await button(page, 'Sign out this browser').click()
  await button(page, 'Sign out').click()
  await shows(page, 'This browser is not signed in')
  expect(await dashboard.signedIn({ signOut: undefined })).toEqual([])
})

test('a page of another port and a rebound name can neither read, post, delete nor frame, even with the key', async () => {
  const { url, link, port, control } = await served()
  const page = await tab(link)
  await shows(page, 'train llama')
  const key = await page.evaluate(() => localStorage.getItem('populi-key') ?? '')
  const tries = (base: string) =>
    page.evaluate(
      ({ base, key }) => {
        const ask = (path: string, init: RequestInit) =>
          fetch(base + path, { ...init, headers: { 'x-populi-key': key } }).then(
            ({ ok }) => ok,
            () => false,
          )
        const body = '{"taskId":"81","node":"desk"}'
        return Promise.all([
          ask('', {}),
          ask('api/look', { method: 'POST', body: '{}' }),
          ask('api/stop', { method: 'POST', body }),
          ask('api/stop', { method: 'POST', body, mode: 'no-cors' }),
          ask('api/stop', { method: 'DELETE', body }),
        ])
      },
      { base, key },
    )
  expect(await tries(url)).toEqual([true, true, true, false, false])
  control.cancelled.length = 0

  const other = createServer((_, response) => response.end(`<!doctype html><iframe src="${url}"></iframe>`))
  onTestFinished(() => other.close().closeAllConnections())
  await once(other.listen(0, '127.0.0.1'), 'listening')
  await page.goto(`http://127.0.0.1:${(other.address() as AddressInfo).port}`)
  expect(await tries(url)).not.toContain(true)
  await expect.poll(() => page.frames()[1]?.url()).toMatch(/^chrome-error/)

  const rebound = `http://rebound.test:${port}/`
  await page.goto(rebound)
  await shows(page, 'not served under this name')
  expect(await tries(rebound)).not.toContain(true)
  expect(control.cancelled).toEqual([])
})

test('markup in names, faults and output stays text', async () => {
  const markup = '<img src=x onerror=alert(1)></script>'
  const { link, control } = await served({
    machines: [machine('desk', { gpus: [busyGpu('GPU-1', markup, 8, [1])] })],
    tasks: [meshTask(DETAIL.taskId, markup)],
    banners: [{ code: 'warning', node: undefined, subject: markup, fault: markup, remedy: `\`${markup}\`` }],
  })
  control.detail = { ...DETAIL, name: markup, argv: [markup] }
  control.tasks = () => [control.detail]
  control.onLogs = (_, report) => report({ type: 'output', stream: 'stdout', chunk: Buffer.from(markup) })
  const page = await tab(link)
  await page.getByRole('link', { name: markup }).click()
  for (const part of ['pre', '.banner', '.machine', '.heading']) await shows(page.locator(part), markup)
  expect(await page.locator('img').count()).toBe(0)
  await button(page, 'Close').click()
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await shows(page.locator('.command'), markup)
  expect(await page.locator('img').count()).toBe(0)
})

test('the first view takes one script and less than 32 KiB, all from the node; eight tabs load', async () => {
  const { url, link } = await served()
  const first = await tab(link)
  await shows(first, 'train llama')
  const bytes = new Map<string, number>()
  const asked = new Set<string>()
  first.context().on('request', (request) => asked.add(request.url()))
  first.context().on('response', (one) => bytes.set(one.url(), Number(one.headers()['content-length'])))
  for (let tabs = 1; tabs < 8; tabs += 1) {
    const page = await first.context().newPage()
    await page.goto(url)
    await shows(page, 'train llama')
  }
  await expect
    .poll(() => [...asked].sort())
    .toEqual(['', 'api/last-line', 'api/look', 'api/recap', 'page.css', 'page.js'].map((path) => url + path))
  expect([...bytes.values()].reduce((sum, one) => sum + one)).toBeLessThan(32 * 1024)
})
