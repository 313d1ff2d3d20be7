import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { deliverMessage } from '../../../src/features/reactions/node/deliver.ts'
import type { NotificationChannel } from '../../../src/features/reactions/node/rule.ts'
import { event, Receiver } from './support.ts'

const folder = mkdtempSync(join(tmpdir(), 'populi-deliver-'))
const out = join(folder, 'out')
const receiver = new Receiver()
const url = await receiver.listen()
afterEach(() => {
  receiver.status = 200
  vi.unstubAllEnvs()
})
afterAll(() => {
  receiver.close()
  rmSync(folder, { recursive: true })
})

const text = '-"größe $(echo x) <b>" has failed.'
const name = 'phone'
const send = (channel: NotificationChannel, signal = new AbortController().signal): Promise<void> =>
  deliverMessage(channel, { id: '1', text, rule: 'long', event: event(1, 'task:failed', 'attic') }, signal)

test('a webhook and ntfy get the text as JSON, with their credentials', async () => {
  await send({
    name,
    type: 'webhook',
    url: `${url.replace('//', '//me:p%40ss@')}/hook?a=1`,
    token: undefined,
  })
  await send({ name, type: 'ntfy', url, topic: 'abc', token: 'tk' })
  expect(receiver.posts).toMatchObject([
    {
      path: '/hook?a=1',
      headers: { authorization: `Basic ${btoa('me:p@ss')}` },
      body: { text, content: text, message: text, event: { node: 'attic' } },
    },
    { path: '/', headers: { authorization: 'Bearer tk' }, body: { topic: 'abc', message: text } },
  ])
})

test.each([
  [302, 'notify.failed'],
  [503, 'notify.failed'],
  [400, 'notify.refused'],
])('status %i gives %s', async (status, code) => {
  receiver.status = status
  await expect(send({ name, type: 'webhook', url, token: undefined })).rejects.toMatchObject({
    code,
    message: expect.stringContaining(`status ${status}`),
  })
})

test('the explanation of a refusal is shown without the secret of the address', async () => {
  Object.assign(receiver, { status: 400, explanation: '{"message": "Cannot send\n to hush"}' })
  await expect(send({ name, type: 'webhook', url: `${url}/api/hush`, token: undefined })).rejects.toThrow(
    'status 400: {"message": "Cannot send to …"}',
  )
})

test('the proxy of the environment is used', async () => {
  for (const variable of ['HTTP_PROXY', 'http_proxy']) vi.stubEnv(variable, url)
  for (const variable of ['NO_PROXY', 'no_proxy']) vi.stubEnv(variable, '')
  await send({ name, type: 'webhook', url: 'http://hooks.invalid/a', token: undefined })
  expect(receiver.posts.at(-1)?.path).toBe('http://hooks.invalid/a')
})

test('a command gets the text as it is, and no secret of the node', async () => {
  vi.stubEnv('VOX_MESH_TOKEN', 'secret')
  await send({
    name,
    type: 'command',
    command: ['sh', '-c', '(cat; echo "$POPULI_EVENT_NODE$VOX_MESH_TOKEN") > "$0"', out],
  })
  expect(readFileSync(out, 'utf8')).toBe(`${text}\nattic\n`)
})

test("a command has its own folder in PWD, and nothing of the node's terminal", async () => {
  vi.stubEnv('TMUX', 'of-the-node')
  const script = 'BEGIN { print ENVIRON["PWD"] ENVIRON["TMUX"] > ARGV[1] }'
  await send({ name, type: 'command', command: ['awk', script, out] })
  expect(readFileSync(out, 'utf8')).toBe(`${homedir()}\n`)
})

test('the desktop gets the text as one argument, and a missing program is named', async () => {
  vi.stubEnv('PATH', folder)
  await expect(send({ name, type: 'desktop' })).rejects.toThrow('notify-send cannot be started')
  writeFileSync(join(folder, 'notify-send'), `#!/bin/sh\nprintf '%s|' "$@" > '${out}'`, { mode: 0o700 })
  await send({ name, type: 'desktop' })
  expect(readFileSync(out, 'utf8')).toBe(`--app-name=Populi|--|${text}|`)
})

test('a command that fails or hangs has not delivered', async () => {
  await expect(send({ name, type: 'command', command: ['false'] })).rejects.toThrow('exit code 1')
  const stopping = new AbortController()
  const hanging = send({ name, type: 'command', command: ['sleep', '600'] }, stopping.signal)
  stopping.abort()
  await expect(hanging).rejects.toMatchObject({ code: 'node.stopping' })
})

test('on a Mac, a node outside the session of the desktop says that nobody may have seen its notification', async () => {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  writeFileSync(join(folder, 'osascript'), '#!/bin/sh\n', { mode: 0o755 })
  writeFileSync(join(folder, 'launchctl'), '#!/bin/sh\necho System\n', { mode: 0o755 })
  vi.stubEnv('PATH', folder)
  await expect(send({ name, type: 'desktop' })).rejects.toThrow('outside the desktop session')
})
