/** HTTP as old clients use it: kept-alive connections, and no header or byte that the caller did not request. */
import { Agent, type IncomingHttpHeaders, request } from 'node:http'

export interface Ask {
  readonly method: string
  /** Sent as it is, without resolving or escaping anything. */
  readonly path: string
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: string | Uint8Array | undefined
}

export interface Answer {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

export type Send = (ask: Ask) => Promise<Answer>

/** Time limit of the old client for a whole request. */
const ANSWERED_WITHIN_MS = 30_000

export class HttpClient {
  private readonly agent = new Agent({ keepAlive: true })
  private readonly host: string
  private readonly port: string

  /** @param url URL of the façade, without a path. */
  constructor(url: string) {
    const { hostname, port } = new URL(url)
    this.host = hostname
    this.port = port
  }

  /** @throws the error of the connection when it ends before the whole answer has arrived. */
  send({ method, path, headers, body }: Ask, withinMs = ANSWERED_WITHIN_MS): Promise<Answer> {
    const { agent, host, port } = this
    const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) }
    return new Promise((resolve, reject) => {
      const asking = request({
        agent,
        host,
        port,
        method,
        path,
        headers: { ...length, ...headers },
        signal: AbortSignal.timeout(withinMs),
      })
      asking.once('error', reject)
      asking.once('response', (answer) => {
        const pieces: Buffer[] = []
        answer.on('data', (piece: Buffer) => pieces.push(piece))
        answer.once('error', reject)
        answer.once('end', () => {
          const text = Buffer.concat(pieces).toString()
          resolve({ status: answer.statusCode ?? 0, headers: answer.headers, body: text })
        })
      })
      asking.end(body)
    })
  }

  close(): void {
    this.agent.destroy()
  }
}
