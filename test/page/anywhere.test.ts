/** The page of nas shows tasks that were typed on laptop and run on attic. */
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestMesh } from '../e2e/support/mesh.ts'
import { button, region, shows, withChromium } from './support/tabs.ts'

const tab = withChromium()
let mesh: TestMesh

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'attic', 'laptop'], { POPULI_LEASE_TTL_MS: '120000' })
})
afterAll(() => mesh?.end())

async function openTasks(): Promise<Page> {
  const page = await tab((await mesh.get('nas').cli(['dashboard', '--link', '--port', '0'])).trim())
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  return page
}

const submit = async (options: readonly string[], script: string, cwd?: string): Promise<string> =>
  (
    await mesh.get('laptop').cli(['submit', '--on', 'attic', ...options, '--', 'sh', '-c', script], '', cwd)
  ).trim()

const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true })

test('3 machines: the page of a third one shows the output of a member of an array, cancels that member, and draws the curves of all', async () => {
  await submit(
    ['--name', 'sweep', '--array', '1-2', '--keeper', 'attic', '--env', 'TOKEN=hunter2'],
    'for step in 1 2 3; do echo "step $step loss 0.$POPULI_ARRAY_INDEX$((9-step))"; done; sleep 600',
  )
  const page = await openTasks()
  const answers: Promise<string>[] = []
  page.on('response', (response) => answers.push(response.text().catch(() => '')))
  await shows(region(page, 'All tasks'), /sweep[\s\S]*0 of 2 completed .* from laptop/)
  expect(await page.locator('.listed').count()).toBe(1)
  await button(page, 'Members of sweep').click()
  await link(page, 'sweep[1]').click()
  await shows(page.locator('pre'), 'step 3 loss 0.16')
  await shows(page.getByRole('dialog'), /Submitted\s+.* on laptop\s+Keeper\s+attic/)
  await button(page, 'Close').click()
  await link(page, 'sweep[2]').click()
  await shows(page.locator('pre'), 'step 3 loss 0.26')
  await button(page.getByRole('dialog'), 'Stop sweep[2]').click()
  await button(page, 'Stop').click()
  await shows(page.getByRole('dialog'), /History[\s\S]*cancelled/)
  await button(page, 'Close').click()
  await shows(
    region(page, 'All tasks'),
    /1 failed or cancelled[\s\S]*cancelled on attic[\s\S]*running on attic/,
  )

  await page.getByLabel('Compare sweep', { exact: true }).check()
  await button(page, 'Compare 1').click()
  await shows(page.locator('.legend'), /sweep\[1\] 0.16\s+sweep\[2\] 0.26/)
  const lines = await page
    .locator('polyline')
    .evaluateAll((all) => all.map((one) => one.getAttribute('points')))
  // The y axis runs from 0.30 at the top to 0.15.
  expect(lines).toEqual(['0,800 500,867 1000,933', '0,133 500,200 1000,267'])
  const received = (await Promise.all(answers)).join()
  expect([received.includes('POPULI_ARRAY_INDEX'), received.includes('hunter2')]).toEqual([true, false])
})

test('3 machines: output of several megabytes is searched and downloaded, artifacts and files show, and the task runs again', async () => {
  const project = join(mesh.folder, 'project')
  await mkdir(project)
  const script = `seq 700000; echo done > model.pt; printf 'epoch,accuracy\\n1,0.5\\n2,0.75\\n' > "$POPULI_ARTIFACTS/log.csv"
    echo fine > "$POPULI_ARTIFACTS/report.txt"`
  const id = await submit(['--name', 'count', '--files'], script, project)
  await mesh.get('laptop').cli(['wait', id])
  const page = await openTasks()
  await link(page, 'count').click()
  await shows(region(page, 'Artifacts'), 'fine')
  await shows(region(page, 'Files'), /Downloaded 1 file .* model.pt/)
  await shows(region(page, 'Curves'), /accuracy[\s\S]*epoch[\s\S]*count 0.75/)
  await page.getByLabel('Search the output').fill('54321')
  await shows(region(page, 'Output'), /17 lines found\s+54321\n154321\n/)
  const [saved] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()])
  const all = Array.from({ length: 700_000 }, (_, at) => `${at + 1}\n`).join('')
  expect((await readFile(await saved.path(), 'utf8')) === all).toBe(true)

  await button(page, 'Run again count').click()
  await button(page, 'Run again').click()
  await expect.poll(() => page.url()).not.toContain(id)
  await shows(page.locator('pre').last(), '700000')
  expect((await mesh.get('laptop').cli(['tasks'])).match(/count/g)).toHaveLength(2)
})

test('3 machines, the submitter is killed: the list names it, and its task is opened and stopped at the worker', async () => {
  await submit(['--name', 'alone'], 'while true; do echo still here; sleep 0.2; done')
  const page = await openTasks()
  await shows(region(page, 'All tasks'), /alone.*\s+running on attic/)
  await mesh.get('laptop').end('SIGKILL')
  await shows(region(page, 'All tasks'), 'The tasks of laptop are missing, because it is out of reach.')
  await shows(page.locator('header'), '2 of 3 machines')
  await link(page, 'alone').click()
  await shows(page.getByRole('dialog'), /Its submitter is away[\s\S]*still here/)
  await button(page.getByRole('dialog'), 'Stop alone').click()
  await button(page, 'Stop').click()
  await shows(page.getByRole('dialog'), /State\s+cancelled on attic/)
})
