/**
 * A model server for `bench models` that behaves like one on a GPU: it gives each stream a token every 20 ms and needs
 * almost no processor for it. The argument is its port.
 */
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

const TOKEN_MS = 20
const choices = [{ index: 0, delta: { content: 'a' }, finish_reason: null }]
const TOKEN = `data: ${JSON.stringify({ id: 'chatcmpl-1', object: 'chat.completion.chunk', created: 1, model: 'paced', choices })}\n\n`

createServer((request, response) => {
  if (request.method === 'GET') return void response.end(JSON.stringify({ data: [{ id: 'paced' }] }))
  void json(request).then((body) => {
    const { max_tokens: tokens } = body as { max_tokens: number }
    const begin = performance.now()
    const write = (done: number): void => {
      response.write(TOKEN)
      if (done === tokens) response.end('data: [DONE]\n\n')
      else setTimeout(write, Math.max(0, begin + done * TOKEN_MS - performance.now()), done + 1)
    }
    response.setHeader('content-type', 'text/event-stream')
    write(1)
  })
}).listen(Number(process.argv[2]), '127.0.0.1')
