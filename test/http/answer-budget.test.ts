import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { MiB, silentLogger } from '../../src/base/index.ts'
import { HttpDispatcher } from '../../src/http/dispatcher.ts'
import { ByteBudget, ConnectionLimiter } from '../../src/http/index.ts'
import type { Reply } from '../../src/http/reply.ts'

test.each(['before', 'after'])(
  'a client that disconnects %s a large answer holds no budget',
  async (when) => {
    const budget = new ByteBudget(MiB)
    const reply = Promise.withResolvers<Reply>()
    const listener = new HttpDispatcher({
      endpoints: [
        {
          method: 'GET',
          path: '/',
          open: true,
          answer: () => reply.promise,
          failure: () => ({ status: 500 }),
        },
      ],
      authentication: undefined,
      rateLimit: undefined,
      budget,
      connections: new ConnectionLimiter(),
      refusal: () => undefined,
      logger: silentLogger,
    })
    const server = createServer().listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    client.write('GET / HTTP/1.1\r\nhost: localhost\r\n\r\n')
    const [request, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse]
    const closed = once(response, 'close')
    const handled = listener.handle(request, response)
    const disconnect = async (): Promise<void> => {
      client.destroy()
      await closed
    }
    if (when === 'before') await disconnect()
    reply.resolve({ status: 200, body: 'x'.repeat(MiB) })
    await handled
    if (when === 'after') await disconnect()
    expect([budget.take(MiB), budget.take(1)]).toEqual([true, false])
  },
)
