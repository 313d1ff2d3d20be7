/** What the commands say and keep while the worker, the submitter or the voters are away. */

import { existsSync } from 'node:fs'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { controlClient } from '../../bootstrap/testbeds/control-client.ts'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { untilConnected, untilIdle, untilLeader, untilTerminated } from './support/conditions.ts'
import { TestMesh, typedIn } from './support/mesh.ts'

/** Works until the file `$0` exists. */
const TRAIN = 'echo m > model.pt; echo begun; until [ -e "$0" ]; do sleep 0.1; done; echo trained; exit $1'

let mesh: TestMesh
let laptop: DemoNode
let desk: DemoNode
let nas: DemoNode
let project: string
let dawn: string

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], { POPULI_LEASE_TTL_MS: '4000' })
  nas = mesh.get('nas')
  laptop = mesh.get('laptop')
  desk = mesh.get('desk')
})

afterAll(() => mesh?.end())

beforeEach(async () => {
  project = await mkdtemp(join(mesh.folder, 'project-'))
  dawn = `${project}.dawn`
  await untilConnected(mesh.nodes)
  await untilLeader(mesh.nodes)
})

const task = (id: string) => controlClient(laptop.dataDir).task(id as never)
const becomes = (id: string, fields: object) => expect.poll(() => task(id)).toMatchObject(fields)

const typed = (node: DemoNode, ...args: readonly string[]) => typedIn(project, node, args)

async function train(options: readonly string[], exitCode = 0): Promise<string> {
  const { out } = await typed(
    laptop,
    'submit',
    '--files',
    ...options,
    '--',
    'sh',
    '-c',
    TRAIN,
    dawn,
    `${exitCode}`,
  )
  await expect.poll(() => laptop.cli(['logs', out.trim()])).toContain('begun')
  return out.trim()
}

const model = () => readFile(join(project, 'model.pt'), 'utf8')

it('3 real nodes: a result counts although submitter and worker were not on together for a lease', async () => {
  const id = await train(['--on', 'desk'])
  await laptop.end('SIGKILL')
  await writeFile(dawn, '')
  await untilIdle(desk)
  await desk.end('SIGTERM')
  await laptop.up()
  await expect.poll(() => laptop.cli(['leases'])).toBe('No leases.\n')
  // A start is written to the journal with a delay, so the kill may have come first.
  await becomes(id, { state: expect.stringMatching(/offered|running/), reason: 'worker_away' })
  await desk.up()

  await laptop.cli(['wait', id])
  expect(await task(id)).toMatchObject({ state: 'completed', starts: 1, refusedResults: 0 })
  expect(await laptop.cli(['logs', id])).toBe('begun\ntrained\n')
  expect(await model()).toBe('m\n')
})

it('3 real nodes: a command that fails while its submitter sleeps has its exit code as the reason', async () => {
  const id = await train(['--on', 'desk'], 5)
  laptop.signal('SIGSTOP')
  await untilConnected([desk], 2)
  await writeFile(dawn, '')
  await untilIdle(desk)
  laptop.signal('SIGCONT')
  const { code, out, err } = await typed(laptop, 'wait', id)
  expect(code).toBe(5)
  expect(`${out}${err}`).toContain('exit code 5')
  expect(`${out}${err}`).not.toMatch(/suspended|lost/)
})

it('3 real nodes: a task whose worker was killed fails, and its files can be fetched', async () => {
  const id = await train(['--on', 'desk'])
  await desk.end('SIGKILL')
  await desk.up()
  await becomes(id, { state: 'failed', starts: 1 })
  await laptop.cli(['files', id, '--get'])
  expect(await model()).toBe('m\n')
})

it('3 real nodes: a cancel waits for the worker, and retry --force does not', async () => {
  const id = await train(['--on', 'desk'])
  desk.signal('SIGSTOP')
  await becomes(id, { reason: 'worker_away' })
  const { code, err } = await typed(laptop, 'cancel', id)
  expect(code).toBe(5)
  expect(err).toContain(`populi cancel --force ${id}`)

  const again = (await laptop.cli(['retry', '--force', id])).trim()
  expect(await task(id)).toMatchObject({ state: 'cancelled', mayBeRunning: true })
  expect((await typed(laptop, 'files', id, '--get')).err).toContain('desk has not reported the end')
  await laptop.cli(['cancel', again])
  desk.signal('SIGCONT')
  await untilTerminated(id)
  await expect.poll(async () => (await task(id)).mayBeRunning).not.toBe(true)
  expect((await task(id)).error).toContain('desk has since reported its end')
})

it('3 real nodes: `task` names the commands that fetch what a lost attempt has made', async () => {
  const id = await train(['--on', 'desk', '--fallback', 'local'])
  desk.signal('SIGSTOP')
  await becomes(id, { node: 'laptop', state: 'running' })
  await laptop.cli(['cancel', id])
  await writeFile(join(project, 'model.pt'), 'mine\n')
  desk.signal('SIGCONT')

  const hints = async () =>
    [
      ...(await laptop.cli(['task', id])).replaceAll(/\s+/g, ' ').matchAll(/`populi ([^`]*--attempt[^`]*)`/g),
    ].map(([, command = '']) => command.split(' '))
  await expect.poll(hints).toHaveLength(2)
  const [logs = [], files = []] = await hints()
  expect(await laptop.cli(logs)).toBe('begun\n')
  const [beside = ''] = /model\.from-desk-\d+\.pt/.exec(await laptop.cli(files)) ?? []
  expect(existsSync(join(project, beside))).toBe(true)
  expect(await model()).toBe('mine\n')
})

it('3 real nodes: submit and down say what has to stay on', async () => {
  const submit = async (...options: readonly string[]) =>
    (await typed(laptop, 'submit', ...options, '--', 'sleep', '600')).err
  expect(await submit('--on', 'desk')).toBe(
    'populi: the task runs on desk, and all other machines may be switched off\n',
  )
  expect(await submit('--on', 'desk', '--fallback', 'none')).toContain('needs a majority of the voters')
  expect(await desk.cli(['down'])).toMatch(/has ended 2 tasks\. These depended on it: .*task/)
  await nas.end('SIGKILL')
  await untilConnected([laptop], 1)

  expect(await submit('--on', 'laptop', '--fallback', 'none')).toContain('waits on this machine for a lease')
  expect(await submit()).toContain('the task runs on this machine')
  expect((await laptop.status()).runningHere).toBe(1)
})
