import { once } from 'node:events'
import { connect } from 'node:net'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { LEGACY_ROUTES } from '../../src/contract/index.ts'
import { listening } from './support/client.ts'

const paths = Object.values(LEGACY_ROUTES).map(({ path }) => path)

/** Random pieces of HTTP, which sometimes form a valid request. */
const nonsense = fc
  .record({
    method: fc.constantFrom('GET', 'POST', 'HEAD', 'PUT', 'CONNECT', 'get', ''),
    path: fc.oneof(fc.constantFrom(...paths, '*', 'http://x', '/%', '/health?\u00ff'), fc.string()),
    version: fc.constantFrom('HTTP/1.1', 'HTTP/1.0', 'HTTP/2', ''),
    headers: fc.array(
      fc.oneof(
        fc.constantFrom(
          'content-type: application/json',
          'content-length: 3',
          'content-length: -1',
          'transfer-encoding: chunked',
          'transfer-encoding: gzip',
          'expect: 100-continue',
          'expect: nothing',
          'upgrade: websocket',
          'connection: upgrade',
          'connection: close',
          'host: a\r\nhost: b',
          'x-request-id: \u00e9',
        ),
        fc.string({ unit: 'binary-ascii' }),
      ),
      { maxLength: 5 },
    ),
    body: fc.oneof(fc.json(), fc.constantFrom('{}\n', '3\r\n{}\n\r\n0\r\n\r\n'), fc.string()),
  })
  .map(({ method, path, version, headers, body }) =>
    Buffer.from([`${method} ${path} ${version}`, ...headers, '', body].join('\r\n'), 'latin1'),
  )

test('any bytes get a valid HTTP answer without a defect, and the next client is served', async () => {
  const { port, ask, logger } = await listening()
  await fc.assert(
    fc.property(nonsense, async (bytes) => {
      const socket = connect(port, '127.0.0.1').on('error', () => undefined)
      let heard = ''
      socket.on('data', (chunk) => {
        heard += chunk.toString('latin1')
      })
      // Ends the client's side, so that the server does not wait for more.
      socket.end(bytes)
      await once(socket, 'close')
      const statuses = [...heard.matchAll(/^HTTP\/1\.1 (\d{3}) /gm)].map(([, status]) => Number(status))
      expect(heard === '' || heard.startsWith('HTTP/1.1 ')).toBe(true)
      expect(statuses.filter((status) => status >= 500)).toEqual([])
    }),
    { numRuns: 300 },
  )
  expect((await ask('/health')).status).toBe(200)
  expect(logger.lines.filter((line) => line.includes('"level":"error"'))).toEqual([])
})
