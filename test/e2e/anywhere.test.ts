/** Commands about tasks of other machines, while their submitter is there and while it is away. */

import { once } from 'node:events'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { processesOf, untilConnected } from './support/conditions.ts'
import { closeLid, TestMesh, typedIn } from './support/mesh.ts'

/** Works until the file `$0` exists. */
const TRAIN = `echo m > model.pt; echo 1,0.5 > "$POPULI_ARTIFACTS/loss.csv"; echo begun
until [ -e "$0" ]; do sleep 0.1; done; echo trained; exit $1`
const SECRET = 'hunter2-of-the-laptop'

let mesh: TestMesh
let laptop: DemoNode
let desk: DemoNode
let nas: DemoNode
let project: string
let dawn: string

beforeAll(async () => {
  mesh = await TestMesh.form(['nas', 'laptop', 'desk'], (name) =>
    name === 'nas' ? { POPULI_PRIVATE_TASKS: '1' } : {},
  )
  nas = mesh.get('nas')
  laptop = mesh.get('laptop')
  desk = mesh.get('desk')
})

afterAll(() => mesh?.end())

beforeEach(async () => {
  project = await mkdtemp(join(mesh.folder, 'project-'))
  dawn = `${project}.dawn`
  await untilConnected(mesh.nodes)
})

const typed = (node: DemoNode, ...args: readonly string[]) => typedIn(project, node, args)
const json = async (node: DemoNode, ...args: readonly string[]) =>
  JSON.parse((await typed(node, ...args, '--json')).out)

async function train(name: string, exitCode = 0, from = laptop): Promise<string> {
  const options = ['--name', name, '--on', 'desk', '--files', '--env', `TOKEN=${SECRET}`]
  const id = (
    await typed(from, 'submit', ...options, '--', 'sh', '-c', TRAIN, dawn, `${exitCode}`)
  ).out.trim()
  await expect.poll(() => from.cli(['logs', id])).toContain('begun')
  return id
}

it('3 real nodes: each command about a task works on a machine that has neither submitted nor run it', async () => {
  const id = await train('first')

  expect(await json(nas, 'task', 'first')).toMatchObject({
    taskId: id,
    state: 'running',
    submitter: 'laptop',
  })
  expect((await typed(nas, 'logs', id.slice(0, 6))).out).toBe('begun\n')
  expect((await typed(nas, 'explain', 'first')).out).toContain(`Task ${id} runs on desk`)
  expect((await typed(nas, 'artifacts', 'first', 'loss.csv')).out).toBe('1,0.5\n')
  expect((await typed(nas, 'exec', 'first', '--', 'cat', 'model.pt')).out).toBe('m\n')
  await typed(nas, 'cp', 'first:model.pt', 'copy.pt')
  expect(await readFile(join(project, 'copy.pt'), 'utf8')).toBe('m\n')
  await typed(nas, 'artifacts', 'first', '--add', 'copy.pt')
  expect((await typed(laptop, 'artifacts', 'last', 'copy.pt')).out).toBe('m\n')
  expect((await typed(nas, 'tasks', '--mesh', 'FIRST')).out).toMatch(/running +desk +laptop/)
  for (const args of [
    ['task', id],
    ['tasks', '--mesh'],
    ['explain', id],
  ])
    expect(JSON.stringify(await json(nas, ...args))).not.toContain(SECRET)

  expect((await typed(nas, 'cancel', 'first')).out).toContain(`Task ${id} cancelled on desk`)
  expect(await laptop.cli(['audit'])).toMatch(/machine nas.*task\.cancel/)
  await writeFile(dawn, '')
  const again = (await typed(nas, 'retry', 'first')).out.trim()
  expect(await typed(nas, 'wait', 'first')).toMatchObject({ code: 0, out: expect.stringContaining(again) })
})

it('3 real nodes: a port of another machine’s task is forwarded until the task ends', async () => {
  const server = createServer((_, response) => response.end('tensorboard')).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  await train('served')
  const socket = join(project, 'port')
  const forward = nas.start([
    'forward',
    'served',
    `${(server.address() as AddressInfo).port}`,
    '--socket',
    socket,
  ])
  let told = ''
  forward.stderr.on('data', (chunk) => {
    told += chunk
  })
  await expect.poll(() => told).toMatch(/\(served\) was typed on laptop\n.* leads to /)

  const [response] = await once(get({ socketPath: socket, agent: false }), 'response')
  expect(await text(response)).toBe('tensorboard')
  await writeFile(dawn, '')
  expect(await once(forward, 'close')).toEqual([0, null])
})

it('3 real nodes: the worker answers while the submitter sleeps, and a reader goes on without a gap', async () => {
  const id = await train('night', 3)
  const reader = nas.start(['logs', '-f', 'night'])
  let read = ''
  reader.stdout.on('data', (chunk) => {
    read += chunk
  })
  const readerEnd = once(reader, 'close')
  await expect.poll(() => read).toBe('begun\n')
  const wake = closeLid(laptop)

  const list = await json(nas, 'tasks', '--mesh', '--state', 'running')
  expect(list).toMatchObject({ tasks: [{ taskId: id, source: 'worker', submitter: 'laptop' }] })
  expect(list.unasked).toMatchObject([{ node: 'laptop' }])
  expect((await typed(desk, 'logs', 'night')).out).toBe('begun\n')
  expect((await typed(nas, 'artifacts', id, 'loss.csv')).out).toBe('1,0.5\n')
  await typed(nas, 'cp', `${id}:model.pt`, 'copy.pt')
  expect(await readFile(join(project, 'copy.pt'), 'utf8')).toBe('m\n')
  expect(await typed(nas, 'explain', id)).toMatchObject({
    code: 5,
    err: expect.stringContaining('only laptop can'),
  })
  await writeFile(dawn, '')
  expect((await typed(nas, 'wait', id)).code).toBe(3)
  expect(await readerEnd).toEqual([0, null])
  expect(read).toBe('begun\ntrained\n')

  wake()
  expect((await typed(laptop, 'wait', id)).code).toBe(3)
})

it('3 real nodes: a cancel at the worker ends the task for good, and its submitter learns of it later', async () => {
  const id = await train('regretted')
  await laptop.end('SIGKILL')

  expect((await typed(nas, 'cancel', 'regretted')).out).toContain('cancelled on desk')
  expect(await processesOf(id)).toEqual([])
  await laptop.up()

  await typed(laptop, 'wait', id)
  expect(await json(laptop, 'task', id)).toMatchObject({
    state: 'cancelled',
    cancelledBy: 'nas',
    starts: 1,
    attempts: 1,
  })
})

it('3 real nodes: a name ends only the task that was typed here, and the owner learns who has cancelled by id', async () => {
  const keep = ['--name', 'shared', '--keeper', 'nas', '--on', 'desk']
  const own = (await typed(laptop, 'submit', ...keep, '--', 'true')).out.trim()
  await typed(laptop, 'wait', own)
  const theirs = await train('shared', 0, desk)

  const { err } = await typed(laptop, 'cancel', 'shared')
  expect(err).toContain(`shared means task ${own}, which was typed here, and not task ${theirs} (running)`)
  expect(await json(desk, 'task', theirs)).toMatchObject({ state: 'running' })

  expect((await typed(laptop, 'cancel', theirs)).err).toContain(`task ${theirs} (shared) was typed on desk`)
  expect(await json(desk, 'task', theirs)).toMatchObject({ state: 'cancelled', cancelledBy: 'laptop' })
  expect((await typed(desk, 'explain', theirs)).out).toContain('was cancelled by a user on laptop')
  expect((await typed(desk, 'status', '--since', '1h')).out).toMatch(
    /cancelled +shared on desk, .*: by a user on laptop/,
  )
})

it.each([
  ['its owner', 'laptop', undefined],
  ['its keeper', 'nas', 'nas'],
  ['a third machine', 'desk', 'desk'],
])('3 real nodes: a kept array and its members record a cancel by %s', async (_, from, cancelledBy) => {
  const options = ['--name', `by-${from}`, '--keeper', 'nas', '--on', 'desk', '--array', '1']
  const id = (await typed(laptop, 'submit', ...options, '--', 'sleep', '600')).out.trim()
  const member = () => json(laptop, 'task', `by-${from}[1]`)
  await expect.poll(member).toMatchObject({ state: 'running' })

  await typed(mesh.get(from), 'cancel', `by-${from}`)
  for (const task of [await json(laptop, 'task', id), await member()])
    expect([task.state, task.cancelledBy]).toEqual(['cancelled', cancelledBy])
  const { out } = await typed(laptop, 'status', '--since', '1h')
  expect(out).toEqual(
    cancelledBy
      ? expect.stringMatching(`by-${from}, .*: by a user on ${from}`)
      : expect.not.stringMatching(/by-laptop, .*: by a user/),
  )
})

it('3 real nodes: private tasks are hidden by their submitter and by their worker', async () => {
  const id = await train('diary', 0, nas)

  for (const node of [laptop, desk]) {
    expect((await typed(node, 'logs', id)).code).toBe(3)
    expect((await typed(node, 'exec', id, '--', 'true')).code).toBe(3)
    expect(await json(node, 'tasks', '--mesh', 'diary')).toMatchObject({
      tasks: [],
      unasked: [{ node: 'nas', why: 'it keeps them private' }],
    })
  }
  await typed(nas, 'cancel', id)
})

it('3 real nodes: a name of two unfinished tasks shows the newer one, and cancels neither', async () => {
  const ids = [await train('twin'), await train('twin')]

  expect((await json(desk, 'task', 'twin')).taskId).toBe(ids[1])
  const refused = await typed(desk, 'cancel', 'twin')
  expect(refused.code).toBe(2)
  for (const id of ids) expect(refused.err).toContain(`${id} (twin, running on desk)`)
  await typed(desk, 'cancel', ...ids)
})
