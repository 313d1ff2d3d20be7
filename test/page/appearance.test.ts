/** How the page looks and is used. `PICTURES=folder` keeps a picture of each view. */
import { join } from 'node:path'
import axe from 'axe-core'
import type { Page } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { BreakableLink } from '../../bootstrap/bench/breakable-link.ts'
import { LIMITS, taskId, unixMs } from '../../src/base/index.ts'
import { MODELS, NIGHTLY, SWEEP } from '../features/overview/sample-lists.ts'
import { DETAIL, DONE } from '../node/control/fake-control.ts'
import { busyGpu, machine, meshTask, OVERVIEW } from '../node/control/fake-overview.ts'
import { BUSY_DAY } from './support/busy-day.ts'
import { HOUSEHOLD } from './support/household.ts'
import { served } from './support/served.ts'
import { button, region, shows, withChromium } from './support/tabs.ts'

const tab = withChromium()
const PHONE = { width: 360, height: 740 }
const DESKTOP = { width: 1200, height: 800 }

const tooWide = (page: Page) =>
  page.evaluate(() =>
    [...document.querySelectorAll('html, dialog, .card')]
      .filter((one) => one.scrollWidth > one.clientWidth)
      .map(({ tagName }) => tagName),
  )

async function examine(page: Page, name: string): Promise<void> {
  const folder = process.env['PICTURES']
  if (folder !== undefined)
    await page.screenshot({ path: join(folder, `${name}.png`), fullPage: name.startsWith('mesh') })
  const { violations } = await page.evaluate<axe.AxeResults>('axe.run({ preload: false })')
  expect(violations.map(({ id, nodes }) => `${name}: ${id}: ${nodes[0]?.html}`)).toEqual([])
  expect(await tooWide(page)).toEqual([])
}

test.each([
  ['light', 'desktop', DESKTOP],
  ['dark', 'phone', PHONE],
] as const)(
  '%s, on a %s: everything fits, has contrast, and has a name for screen readers',
  async (colorScheme, device, viewport) => {
    const { link, control } = await served(HOUSEHOLD)
    control.task = async (taskId) => ({ ...DETAIL, taskId })
    control.tasks = () => [SWEEP, DONE]
    control.schedules = async () => ({ schedules: [NIGHTLY], noLeaderSinceUnixMs: undefined })
    control.models = async () => MODELS
    control.onLogs = (_, report) =>
      report({ type: 'output', stream: 'stdout', chunk: Buffer.from('step 1 loss 2\nstep 2 loss 1\n') })
    const page = await tab(link, { colorScheme, viewport })
    await shows(region(page, 'Waiting, and why'), 'must be given back by "train llama"')
    await page.evaluate(axe.source)
    await examine(page, `mesh-${device}`)
    await region(page, 'What is wrong').getByRole('link', { name: 'attic' }).click()
    await shows(page.getByRole('dialog'), 'History')
    await examine(page, `machine-${device}`)
    await page.goBack()
    await page.getByRole('link', { name: 'train llama' }).click()
    await shows(page.locator('pre'), 'step 1')
    await region(page, 'Curves').waitFor()
    await examine(page, `task-${device}`)
    await button(page, 'Close').click()
    for (const [view, text] of Object.entries({
      Tasks: /sweep[\s\S]*7 of 12 completed, 1 failed/,
      Schedules: /nightly[\s\S]*next in .* on attic[\s\S]*Run 7 failed on attic with exit code 3/,
      Models: /qwen3:14b[\s\S]*desk: loaded, 2 requests\s+attic: on disk/,
    })) {
      await page.getByRole('link', { name: view, exact: true }).click()
      await shows(page.locator('main'), text)
      await examine(page, `${view.toLowerCase()}-${device}`)
    }
  },
)

test.each([
  ['light', 1280],
  ['dark', 390],
] as const)(
  '%s, %i wide: a sweep is one row, a reason stands once, and each GPU has its past and future',
  async (colorScheme, width) => {
    const { link } = await served(BUSY_DAY)
    const page = await tab(link, { colorScheme, viewport: { width, height: 800 } })
    const names = (title: string) => expect.poll(() => region(page, title).getByRole('link').allInnerTexts())
    await names('Running').toEqual(['lr', 'eval'])
    await names('Waiting, and why').toEqual(['ablation', 'render'])
    await shows(region(page, 'Running'), '4 of 12 completed, 1 failed, 2 running, ends about')
    await shows(region(page, 'Machines'), 'held for "render"')
    expect(await page.locator('.reasons').count()).toBe(1)
    expect(await region(page, 'What is wrong').getByRole('button').allInnerTexts()).toEqual(['Stop'])
    await page.evaluate(axe.source)
    await examine(page, `mesh-busy-${width}`)
    await page.getByRole('link', { name: 'Timeline' }).click()
    const bars = page.locator('.lanes').first().getByRole('link')
    await expect
      .poll(() => bars.allTextContents())
      .toEqual(['lr[1]', 'lr[5]', 'lr[7]', 'lr[8]', 'ablation', 'render'])
    expect(await bars.nth(4).getAttribute('title')).toMatch(/^ablation: starts about .*, ends about /)
    await shows(
      region(page, 'Timeline'),
      /lr\[6\] has run for 55 min, .* has not used its GPU[\s\S]*not recorded/,
    )
    await examine(page, `timeline-${width}`)
    await page.getByLabel('Time shown').selectOption({ index: 2 })
    await shows(bars.first(), 'finetune')
  },
)

test('the list of all tasks has pages, and a search or a state begins at the first one', async () => {
  const { link, control } = await served()
  control.tasks = () =>
    Array.from({ length: LIMITS.pageTasksMax + 2 }, (_, at) => ({
      ...DONE,
      taskId: taskId(`${900 + at}`),
      name: `job-${at}`,
      createdUnixMs: unixMs(at),
      state: at === 5 ? 'failed' : 'completed',
    }))
  const page = await tab(link)
  const names = () => expect.poll(() => page.locator('.listed a').allInnerTexts())
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await names().toHaveLength(LIMITS.pageTasksMax)
  await button(page, 'Older').click()
  await names().toEqual(['job-1', 'job-0'])
  await button(page, 'Newer').click()
  await names().toHaveLength(LIMITS.pageTasksMax)
  await button(page, 'Older').click()
  await page.getByLabel('State').selectOption('Failed')
  await names().toEqual(['job-5'])
  await page.getByLabel('State').selectOption('All states')
  await page.getByLabel('Search by name').fill('JOB-17')
  await names().toEqual(['job-17'])
})

test('a task whose details only its submitter has says where its output is, and can be stopped', async () => {
  const { link, control } = await served()
  const page = await tab(link)
  await page.getByRole('link', { name: 'tests' }).click()
  await shows(page.getByRole('dialog'), 'only laptop has the details of this task')
  await button(page.getByRole('dialog'), 'Stop tests').click()
  await button(page, 'Stop').click()
  await shows(page, '"tests" is being stopped')
  expect(control.cancelledAt).toEqual([{ taskId: '83', node: 'laptop' }])
})

test('a part of the page that cannot be loaded says so, and a reload brings it', async () => {
  const page = await tab((await served()).link)
  await page.route(/later-/, (route) => route.abort(), { times: 1 })
  await page.getByRole('link', { name: 'Schedules' }).click()
  await button(page, 'Reload').click()
  await shows(page, 'There are no schedules')
})

test('the keyboard alone opens a machine, drains it, and stops a task after a question', async () => {
  const { link, control } = await served({ banners: [] })
  const page = await tab(link)
  const focused = () =>
    page.evaluate(() => document.activeElement?.ariaLabel ?? document.activeElement?.textContent)
  const choose = async (name: string) => {
    await expect.poll(() => page.keyboard.press('Tab').then(focused)).toBe(name)
    await page.keyboard.press('Enter')
  }
  const closed = () => page.locator('dialog').waitFor({ state: 'detached' })
  await choose('attic')
  await shows(page.getByRole('dialog'), 'GPU-5a6b7c8d-bbbb')
  await page.keyboard.press('Escape')
  await closed()
  expect(await focused()).toBe('attic')
  await choose('Drain attic')
  await shows(page, 'attic is in maintenance')
  await choose('Stop train llama')
  await shows(page, 'Stop "train llama" on desk?')
  await page.keyboard.press('Enter')
  await closed()
  await choose('Stop tests')
  await shows(page, 'Stop "tests" on laptop? It was typed on laptop.')
  await choose('Stop')
  await shows(page, '"tests" is being stopped')
  expect(control).toMatchObject({ cancelled: [], cancelledAt: [{ taskId: '83', node: 'laptop' }] })
})

test('50 machines with long names and missing values fit on a phone, and the filter finds one', async () => {
  const { now } = busyGpu('', '', 8, [])
  const gpus = [
    busyGpu('GPU-1', 'NVIDIA RTX PRO 6000 Blackwell Max-Q Workstation Edition', 96, [], {
      now: undefined,
      hour: undefined,
    }),
    busyGpu('GPU-2', 'Tesla T4', 0, [], {
      now: now && { ...now, temperatureC: undefined, powerW: undefined },
      hour: { gpuPercent: [undefined, 5], temperatureC: [undefined], usedMib: [] },
    }),
  ]
  const bare = { gpus, link: undefined, version: undefined, lastSeenAgoMs: undefined }
  const machines = Array.from({ length: 50 }, (_, at) => machine(`${'m'.repeat(50)}${at}`, bare))
  const { link } = await served({ machines, tasks: [meshTask('1', 'x'.repeat(100), { node: undefined })] })
  const page = await tab(link, { viewport: PHONE })
  await expect.poll(() => page.locator('.machine').count()).toBe(50)
  expect(await tooWide(page)).toEqual([])
  await page.getByRole('searchbox').fill('M49')
  await expect.poll(() => page.locator('.machine').count()).toBe(1)
  await page.locator('.machine').click()
  await shows(page.getByRole('dialog'), 'Heat no data')
  expect(await tooWide(page)).toEqual([])
  expect(await page.content()).not.toMatch(/undefined|null|NaN|Infinity/)
})

test('a node that hangs makes the page look old, and a banner goes with its reason', async () => {
  const { link, control } = await served()
  const page = await tab(link)
  await shows(page, 'Check its cooling')
  const { promise, resolve } = Promise.withResolvers<typeof OVERVIEW>()
  control.overview = () => promise
  await shows(page.locator('main.old'), 'train llama')
  await shows(page.locator('header'), /not live: .* old/)
  resolve({ ...OVERVIEW, banners: [] })
  await shows(page.locator('main:not(.old)'), /^Machines/)
})

test('a phone whose link fell silent comes back by itself, and has only the buttons of its rights', async () => {
  const { url, port, dashboard, events } = await served()
  const { link } = await dashboard.link({ on: 'wg0', may: ['see', 'stop'] })
  const way = new BreakableLink(port)
  onTestFinished(() => way.close())
  const page = await tab(await way.open(url + new URL(link).hash))
  await shows(page, 'train llama')
  expect(new Set(await page.getByRole('button').allInnerTexts())).toEqual(new Set(['Stop', 'Sign out']))
  way.set('silent')
  await shows(page, 'does not answer')
  way.set('whole')
  await shows(page.locator('main:not(.old)'), 'train llama')
  await expect.poll(() => events.record.mock.lastCall).toMatchObject([{ type: 'node:companion_back' }])
})

test('memory is flat after 50,000 updates, in each of which a task comes and one goes', async () => {
  const { link } = await served()
  const page = await tab(link)
  await shows(page, 'train llama')
  const session = await page.context().newCDPSession(page)
  const view = { ...OVERVIEW, machines: OVERVIEW.machines.slice(0, 1), banners: [], ended: [] }
  // The answers are made in the browser, because 50,000 requests would take minutes.
  const usedAfter = async (updates: number) => {
    await page.evaluate(
      async ({ updates, view }) => {
        const { port1, port2 } = new MessageChannel()
        for (let at = 1; at <= updates; at += 1) {
          const tasks = [{ ...view.tasks[0], taskId: `${at}`, name: `update ${at}` }]
          const answer = { view: { ...view, tasks }, may: {}, entries: [] }
          window.fetch = async () => ({ ok: true, json: async () => answer }) as Response
          document.dispatchEvent(new Event('visibilitychange'))
          while (document.querySelector('.task a')?.textContent !== `update ${at}`)
            await new Promise((resolve) => {
              port1.onmessage = resolve
              port2.postMessage(0)
            })
        }
      },
      { updates, view },
    )
    await session.send('HeapProfiler.collectGarbage')
    return {
      ...(await session.send('Runtime.getHeapUsage')),
      ...(await session.send('Memory.getDOMCounters')),
    }
  }
  const before = await usedAfter(2000)
  const after = await usedAfter(50_000)
  // Optimised code adds about 1 MiB, and one leaked task for each update would add more than 5.
  expect(after.usedSize - before.usedSize).toBeLessThan(2 * 1024 * 1024)
  expect(after.nodes - before.nodes).toBeLessThan(1000)
})
