/** A model server whose answers the test decides. It lists its models as a server of OpenAI's dialect. */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

export interface Asked {
  readonly path: string
  readonly body: string
  readonly bytes: Buffer
  readonly headers: IncomingHttpHeaders
  readonly response: ServerResponse
}

export const EVENTS = { 'content-type': 'text/event-stream' }

export class PlayedServer {
  address = ''
  /** Every POST. */
  readonly asked: Asked[] = []
  /** The path of every GET. */
  readonly fetched: string[] = []
  /** The status of every answer from now on, with the body that llama-server has while it loads. */
  status: number | undefined
  /** Answers to GET by path; `undefined`: the server hangs. */
  pages: Record<string, unknown> | undefined
  private readonly takers: ((asked: Asked) => void)[] = []
  private readonly server = createServer((request, response) => {
    const { url: path = '', headers } = request
    const page = this.pages?.[path]
    if (request.method === 'GET') this.fetched.push(path)
    if (this.status !== undefined)
      response.writeHead(this.status).end('{"error":{"message":"Loading model"}}')
    else if (request.method === 'POST')
      void buffer(request).then(
        (bytes) => this.take({ path, body: String(bytes), bytes, headers, response }),
        () => undefined,
      )
    else if (this.pages !== undefined)
      response.writeHead(page === undefined ? 404 : 200).end(JSON.stringify(page))
  })

  static async start(...models: readonly string[]): Promise<PlayedServer> {
    const played = new PlayedServer()
    played.offer(...models)
    await once(played.server.listen(0, '127.0.0.1'), 'listening')
    played.address = `127.0.0.1:${(played.server.address() as AddressInfo).port}`
    return played
  }

  async startAgain(): Promise<void> {
    await once(this.server.listen(Number(this.address.split(':')[1]), '127.0.0.1'), 'listening')
  }

  offer(...models: readonly string[]): void {
    this.pages = { '/v1/models': { data: models.map((id) => ({ id })) } }
  }

  /** The next POST, which the caller answers. Any other one gets `{}`. */
  next(): Promise<Asked> {
    return new Promise((resolve) => this.takers.push(resolve))
  }

  close(): void {
    this.server.close().closeAllConnections()
  }

  private take(asked: Asked): void {
    this.asked.push(asked)
    const taker = this.takers.shift()
    if (taker === undefined) asked.response.end('{}')
    else taker(asked)
  }
}
