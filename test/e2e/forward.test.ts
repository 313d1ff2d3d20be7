import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { z } from 'zod'
import type { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { TestMesh } from './support/mesh.ts'

const notice = z.looseObject({
  type: z.string().nullish(),
  localPort: z.number().nullish(),
  reason: z.string().nullish(),
  error: z.looseObject({ code: z.string() }).nullish(),
})
const events = z.looseObject({ type: z.string(), node: z.string().nullish() })

let mesh: TestMesh
let desk: DemoNode
let attic: DemoNode
let server: Server
let port: number
const started: ChildProcessWithoutNullStreams[] = []

beforeAll(async () => {
  mesh = await TestMesh.form(['desk', 'attic'])
  desk = mesh.get('desk')
  attic = mesh.get('attic')
  server = createServer((request, response) => response.end(`you asked for ${request.url}`))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  port = (server.address() as AddressInfo).port
})

afterEach(() => {
  for (const child of started.splice(0)) child.kill('SIGKILL')
})

afterAll(async () => {
  server.close()
  server.closeAllConnections()
  await mesh.end()
})

/** Starts `populi forward --json`. */
function forward(...args: readonly string[]) {
  const child = desk.start(['forward', ...args, '--json'])
  started.push(child)
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const next = async () => notice.parse(JSON.parse((await lines.next()).value ?? '{"type":"end"}'))
  return { child, next, exited: once(child, 'exit') }
}

const page = async (at: number, path: string): Promise<string> =>
  (await fetch(`http://localhost:${at}${path}`, { headers: { connection: 'close' } })).text()

it('2 nodes: a page of the other machine is on localhost, also after this node was restarted', async () => {
  const { child, next, exited } = forward('attic', `0:${port}`)
  const { localPort } = await next()
  const here = Number(localPort)
  expect(await page(here, '/tree')).toBe('you asked for /tree')

  await desk.end('SIGTERM')
  await desk.up()
  expect(await next()).toMatchObject({ type: 'open', localPort: here })
  await expect.poll(() => page(here, '/lab').catch(String)).toBe('you asked for /lab')

  child.kill('SIGINT')
  expect(await exited).toEqual([null, 'SIGINT'])
  await expect.poll(() => page(here, '/').catch(() => 'closed')).toBe('closed')
  const lines = (await attic.cli(['events', '--kind', 'link', '--json'])).trim().split('\n')
  const told = lines.map((line) => events.parse(JSON.parse(line)))
  expect(told).toContainEqual(expect.objectContaining({ type: 'link:forward_served', node: 'desk' }))
})

it('2 nodes: quarantine of the other machine ends the command with exit code 4', async () => {
  const { next, exited } = forward('attic', `0:${port}`)
  await next()
  await desk.cli(['admin', 'quarantine', 'attic'])
  expect((await next()).error?.code).toBe('forward.barred')
  expect(await exited).toEqual([4, null])
  await desk.cli(['admin', 'quarantine', 'attic', '--off'])
})

it('2 nodes: a forward to a task ends with the task and exit code 0', async () => {
  const submitted = await desk.cli(['submit', '--on', 'attic', '--json', '--', 'sleep', '600'])
  const { taskId } = z.looseObject({ taskId: z.string() }).parse(JSON.parse(submitted))
  const { next, exited } = forward(taskId, `0:${port}`)
  const { localPort } = await next()
  await expect.poll(() => page(Number(localPort), '/').catch(String)).toBe('you asked for /')
  await desk.cli(['cancel', taskId])
  expect(await exited).toEqual([0, null])
})
