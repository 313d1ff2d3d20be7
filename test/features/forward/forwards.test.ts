import { once } from 'node:events'
import { link, mkdtemp, rm, stat } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { LIMITS, MiB } from '../../../src/base/index.ts'
import { FileTunnels } from '../../../src/features/files/node/file-tunnels.ts'
import { connectToLoopback } from '../../../src/node/peers/connect-ends.ts'
import { Scene } from './scene.ts'

let scene: Scene

beforeEach(async () => {
  scene = await new Scene().start()
})

afterEach(() => scene.stop())

const echo = (socket: Socket): unknown => socket.pipe(socket)

/** Sends `question` over a new connection, ends that direction, and reads to the end. */
async function ask(port: number | Promise<number>, question: string, host?: string): Promise<string> {
  const socket = await scene.connect(port, host)
  socket.end(question)
  return text(socket)
}

/** The system's name for the failure of a connection. */
const failure = async (socket: Socket): Promise<unknown> => {
  const [error] = await once(socket, 'error')
  return error.code
}

it('2 machines: localhost here is the port there, and events at both say who opened it', async () => {
  const port = await scene.program(echo)
  const forward = scene.open({ port })
  expect(await ask(forward.port, 'hello')).toBe('hello')
  expect(await ask(forward.port, 'six', '::1')).toBe('six')
  expect(forward.notices).toMatchObject([{ type: 'open', node: 'attic', port }])
  forward.close()
  await forward.ended
  const types = (machine: Scene['desk']) => machine.events.map(({ type, node }) => [type, node])
  expect(types(scene.desk)).toEqual([
    ['link:forward_opened', 'attic'],
    ['link:forward_closed', 'attic'],
  ])
  await expect
    .poll(() => types(scene.attic))
    .toEqual([
      ['link:forward_served', 'desk'],
      ['link:forward_closed', 'desk'],
    ])
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNREFUSED')
})

it('2 machines: a program that listens on ::1 only is reached', async () => {
  // Another program may have the same port on 127.0.0.1, which is tried first.
  const port = await scene.program(echo, await scene.silentPort(), '::1')
  expect(await ask(scene.open({ port }).port, 'hello')).toBe('hello')
})

it('2 machines: a connection behaves as over plain TCP: halves, resets, slow readers', async () => {
  const arrived: Socket[] = []
  const port = await scene.program((socket) => arrived.push(socket))
  const forward = scene.open({ port })
  const pair = async (): Promise<readonly [Socket, Socket]> => {
    const here = await scene.connect(forward.port)
    await expect.poll(() => arrived.length).toBe(1)
    return [here, arrived.pop() as Socket]
  }

  const [asking, answering] = await pair()
  asking.end('question')
  expect(await text(answering.iterator({ destroyOnReturn: false }))).toBe('question')
  answering.end('answer')
  expect(await text(asking)).toBe('answer')

  const [here, there] = await pair()
  there.resetAndDestroy()
  expect(await failure(here)).toBe('ECONNRESET')

  const [client, server] = await pair()
  client.resetAndDestroy()
  expect(await failure(server)).toBe('ECONNRESET')

  const [slow, fast] = await pair()
  const sent = 48 * MiB
  let written = 0
  const chunk = Buffer.alloc(MiB)
  const write = (): void => {
    if (written === sent) return void fast.end()
    written += chunk.length
    fast.write(chunk, write)
  }
  write()
  const [other, otherEnd] = await pair()
  otherEnd.end(Buffer.alloc(MiB))
  expect((await buffer(other)).length).toBe(MiB)
  expect(written).toBeLessThan(sent)
  let read = 0
  for await (const part of slow) read += part.length
  expect(read).toBe(sent)
})

it('2 machines: the forward says once that nothing listens, and works when the program is back', async () => {
  const port = await scene.silentPort()
  const forward = scene.open({ port })
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNRESET')
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNRESET')
  await scene.program(echo, port)
  expect(await ask(forward.port, 'back')).toBe('back')
  await scene.endProgram()
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNRESET')
  const problem = { type: 'trouble', reason: 'nothing_listens', node: 'attic', port }
  expect(forward.notices.slice(1)).toEqual([problem, problem])
})

it('2 machines: the end of the link resets connections, and new ones work when it is back', async () => {
  const port = await scene.program(echo)
  const forward = scene.open({ port })
  const socket = await scene.connect(forward.port)
  socket.write('a')
  await once(socket, 'data')
  const failed = failure(socket)
  scene.desk.network.hangUp(scene.attic.peer)
  expect(await failed).toBe('ECONNRESET')
  await scene.meet()
  expect(await ask(forward.port, 'again')).toBe('again')
})

it('2 machines: a submitter may use the ports of a machine while a task of it runs there', async () => {
  scene.submitters.set(scene.desk.peer, true)
  const forward = scene.open({ port: await scene.program(echo) })
  expect(await ask(await forward.port, 'hello')).toBe('hello')
})

const quarantined = { isQuarantined: true, isRetired: false, maintenance: undefined }
const retired = { isQuarantined: false, isRetired: true, maintenance: undefined }

it.each([
  ['attic stops lending', 'forward.not_lent', () => (scene.attic.remote.lends = false)],
  ['the old switch is off here', 'forward.off_here', () => (scene.desk.remote.remoteExecute = false)],
  ['attic is in quarantine', 'forward.barred', () => scene.adminStates.set(scene.attic.peer, quarantined)],
  [
    'this machine is in quarantine',
    'forward.barred',
    () => scene.adminStates.set(scene.desk.peer, quarantined),
  ],
  ['attic is retired', 'forward.barred', () => scene.adminStates.set(scene.attic.peer, retired)],
  [
    'the last task of a submitter ends there',
    'forward.no_task',
    () => scene.submitters.set(scene.desk.peer, false),
  ],
])('2 machines: %s: the open forward ends at once, and no other is opened', async (_, code, change) => {
  const port = await scene.program(echo)
  const forward = scene.open({ port })
  const socket = await scene.connect(forward.port)
  socket.write('a')
  await once(socket, 'data')
  const failed = failure(socket)
  change()
  await expect(forward.ended).rejects.toMatchObject({ code })
  expect(await failed).toBe('ECONNRESET')
  await expect(scene.open({ port }).port).rejects.toMatchObject({ code })
})

it('2 machines: maintenance lets an open forward go on until its deadline, and allows no new one', async () => {
  const port = await scene.program(echo)
  const forward = scene.open({ port })
  expect(await ask(forward.port, 'a')).toBe('a')
  const { peer } = scene.attic
  const maintenance = { field: 'maintenance', on: true } as const
  const order = (more: object) =>
    scene.adminStates.set(peer, { ...FREE, maintenance: { ...maintenance, ...more } as never })
  order({})
  await expect(scene.open({ port }).port).rejects.toMatchObject({ code: 'forward.barred' })
  expect(await ask(forward.port, 'b')).toBe('b')
  order({ drainDeadlineUnixMs: Date.now() - 1 })
  await expect(forward.ended).rejects.toMatchObject({ code: 'forward.barred' })
})

const FREE = { isQuarantined: false, isRetired: false, maintenance: undefined }

it('2 machines: no forward leads to a port of the node itself, nor to one that it forwards', async () => {
  const [peerPort] = scene.attic.network.addresses().map((address) => Number(/tcp\/(\d+)/.exec(address)?.[1]))
  await expect(scene.open({ port: peerPort ?? 0 }).port).rejects.toMatchObject({ code: 'forward.node_port' })
  scene.desk.remote.lends = true
  const port = await scene.program(echo)
  const back = await scene.open({ to: 'desk', port }, scene.attic).port
  await expect(scene.open({ port: back }).port).rejects.toMatchObject({ code: 'forward.node_port' })
})

it('a forward to this machine or to an unknown machine is refused', async () => {
  const port = await scene.program(echo)
  await expect(scene.open({ to: 'desk', port }).port).rejects.toMatchObject({ code: 'forward.runs_here' })
  await expect(scene.open({ to: 'nas', port }).port).rejects.toMatchObject({ code: 'task.no_such_node' })
})

it('a forward to a task leads to the machine that runs it, and ends with the task', async () => {
  const port = await scene.program(echo)
  const task = { record: { state: 'queued', attempt: undefined } as never }
  scene.tasks.set('4711', task)
  const forward = scene.open({ to: '4711', port })
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNRESET')
  task.record = { state: 'running', attempt: { peer: scene.attic.peer } } as never
  expect(await ask(forward.port, 'hello')).toBe('hello')
  const socket = await scene.connect(forward.port)
  socket.write('a')
  await once(socket, 'data')
  const failed = failure(socket)
  task.record = { state: 'completed' } as never
  await forward.ended
  expect(await failed).toBe('ECONNRESET')
  expect(forward.notices.map(({ type }) => type)).toEqual(['open', 'trouble', 'task_ended'])
  await expect(scene.open({ to: '4711', port }).port).rejects.toMatchObject({ code: 'task.ended' })
})

it('a port that is taken here is named with its program, and with a command that works', async () => {
  const port = await scene.program(echo)
  await expect(scene.open({ port, localPort: port }).port).rejects.toMatchObject({
    code: 'forward.port_taken',
    exitCode: 5,
    message: `port ${port} of this machine is used by populi`,
  })
})

it('a unix socket belongs to the account alone, and replaces one that a killed node has left', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'populi-forward-'))
  try {
    const socket = join(folder, 'web.sock')
    const killed = createServer().listen(join(folder, 'old.sock'))
    await once(killed, 'listening')
    await link(join(folder, 'old.sock'), socket)
    await new Promise((resolve) => killed.close(resolve))
    const port = await scene.program(echo)
    const forward = scene.open({ port, socket })
    await forward.port
    expect((await stat(socket)).mode & 0o777).toBe(0o600)
    const client = connect(socket)
    client.end('hello')
    expect(await text(client)).toBe('hello')
    await expect(scene.open({ port, socket }).port).rejects.toMatchObject({ code: 'net.port_in_use' })
  } finally {
    await rm(folder, { recursive: true })
  }
})

it('a forward has a limited number of connections; more are reset, and the others go on', async () => {
  const port = await scene.program(echo)
  const forward = scene.open({ port })
  const open = async (): Promise<Socket> => {
    const socket = await scene.connect(forward.port)
    socket.write('a')
    await once(socket, 'data')
    return socket
  }
  const first = await open()
  for (let count = 1; count < LIMITS.forwardConnectionsMax; count++) await open()
  expect(await failure(await scene.connect(forward.port))).toBe('ECONNRESET')
  expect(forward.notices.at(-1)).toMatchObject({ reason: 'too_many_connections' })
  first.write('b')
  expect(String(await once(first, 'data'))).toBe('b')
})

it('2 machines: files find a way through the nodes, also to a machine that does not lend itself', async () => {
  scene.attic.remote.lends = false
  const tunnels = new FileTunnels(scene.desk.streams)
  const port = tunnels.portTo(scene.attic.peer)
  await expect(ask(port, 'hello')).rejects.toThrow('ECONNRESET')
  scene.filesPort = await scene.program(echo)
  expect(await ask(port, 'hello')).toBe('hello')
  tunnels.stop()
})

it("2 machines: the task of a guest cannot use the owner's forward", async () => {
  const forward = scene.open({ port: await scene.program(echo) })
  scene.areCallersGuests = true
  await expect(ask(forward.port, 'guest')).rejects.toThrow()
  scene.areCallersGuests = false
  expect(await ask(forward.port, 'owner')).toBe('owner')
})

it("2 machines: a guest's forward leads to the loopback of its task, and never to the owner's", async () => {
  const ofTask = await scene.program((socket) => socket.resume().end('task'))
  const forward = scene.open({ port: await scene.program(echo) })
  scene.findLoopback = async () => ({ listens: true, connect: () => connectToLoopback(ofTask) })
  expect(await ask(forward.port, 'owner')).toBe('task')
  scene.findLoopback = async () => ({ listens: false, connect: async () => undefined })
  await expect(ask(forward.port, 'owner')).rejects.toThrow()
})
