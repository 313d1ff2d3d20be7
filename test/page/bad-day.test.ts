/** The page after a day with a server that keeps ending, a schedule that keeps failing, and two runs that differ. */
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { defineFeature } from '../../src/features/feature.ts'
import { FEATURES } from '../../src/features/index.ts'
import {
  buildCaution,
  buildProblem,
  buildWarning,
  createControlClient,
} from '../../src/node/control/index.ts'
import { initNode, startNode } from '../../src/node/index.ts'
import { cli } from '../cli/support.ts'
import { TestMesh } from '../e2e/support/mesh.ts'
import { UserShell } from '../e2e/support/user-shell.ts'
import { temporaryFolder } from '../node/control/harness.ts'
import { LOOPBACK_FLAGS } from '../node/support/declarations.ts'
import { button, region, shows, withChromium } from './support/tabs.ts'

const tab = withChromium()
const PICTURES = process.env['PICTURES']

test('3 machines: problems and machines come first, each once and with buttons', {
  timeout: 240_000,
}, async () => {
  const mesh = await TestMesh.form(['nas', 'desk', 'laptop'], { POPULI_LEASE_TTL_MS: '120000' })
  onTestFinished(() => mesh.end())
  const user = new UserShell(mesh.get('laptop'))
  await user.does(`echo 'import flusk' > app.py; populi submit --files --on desk --keeper nas --restart always --name web -- python3 app.py
    populi schedule add backup --cron '0 3 * * *' --on nas -- sh -c 'echo "error: no space left" >&2; exit 3'
    for _ in 1 2 3; do populi schedule run -f backup || true; done`)
  const train = (rate: number) =>
    user.out(`echo 'for step in 1 2 3; do echo step $step loss $((${rate} * (4 - step))); done # <b>bold</b>' > train.sh
      id=$(populi submit --files --on desk --name train --env SEED=${rate} -- sh train.sh); populi wait -q $id; echo $id`)
  const runs = [await train(2), await train(3)]
  const open = async (width: number, height: number) =>
    tab((await mesh.get('laptop').cli(['dashboard', '--link', '--port', '0'])).trim(), {
      viewport: { width, height },
    })

  for (const [width, height] of [
    [1280, 800],
    [390, 750],
  ] as const) {
    const page = await open(width, height)
    const photograph = async (name: string) =>
      PICTURES && page.screenshot({ path: join(PICTURES, `day-${name}-${width}.png`) })
    const wrong = region(page, 'What is wrong')
    await shows(wrong, /web keeps ending with exit code 1\s+ModuleNotFoundError/)
    await shows(wrong, /backup has failed.*Run\s+Pause/s)
    await shows(region(page, 'Ended'), 'train')
    await photograph('overview')
    expect(await wrong.locator('.strip > a').count()).toBe(3)
    expect(await wrong.locator('code').count()).toBe(0)
    for (const name of ['Recap', 'Ended'])
      expect(await region(page, name).innerText()).not.toMatch(/backup|app.py/)
    const last = region(page, 'Machines').getByRole('link').last()
    await expect
      .poll(() => last.boundingBox().then((box) => box && box.y + box.height), { timeout: 60_000 })
      .toBeLessThan(height)

    await page.evaluate(`location.hash = 'compare=${runs.join()}'`)
    await shows(region(page, 'Difference'), /SEED: set -> another value.*\n\+for step.*<b>bold<\/b>/s)
    await shows(page.locator('.legend'), 'train')
    await photograph('difference')
  }

  const page = await open(390, 750)
  await user.does(`echo 'import time; time.sleep(999)' > app.py`)
  await button(page, 'Pause backup').click()
  await button(page, 'Restart this server').click()
  await button(page.getByRole('dialog'), 'Restart').click()
  await expect.poll(() => region(page, 'What is wrong').count(), { timeout: 60_000 }).toBe(0)
  await shows(region(page, 'Running'), 'web')
})

test('1 machine: status, doctor, top and the page show the problems of a new feature, and only doctor its caution', async () => {
  const problems = [
    buildProblem({ code: 'oven.cold', message: 'the oven is cold', hint: 'light the fire' }),
    buildWarning('the flour is wet; dry it'),
    buildCaution('the yeast is old'),
  ]
  const load = async () => ({ create: () => ({ handlers: {}, problems: () => problems }) })
  const features = [...FEATURES, defineFeature({ name: 'oven', calls: {}, load })]
  const dataDir = join(await temporaryFolder(), 'desk')
  await initNode({ dataDir, nodeId: 'desk' }, features)
  const node = await startNode({ dataDir, features, flags: LOOPBACK_FLAGS })
  onTestFinished(() => node.stop())
  const populi = async (...words: string[]) =>
    (await cli(['--data-dir', dataDir, ...words], { features, deps: { connect: createControlClient } })).out

  const page = await tab((await populi('dashboard', '--link', '--port', '0')).trim())
  const wrong = region(page, 'What is wrong')
  await shows(wrong, 'the oven is cold')
  const doctor = await populi('doctor')
  for (const view of [
    await populi('status'),
    doctor,
    await populi('top', '--once'),
    await wrong.innerText(),
  ]) {
    expect(view).toMatch(/flour is wet.+dry it.+oven is cold.+light the fire/is)
    expect(view.includes('yeast')).toBe(view === doctor)
  }
  expect(JSON.parse(await populi('status', '--json')).warnings).toEqual(['the flour is wet; dry it'])
})
