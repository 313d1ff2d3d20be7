/** Two real nodes, with model servers whose faults the test decides. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { DemoNode } from '../../bootstrap/testbeds/demo-node.ts'
import { LIMITS, MiB } from '../../src/base/index.ts'
import { type Asked, EVENTS, PlayedServer } from '../features/models/http/played-server.ts'
import { TestMesh } from './support/mesh.ts'
import { addressOf, answerer, chat, modelsEnv, modelsOf, placesOf } from './support/models.ts'

let mesh: TestMesh
let desk: DemoNode
let laptop: DemoNode
let far: PlayedServer
let near: PlayedServer
let url: string

beforeAll(async () => {
  far = await PlayedServer.start('big')
  near = await PlayedServer.start('small')
  mesh = await TestMesh.form(['laptop', 'desk'], (name) => ({
    ...modelsEnv((name === 'desk' ? far : near).address),
    ...(name === 'desk' ? { POPULI_MODELS: '' } : {}),
    POPULI_MODELS_ALIASES: 'chat=big,small',
  }))
  desk = mesh.get('desk')
  laptop = mesh.get('laptop')
  url = await addressOf(laptop)
})

afterAll(async () => {
  far.close()
  near.close()
  await mesh.end()
})

/** An answer also makes the laptop forget an earlier failure of desk. */
const deskAnswers = () => expect.poll(() => answerer(chat(url, 'big'))).toBe('desk')

/** A stream from desk that has begun. */
async function begun(model: string, signal?: AbortSignal) {
  await deskAnswers()
  const [arrived, asked] = [far.next(), chat(url, model, { stream: true }, signal)]
  const { response } = await arrived
  response.writeHead(200, EVENTS).write('data: 1\n\ndata: {"ha')
  return { atServer: response, answer: await asked }
}

it('no request reaches a machine before its owner shares its models', async () => {
  for (const model of ['big', 'big@desk'])
    expect(await answerer(chat(url, model))).toMatch(/^404 .*the models are: chat, small;/)
  expect(await answerer(chat(url, 'chat'))).toBe('laptop')
  expect(far.asked).toEqual([])
  expect(await desk.cli(['models', 'share', 'on'])).toContain('Your other machines may use')
  await deskAnswers()
  expect(await laptop.cli(['models'])).toMatch(/^big +desk +other +- +loaded/m)
})

it("a large body and a large answer cross unchanged, and the client's key does not", async () => {
  const body = `{ "model": "big", "unknown": "${'é'.repeat(4 * MiB)}" }`
  void far.next().then((asked) => asked.response.end(asked.body))
  const answer = await fetch(`${url}/v1/embeddings`, {
    method: 'POST',
    body,
    headers: { authorization: 'Bearer key' },
  })
  expect((await answer.text()) === body).toBe(true)
  expect(far.asked.at(-1)?.headers.authorization).toBeUndefined()
})

it('a recording above the limit for JSON crosses in a form, with the name that the server knows', async () => {
  const recording = randomBytes(LIMITS.modelBodyBytesMax + MiB)
  const body = new FormData()
  body.append('file', new Blob([recording]), 'talk.wav')
  body.append('model', 'chat@desk')
  const arrived = far.next()
  const answer = answerer(fetch(`${url}/v1/audio/transcriptions`, { method: 'POST', body }))
  const { bytes, headers, response } = await arrived
  response.end('{}')
  const type = { 'content-type': String(headers['content-type']) }
  const form = await new Response(new Uint8Array(bytes), { headers: type }).formData()
  expect([await answer, form.get('model')]).toEqual(['desk', 'big'])
  expect(recording.equals(await (form.get('file') as Blob).bytes())).toBe(true)
})

it("a server's voices can be listed, and not changed", async () => {
  await fetch(`${url}/v1/audio/voices?model=big`)
  expect(far.fetched).toContain('/v1/audio/voices?model=big')
  const posted = fetch(`${url}/v1/audio/voices`, { method: 'POST', body: '{"model":"big"}' })
  expect(await answerer(posted)).toContain('does not answer POST /v1/audio/voices')
})

it("a chat in ollama's dialect moves on when a server fails before the first token, and ends with an error after it", async () => {
  await deskAnswers()
  const failure = 'data: {"error":{"message":"cannot parse my private question"}}\n\n'
  void far.next().then(({ response }) => response.writeHead(200, EVENTS).end(failure))
  const arrived = near.next()
  const body = JSON.stringify({ model: 'chat', messages: [{ role: 'user', content: 'a' }] })
  const asked = fetch(`${url}/api/chat`, { method: 'POST', body })
  const { path, response } = await arrived
  response.writeHead(200, EVENTS).write('data: {"choices":[{"delta":{"content":"Hi"}}]}\n\n')
  const answer = await asked
  response.end(failure)
  expect([path, answer.headers.get('x-populi-node')]).toEqual(['/v1/chat/completions', 'laptop'])
  expect(await answer.text()).toMatch(
    /^\{"model":"chat".*"Hi".*\n\{"error":"the server for small on laptop .*cannot parse.*\n$/,
  )
})

it('a model that was downloaded a moment ago answers, also with an @ in its name', async () => {
  far.offer('big', 'new@q4')
  expect(await answerer(chat(url, 'NEW@q4@Desk'))).toBe('desk')
  expect(far.asked.at(-1)?.body).toContain('"model":"new@q4"')
})

it.each<[string, (asked: Asked) => unknown]>([
  ['a full queue', ({ response }) => response.writeHead(429).end()],
  ['half of a document', ({ response }) => response.write('{"ha', () => response.destroy())],
  [
    'half of its first event',
    ({ response }) => response.writeHead(200, EVENTS).write('data', () => response.destroy()),
  ],
])('after %s the next server answers, also the request that follows', async (_, fault) => {
  await deskAnswers()
  const before = far.asked.length
  void far.next().then(fault)
  expect(await (await chat(url, 'chat')).text()).toBe('{}')
  expect(await answerer(chat(url, 'chat'))).toBe('laptop')
  expect(far.asked.length).toBe(before + 1)
})

it.each([500, 404])(
  'after the status %i for one request the next server answers only that one',
  async (status) => {
    await deskAnswers()
    void far.next().then(({ response }) => response.writeHead(status).end('invalid format'))
    expect(await answerer(chat(url, 'chat'))).toBe('laptop')
    expect(await answerer(chat(url, 'chat'))).toBe('desk')
  },
)

it('the second turn of /v1/responses goes to the server of the first, although another one comes first', async () => {
  const turn = (more: object) =>
    answerer(fetch(`${url}/v1/responses`, { method: 'POST', body: JSON.stringify(more) }))
  void near.next().then(({ response }) => response.end('{"id":"resp_1"}'))
  expect(await turn({ model: 'small', input: 'a' })).toBe('laptop')
  expect(await turn({ model: 'chat', input: 'b' })).toBe('desk')
  expect(await turn({ model: 'chat', input: 'c', previous_response_id: 'resp_1' })).toBe('laptop')
})

it('a server that has stopped is named, and a request waits for one that loads', async () => {
  await deskAnswers()
  far.close()
  for (let again = 0; again < 2; again++)
    expect(await answerer(chat(url, 'big'))).toMatch(new RegExp(`^503 .*desk.*${far.address} has stopped`))
  far.status = 503
  await far.startAgain()
  const waiting = [answerer(chat(url, 'big')), answerer(chat(url, 'newer'))]
  await expect.poll(async () => (await modelsOf(laptop)).waiting).toBe(2)
  far.offer('big', 'newer')
  far.status = undefined
  expect(await Promise.all(waiting)).toEqual(['desk', 'desk'])
})

it('a stream goes on while the settings of both machines change', async () => {
  const { atServer, answer } = await begun('big')
  await desk.cli(['models', 'on'])
  await laptop.cli(['models', 'share', 'on'])
  atServer.end('lf":1}\n\n')
  expect(await answer.text()).toBe('data: 1\n\ndata: {"half":1}\n\n')
  await laptop.cli(['models', 'share', 'off'])
})

it.each([
  ['chat', 400],
  ['big', 500],
])('for %s the client gets the status %i of the server, with its words', async (model, status) => {
  await deskAnswers()
  void far.next().then(({ response }) => response.writeHead(status).end('its words'))
  expect(await answerer(chat(url, model))).toBe(`${status} its words`)
})

it('an address that was taken is opened when it becomes free', async () => {
  const other = createServer().listen(0, '127.0.0.1')
  await once(other, 'listening')
  const { port } = other.address() as AddressInfo
  const late = new DemoNode(mesh.folder, 'late', { ...modelsEnv(), POPULI_MODELS_LISTEN: `${port}` })
  onTestFinished(() => late.end('SIGKILL'))
  await late.cli(['init', '--node-id', 'late'])
  await late.up()
  expect((await modelsOf(late)).urls).toEqual([])
  other.close()
  await expect.poll(() => addressOf(late)).toBe(`http://localhost:${port}`)
})

it('when the client leaves, the connection to the server closes, with and without a stream', async () => {
  const client = new AbortController()
  const { atServer } = await begun('big', client.signal)
  const arrived = far.next()
  chat(url, 'big', {}, client.signal).catch(() => undefined)
  const closed = [atServer, (await arrived).response].map((response) => once(response, 'close'))
  client.abort()
  await Promise.all(closed)
})

it('a quarantine ends an answer, and keeps requests away', async () => {
  const { answer } = await begun('big')
  await laptop.cli(['admin', 'quarantine', 'desk'])
  expect(await answer.text()).toContain('desk is in quarantine')
  expect(await answerer(chat(url, 'big'))).toMatch(/^503 .*quarantine/)
  await laptop.cli(['admin', 'quarantine', 'desk', '--off'])
})

it('the switch `remote` keeps requests away at either end', async () => {
  for (const node of [desk, laptop]) {
    await deskAnswers()
    const before = far.asked.length
    await node.cli(['switch', 'remote', 'off'])
    expect(await answerer(chat(url, 'big'))).toMatch(/^50\d .*remote \w+ is off/)
    expect(await answerer(chat(url, 'chat'))).toBe('laptop')
    expect(far.asked.length).toBe(before)
    await node.cli(['switch', 'remote', 'on'])
  }
})

it('when the owner stops sharing, answers end and no request arrives any more', async () => {
  const { answer } = await begun('big')
  const before = far.asked.length
  await desk.cli(['models', 'share', 'off'])
  expect(await answer.text()).toMatch(/"error".*has stopped sharing/)
  expect(await answerer(chat(url, 'big'))).toMatch(/^(404|502) /)
  await expect.poll(() => placesOf(laptop, 'big')).toEqual({})
  expect(far.asked.length).toBe(before)
  await desk.cli(['models', 'share', 'on'])
})

it('a request for a server that has stopped waits a moment, because its machine may be shutting down', async () => {
  await deskAnswers()
  far.close()
  const began = performance.now()
  expect(await answerer(chat(url, 'big'))).toMatch(/^50[23] .*desk/)
  expect(performance.now() - began).toBeGreaterThan(2900)
  await far.startAgain()
})

it('while desk restarts, requests wait, also for a server that starts after its node', async () => {
  await deskAnswers()
  const answers = new Set<string>()
  let isBack = false
  const restarted = desk
    .end('SIGTERM')
    .then(() => far.close())
    .then(() => desk.up())
    .then(() => expect.poll(() => placesOf(laptop, 'big')).toEqual({ desk: 'model_server_down' }))
    .then(() => far.startAgain())
    .then(deskAnswers)
    .finally(() => {
      isBack = true
    })
  while (!isBack) answers.add(String(await answerer(chat(url, 'big'))))
  await restarted
  expect([...answers]).toEqual(['desk'])
})

it('when desk is killed, a stream ends with an error, and a request without a first byte moves', async () => {
  const { answer } = await begun('chat')
  const [arrived, waiting] = [far.next(), chat(url, 'chat')]
  await arrived
  await desk.end('SIGKILL')
  expect(await answer.text()).toMatch(/^data: 1\n\ndata: \{"type":"error".*desk was lost.*\n\n$/)
  expect(await answerer(waiting)).toBe('laptop')
  expect(await laptop.cli(['models', 'big'])).toContain('A request waits for desk')
  expect(await (await fetch(`${url}/v1/models`)).json()).toMatchObject({
    data: [{ id: 'chat' }, { id: 'small' }],
  })
})

it('no log has a prompt', async () => {
  expect((await mesh.log('laptop')) + (await mesh.log('desk'))).not.toContain('private question')
})
