import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { connect, type SecureVersion } from 'node:tls'
import { promisify } from 'node:util'
import { afterEach, expect, test, vi } from 'vitest'
import { joining } from '../../bootstrap/testbeds/legacy/legacy-client.ts'
import type { BootMs } from '../../src/base/index.ts'
import { SigningKey } from '../e2e/legacy/support/credentials.ts'
import { startDesk, type TestNode } from './support.ts'

afterEach(() => void vi.unstubAllEnvs().restoreAllMocks())

test('`facade.bodyBytesMax` refuses a large request, and `facade.join` a legacy node', async () => {
  const desk = await startDesk({ 'facade.bodyBytesMax': '2KiB', 'facade.join': false })
  const message = { sender_agent_id: '1', receiver_agent_id: '2', message_type: 'text' }
  const deliver = async (bytes: number) =>
    (await desk.legacy('a2a/deliver', { ...message, payload: 'x'.repeat(bytes) })).status
  await expect.poll(() => deliver(1000)).toBe(200)
  expect(await deliver(3000)).toBe(413)
  expect((await desk.legacy('join', joining('old'))).status).toBe(503)
})

test('`facade.legacy` removes the legacy routes, and `facade.announceUrls` adds a URL to invites', async () => {
  const announced = 'http://127.0.0.7:7000'
  const desk = await startDesk({ 'facade.legacy': false, 'facade.announceUrls': announced })
  expect((await desk.legacy('nodes')).status).toBe(404)
  expect(await desk.client.invite({ ttlMs: 600_000 })).toMatchObject({ urls: [announced, desk.url] })
})

test('`facade.rateLimit` lets `facade.rateBurst` requests pass, and then `facade.ratePerSecond`', async () => {
  const desk = await startDesk({ 'facade.rateLimit': true, 'facade.rateBurst': 5, 'facade.ratePerSecond': 2 })
  const startMs = Math.ceil(desk.host.clock.now())
  const now = vi.spyOn(desk.host.clock, 'now')
  const countPassing = async (afterMs: number) => {
    now.mockReturnValue((startMs + afterMs) as BootMs)
    const answers = await Promise.all(Array.from({ length: 8 }, () => desk.legacy('nodes')))
    return answers.filter(({ status }) => status !== 429).length
  }
  expect([await countPassing(0), await countPassing(1000)]).toEqual([5, 2])
  await desk.stop()
})

test('`facade.signatureKeys` admits the requests that a listed key has signed', async () => {
  vi.stubEnv('VOX_MESH_TOKEN', 'mesh-token')
  const listed = new SigningKey()
  const desk = await startDesk({ 'facade.signatureKeys': listed.publicKey.toString('hex') })
  const ask = async (key: SigningKey) =>
    (await desk.legacy('nodes', undefined, key.headers('/v1/populi/nodes'))).status
  await expect.poll(() => ask(listed)).toBe(200)
  expect(await ask(new SigningKey())).toBe(403)
})

test('`facade.tlsCertificate` and `facade.tlsKey` serve TLS, from `facade.tlsMinVersion` on', async () => {
  const folder = join(import.meta.dirname, '../testdata/http')
  const { url } = await startDesk({
    'facade.tlsCertificate': join(folder, 'first.pem'),
    'facade.tlsKey': join(folder, 'first.key.pem'),
    'facade.tlsMinVersion': '1.3',
  })
  const readSubject = async (maxVersion: SecureVersion) => {
    const port = Number(new URL(url).port)
    const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false, maxVersion })
    await once(socket, 'secureConnect')
    const { subject } = socket.getPeerCertificate()
    socket.destroy()
    return subject.CN
  }
  expect(await readSubject('TLSv1.3')).toBe('first')
  await expect(readSubject('TLSv1.2')).rejects.toThrow()
})

const NOBODY = 65_534

/** Only root can start a client under another account. For anybody else, the node is told that it has another one. */
async function askAsOtherAccount({ url }: TestNode): Promise<string> {
  const isRoot = process.getuid?.() === 0
  if (!isRoot) vi.spyOn(process, 'geteuid').mockReturnValue(NOBODY)
  const script = `exec 3<>/dev/tcp/127.0.0.1/${new URL(url).port}; printf %s "$0" >&3; head -n 1 <&3`
  const request = 'GET /v1/populi/nodes HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n'
  const options = { cwd: '/', ...(isRoot && { uid: NOBODY }) }
  return (await promisify(execFile)('bash', ['-c', script, request], options)).stdout
}

test('`facade.otherAccounts` opens the legacy routes to another account', async () => {
  const [usual, open] = [await startDesk(), await startDesk({ 'facade.otherAccounts': true })]
  expect(await askAsOtherAccount(usual)).toMatch(/ 40[13] /)
  await expect.poll(() => askAsOtherAccount(open)).toContain(' 200 ')
})
