/** The proxy of these tests reaches every host on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { createSocksServer } from '../../bootstrap/drill/trip/socks-server.ts'
import { peerIdOfSeed } from '../../src/net/identity.ts'
import { connectThroughProxy, listProxyRoutes } from '../../src/net/proxy/index.ts'
import { postJoinRequest } from '../../src/node/identity/index.ts'
import { bytes, seeds, startNode, stopAll, WAIT } from './support.ts'

afterEach(stopAll)

async function proxy(): Promise<{ url: string; port: number }> {
  const server = createSocksServer({ account: 'ada:p@ss word', resolve: () => '127.0.0.1' })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const { port } = server.address() as AddressInfo
  return { url: `socks5://ada:p%40ss%20word@127.0.0.1:${port}`, port }
}

const never = new AbortController().signal

test('2 nodes connect through a proxy with a password, and exchange messages', async () => {
  const [low, high] = seeds(2) as [Uint8Array, Uint8Array]
  const roster = new Set([low, high].map(peerIdOfSeed))
  const desk = await startNode({ seed: high, roster })
  const box = await startNode({ seed: low, roster, listen: [], init: { proxy: (await proxy()).url } })
  // A link-local address without a zone cannot be dialled directly.
  const addresses = desk.listening().map((address) => address.replace('/ip4/127.0.0.1', '/ip6/fe80::1'))
  box.network.setPeers([{ peer: desk.peer, addresses }])
  await vi.waitFor(() => expect(box.network.isConnected(desk.peer)).toBe(true), WAIT)
  box.network.send(desk.peer, 'rpc', bytes('hello'))
  await vi.waitFor(() => expect(desk.messages.rpc).toEqual([{ from: box.peer, text: 'hello' }]), WAIT)
})

test('a request to join goes through the proxy, which resolves the name', async () => {
  const server = createServer((request, response) => response.end(JSON.stringify(request.headers.host)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const host = `desk.invalid:${(server.address() as AddressInfo).port}`
  const route = { method: 'POST', path: '/', request: z.null(), answer: z.string() }
  const target = { url: `http://${host}`, proxy: (await proxy()).url }
  expect(
    await postJoinRequest(target, route, null, never, { attemptMsMax: 60_000, answerBytesMax: 100 }),
  ).toBe(host)
})

test('an error names the proxy and the cause, and never the password', async () => {
  const { port } = await proxy()
  const thrown = await connectThroughProxy(
    `socks5://ada:secret@127.0.0.1:${port}`,
    { host: 'desk', port: 1 },
    never,
  ).catch((error) => error)
  expect(thrown).toMatchObject({
    code: 'net.proxy_failed',
    message: expect.stringMatching(/127.0.0.1.*Authentication/),
  })
  expect(JSON.stringify([thrown.toShape(), thrown.details, thrown.cause])).not.toContain('secret')
})

test('the direct route stays, and loopback never goes through the proxy', () => {
  expect(listProxyRoutes('192.168.1.10', 'socks5://proxy')).toEqual([undefined, 'socks5://proxy'])
  expect(listProxyRoutes('127.0.0.1', 'socks5://proxy')).toEqual([undefined])
})
