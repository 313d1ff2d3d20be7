/** The page in front of real nodes. Attic has the only GPU, behind the fake driver. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { PATIENT, processesOf, TestMesh } from '../e2e/support/mesh.ts'
import { FakeDriver } from '../gpu/fake-nvml/fake-driver.ts'
import { button, region, shows, withChromium } from './support/tabs.ts'

const tab = withChromium()
let mesh: TestMesh
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'populi-page-'))
  const fake = FakeDriver.buildIn(folder)
  fake.write([`device GPU-11111111-aaaa ${24 * 2 ** 30} 0 NVIDIA GeForce RTX 4090`, 'set 0 temperature 63'])
  const gpu = { POPULI_NVML_LIBRARY: fake.library, FAKE_NVML_SCENARIO: fake.scenario }
  mesh = await TestMesh.form(['desk', 'attic', 'nas'], (name) => ({
    POPULI_LEASE_TTL_MS: '120000',
    ...(name === 'attic' && gpu),
  }))
})

afterAll(async () => {
  await mesh?.end()
  await rm(folder, { recursive: true, force: true })
})

const open = async () => tab((await mesh.get('desk').cli(['dashboard', '--link', '--port', '0'])).trim())

const submit = async (from: string, name: string): Promise<string> =>
  (
    await mesh
      .get(from)
      .cli(['submit', '--name', name, '--gpus', '1', '--', 'sh', '-c', 'echo epoch $((1+1)); sleep 600'])
  ).trim()

test('3 machines: a task waits for the GPU and is explained, and gets it when a click stops the other one', async () => {
  const page = await open()
  await shows(region(page, 'Machines'), /RTX 4090[\s\S]*63 °C/)
  const train = await submit('nas', 'train')
  await shows(region(page, 'Running'), /train\s+on attic for .*, from nas/)
  await submit('desk', 'render')
  await shows(region(page, 'Waiting, and why'), /render\s+is next[\s\S]*on attic: .*"train"/)
  await page.getByRole('link', { name: 'render' }).click()
  await shows(page.getByRole('dialog'), /What must change[\s\S]*on nas: /)
  await button(page, 'Close').click()

  await button(page, 'Stop train').click()
  await button(page, 'Stop').click()
  await shows(region(page, 'Ended'), /train[\s\S]*cancelled/)
  await expect.poll(() => processesOf(train), PATIENT).toEqual([])
  await shows(region(page, 'Running'), /render\s+on attic for/)
  await shows(region(page, 'Waiting, and why'), 'Nothing waits.')
  await page.getByRole('link', { name: 'render' }).click()
  await shows(page.locator('pre'), 'epoch 2')
  await button(page.getByRole('dialog'), 'Stop render').click()
  await button(page, 'Stop').click()
  await shows(page.getByRole('dialog'), /History[\s\S]*cancelled/)
  expect(await mesh.get('desk').cli(['audit'])).toContain('browser 1 (Chrome on Linux)')
})

test('3 machines: one is drained, two are killed, and the page outlives a restart of its own node', async () => {
  const page = await open()
  await button(page, 'Drain nas').click()
  await expect.poll(() => mesh.get('nas').cli(['admin', 'orders']), PATIENT).toContain('maintenance')
  await button(page, 'Resume nas').click()
  await button(page, 'Drain nas').waitFor()

  await expect.poll(async () => (await mesh.status('desk')).authority.voters, PATIENT).toHaveLength(3)
  await mesh.get('attic').end('SIGKILL')
  await shows(page.locator('.machine.old'), /attic\s+last seen/)
  await mesh.get('nas').end('SIGKILL')
  await shows(region(page, 'What is wrong'), /attic and nas|nas and attic/)

  await mesh.get('desk').end('SIGKILL')
  await shows(page, 'The node behind this page does not answer')
  await shows(page.locator('main.old'), 'desk')
  await mesh.get('desk').up()
  await shows(page.locator('main:not(.old)'), 'this machine')
  const key = await page.evaluate(() => localStorage.getItem('populi-key') ?? '')
  expect(await mesh.log('desk')).not.toContain(key)
  await mesh.get('desk').cli(['dashboard', '--sign-out', 'all'])
  await shows(page, 'This browser is not signed in')
})
