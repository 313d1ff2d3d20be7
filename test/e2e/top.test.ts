/** `populi top` in a real window, with real nodes. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { TestMesh } from './support/mesh.ts'
import { IN_ORDER, isInstalled, TestWindow } from './support/window.ts'

const isHere = isInstalled('tmux')
let mesh: TestMesh
let window: TestWindow
/** Each window has a server of its own, because the last one may still be ending. */
let windows = 0

beforeAll(async () => {
  if (isHere) mesh = await TestMesh.form(['desk', 'attic'])
})
afterAll(() => mesh?.end())
beforeEach(async () => {
  if (isHere) window = await TestWindow.open(mesh.folder, `top-${++windows}`, mesh.get('desk').dataDir)
})
afterEach(() => window?.end())

const submit = async (from: string, name: string, on: string): Promise<string> =>
  (
    await mesh
      .get(from)
      .cli(['submit', '--name', name, '--on', on, '--', 'sh', '-c', 'echo hello; sleep 600'])
  ).trim()

const stateOf = async (node: string, id: string): Promise<string> =>
  JSON.parse(await mesh.get(node).cli(['task', id, '--json'])).state

test.runIf(isHere)(
  '2 machines: keys open, follow and stop tasks of both, in a window of any size',
  async () => {
    const own = await submit('desk', 'train llama', 'attic')
    const other = await submit('attic', 'tests', 'attic')
    await window.enter('$POPULI top')
    await window.shows(/"train llama" on attic for/)
    await window.shows(/"tests" on attic for .*from attic/)

    await window.press('Down', 'Down', 'Down')
    await window.shows(/^> "train llama"/m)
    await window.press('l')
    await window.shows(/^hello$/m)
    await window.resize(40, 9)
    await window.shows(/^hello$/m)
    await window.press('Escape')
    await window.shows(/^> "train llama"/m)
    await window.resize(120, 30)
    await window.shows(/q quit/)

    await window.press('c')
    await window.shows('Stop "train llama" on attic?')
    await window.press('y')
    await expect.poll(() => stateOf('desk', own)).toBe('cancelled')
    // The picture may still show the first task.
    await window.press('End')
    await window.shows(/^> "tests"/m)
    await window.press('c')
    await window.shows('Stop "tests" on attic? Typed on attic.')
    await window.press('y')
    await expect.poll(() => stateOf('attic', other)).toBe('cancelled')
    await window.shows('Nothing runs and nothing waits.')

    await window.press('t')
    await window.shows(/ALL TASKS\n +"tests" cancelled on attic .* from attic\n +"train llama" cancelled/)
    await window.press('Down', 'l')
    await window.shows(/Output of "tests"\nhello$/m)
    await window.press('s')
    await window.shows('There are no schedules')
    await window.press('m')
    await window.shows('The model proxy of this machine is off')
    await window.press('q')
    await window.shows(/CPU \d+ % of \d+ cores? +RAM .* GiB +Disk .* free/)

    await window.press('q')
    await window.shows(/home>\s*$/)
    expect(await window.modes()).toEqual(IN_ORDER)
  },
)

test.runIf(isHere)('the machine of a task is killed, and then the own node: old data looks old', async () => {
  await window.enter('$POPULI top')
  await window.shows('2 of 2 machines')
  await mesh.get('attic').end('SIGKILL')
  await window.shows(/attic +last seen .* ago/)
  await mesh.get('desk').end('SIGKILL')
  await window.shows('not live')
  await window.shows('`populi up`')
  await window.press('C-c')
  await window.shows(/home>\s*$/)
  expect(await window.modes()).toEqual(IN_ORDER)
})
