/**
 * Plays llama.cpp with RPC, as it was seen: the server connects to its helpers at its start, needs them for every token and to stop,
 * and aborts when a connection ends. It goes on without a helper that fails the handshake.
 * `helper PORT [--host HOST]`, `stranger PORT`, or `server PORT [ADDRESSES]`.
 */
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type Socket } from 'node:net'
import { json } from 'node:stream/consumers'

/** A longer answer stays open after these. */
const TOKENS_MAX = 100

const [role, port, addresses, host = '127.0.0.1'] = process.argv.slice(2)

if (role === 'helper')
  createServer((socket) => socket.on('error', () => undefined).pipe(socket)).listen(Number(port), host)
else if (role === 'stranger') createServer((socket) => socket.destroy()).listen(Number(port), host)
else {
  const helpers: Socket[] = []
  const useHelpers = async (): Promise<void> => {
    for (const helper of helpers) {
      helper.write('x')
      await once(helper, 'data')
    }
  }
  for (const address of addresses?.split(',') ?? []) {
    const helper = connect(Number(address.split(':')[1]), '127.0.0.1').on('error', () => undefined)
    helper.write('hello')
    const answers = await new Promise((resolve) =>
      helper.once('data', resolve).once('close', () => resolve(false)),
    )
    if (answers) helpers.push(helper.on('close', () => process.exit(134)))
  }
  process.on('SIGTERM', () => void useHelpers().then(() => process.exit(0)))
  createHttpServer(async (request, response) => {
    if (request.method === 'GET') return void response.end('{}')
    const { max_tokens: tokens } = (await json(request)) as { max_tokens: number }
    response.setHeader('content-type', 'text/event-stream')
    for (let at = 0; at < Math.min(tokens, TOKENS_MAX); at++) {
      await useHelpers()
      response.write(`data: {"choices":[{"delta":{"content":"word ${at} "}}]}\n\n`)
    }
    if (tokens <= TOKENS_MAX) response.end('data: [DONE]\n\n')
  }).listen(Number(port), '127.0.0.1')
}
