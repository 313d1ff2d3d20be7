/** A stolen machine with a vote is expelled from another one, and then its disk is started elsewhere. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { createNode, silentLogger, TaskError } from '../../src/index.ts'
import { processesOf } from './support/conditions.ts'
import { ran, TestMesh } from './support/mesh.ts'
import { isInstalled, TestWindow } from './support/window.ts'

const names = z.array(z.string())
const outcome = z.looseObject({ expelled: names, confirmed: names, silent: names, votes: z.string() })
const tasks = z.array(z.looseObject({ taskId: z.string(), state: z.string() }))
const nodes = z.array(z.looseObject({ nodeId: z.string(), status: z.string() }))
const orders = z.array(z.looseObject({ node: z.string(), field: z.string() }))
const submitted = z.looseObject({ taskId: z.string() })
const invited = z.looseObject({ invite: z.string() })
const opened = z.looseObject({ localPort: z.number() })

let mesh: TestMesh
let desk: DemoNode
let nas: DemoNode
let attic: DemoNode
let box: DemoNode
let thief: DemoNode
let successor: DemoNode
let server: Server
let window: TestWindow | undefined
let forward: ChildProcessWithoutNullStreams | undefined

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'nas', 'attic', 'box'], (name) =>
    name === 'box' ? { POPULI_VOTER: 'never' } : {},
  )
  ;[desk, nas, attic, box] = ['desk', 'nas', 'attic', 'box'].map((name) => mesh.get(name)) as [
    DemoNode,
    DemoNode,
    DemoNode,
    DemoNode,
  ]
  thief = mesh.fresh('thief')
  successor = mesh.fresh('successor')
  server = createServer((_, response) => response.end('a page'))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})

afterAll(async () => {
  forward?.kill('SIGKILL')
  await window?.end()
  server?.close()
  server?.closeAllConnections()
  await thief?.end('SIGKILL')
  await successor?.end('SIGKILL')
  await mesh?.end()
})

const seenBy = async (node: DemoNode): Promise<readonly string[]> =>
  (await node.json(nodes, ['nodes']))
    .filter(({ status }) => status === 'alive')
    .map(({ nodeId }) => nodeId)
    .sort()

const page = (port: number): Promise<string> =>
  fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } }).then(
    (response) => response.text(),
    () => 'closed',
  )

/** The status with which the façade of the node answers a legacy client that registers with the mesh. */
async function askFacade(node: DemoNode): Promise<number> {
  const [url] = (await node.status()).facadeUrls
  const body = JSON.stringify({ id: 'old-program', capabilities: {}, version: 'x', last_seen_unix_ms: 0 })
  const headers = { 'content-type': 'application/json' }
  return (await fetch(`${url}/v1/populi/join`, { method: 'POST', headers, body })).status
}

/** Runs a command on desk from a program that embeds the node of the folder. */
async function runEmbedded(dataDir: string): Promise<unknown> {
  const node = await createNode({ dataDir, settings: { peerPort: 0, facadePort: 0 }, logger: silentLogger })
  try {
    const task = await node.submit({ command: ['true'], on: 'desk', deadline: new Date(Date.now() + 3000) })
    return await task.result
  } finally {
    await node.close()
  }
}

/** Opens a port of this machine that leads to the page on desk. */
async function forwardFrom(node: DemoNode): Promise<number> {
  const { port } = server.address() as AddressInfo
  forward?.kill('SIGKILL')
  forward = node.start(['forward', 'desk', `0:${port}`, '--json'])
  const [line] = await once(createInterface({ input: forward.stdout }), 'line')
  return opened.parse(JSON.parse(String(line))).localPort
}

it('everything that it had open ends on all machines that can be reached', async () => {
  const localPort = await forwardFrom(attic)
  expect(await page(localPort)).toBe('a page')
  await attic.cli(['submit', '--on', 'nas', '--', 'sleep', '1000'])
  if (isInstalled('tmux')) {
    window = await TestWindow.open(mesh.folder, 'window', attic.dataDir)
    await window.enter('$POPULI shell desk')
  }
  const running = async () => (await attic.json(tasks, ['tasks'])).filter(({ state }) => state === 'running')
  await expect.poll(async () => (await running()).length).toBe(window === undefined ? 1 : 2)
  const ids = (await running()).map(({ taskId }) => taskId)
  await box.end('SIGTERM')

  await expect(desk.cli(['expel', 'attic'])).rejects.toThrow('--yes')
  expect(await desk.json(outcome, ['expel', 'attic', '--yes'])).toMatchObject({
    expelled: ['attic'],
    confirmed: ['nas'],
    silent: ['box'],
    votes: 'enough',
  })
  const isAllOver = async () =>
    (await Promise.all(ids.map(processesOf))).flat().length === 0 && (await page(localPort)) === 'closed'
  await expect.poll(isAllOver).toBe(true)
  for (const node of [desk, nas]) expect(await seenBy(node)).toEqual(['desk', 'nas'])
})

it('a machine that was off hears of it at its first contact, and a copy of the stolen disk reaches nothing', async () => {
  await attic.end('SIGKILL')
  await cp(attic.dataDir, thief.dataDir, { recursive: true, filter: (path) => !path.endsWith('.sock') })
  await thief.up()
  const made = await desk.cli(['submit', '--json', '--on', 'nas', '--', 'sleep', '1000'])
  const { taskId } = submitted.parse(JSON.parse(made))
  await box.up()
  await expect.poll(() => seenBy(box)).toEqual(['box', 'desk', 'nas'])

  for (const command of [
    ['run', '--on', 'desk', '--fallback', 'none', '--no-wait', '--', 'true'],
    ['invite'],
    ['cancel', taskId],
  ])
    await expect(thief.cli(command)).rejects.toThrow()
  expect(await page(await forwardFrom(thief))).toBe('closed')
  expect(await askFacade(desk)).toBe(200)
  expect(await askFacade(thief)).toBe(503)
  await thief.end('SIGTERM')
  await expect(runEmbedded(thief.dataDir)).rejects.toThrow(TaskError)
  await thief.up()
  // These count at the thief alone.
  await thief.cli(['submit', '--on', 'desk', '--', 'touch', join(mesh.folder, 'stolen')])
  await thief.cli(['admin', 'quarantine', 'nas'])
  await thief.cli(['expel', 'desk', 'nas', 'box', '--yes'])
  for (const node of [desk, nas, box]) {
    expect(await seenBy(node)).toEqual(['box', 'desk', 'nas'])
    const known = (await node.json(orders, ['admin', 'orders'])).map((order) => [order.node, order.field])
    expect(known.sort()).toEqual([
      ['attic', 'expel'],
      ['attic', 'retire'],
    ])
  }
  expect((await ran(box, 'desk', ['true'])).task).toMatchObject({ state: 'completed', node: 'desk' })
  expect(existsSync(join(mesh.folder, 'stolen'))).toBe(false)
  await desk.cli(['cancel', taskId])
})

it('a new machine gets the name of the stolen one, and refuses the thief, too', async () => {
  const { invite } = await desk.json(invited, ['invite'])
  await thief.end('SIGTERM')
  await expect(thief.cli(['up', '--join', '-'], invite)).rejects.toThrow('was expelled')
  // The question of a member does not use up the invite.
  await box.end('SIGTERM')
  await box.cli(['up', '--join', '-', '--detach', '--peer-port', '0', '--facade-port', '0'], invite)
  await box.cli(['down'])
  await Promise.all([box.up(), thief.up()])
  await successor.cli(['join', '-', '--node-id', 'attic'], invite)
  await successor.up()
  for (const node of [desk, nas, box, successor])
    await expect.poll(() => seenBy(node)).toEqual(['attic', 'box', 'desk', 'nas'])
  const known = async () => (await successor.json(orders, ['admin', 'orders'])).map(({ node }) => node)
  await expect.poll(known).toEqual(['attic-old', 'attic-old'])
  // The successor has met the former attic in the log.
  expect(await text(successor.start(['doctor']).stdout)).not.toContain('--new-key')
  await successor.end('SIGTERM')
})

it('a machine that leaves tells the others, stops, and does not start again', async () => {
  expect(await box.cli(['leave', '--yes'])).toContain(`are still in ${box.dataDir}`)
  for (const node of [desk, nas]) await expect.poll(() => seenBy(node)).toEqual(['desk', 'nas'])
  await expect(box.cli(['status'])).rejects.toThrow('`populi up --new-key')
  await expect(box.cli(['up'])).rejects.toThrow('has left its mesh')
})
