/** The HTTP server at which the programs of this machine ask for models. */
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { CodedError, LIMITS, sizeText, toCodedError } from '../base/index.ts'
import { hostAndPort, isLoopback, shownText } from '../base/values/index.ts'
import { CALL_PATHS, type CallPath } from './call.ts'
import { type CallerRules, checkCaller } from './callers.ts'
import { Cancel } from './cancel.ts'
import { type ListedModel, listAt } from './lists.ts'
import { type Question, readQuestion } from './question.ts'
import { Reply } from './reply.ts'
import { RequestRoom } from './request-room.ts'

export interface ModelService {
  list(): Promise<readonly ListedModel[]>
  /** Resolves when `reply` is finished. @param cancel fires when the client leaves. */
  answer(question: Question, reply: Reply, cancel: Cancel): Promise<void>
}

const COMMENT_EVERY_MS = 10_000
/** Longer than clients keep an unused connection, so that none is closed under a new request. */
const KEEP_ALIVE_MS = 120_000

const LISTEN_TROUBLES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses the port',
  EADDRNOTAVAIL: 'this machine does not have that address',
  EACCES: 'the account of the node may not open the port',
}

export class ModelAddress {
  readonly urls: string[] = []
  private readonly service: ModelService
  private readonly rules: CallerRules
  private readonly servers: Server[] = []
  private readonly room = new RequestRoom()

  constructor(service: ModelService, rules: CallerRules) {
    this.service = service
    this.rules = rules
  }

  /** @param address such as `127.0.0.1:9849`. @throws CodedError `models.not_listening` */
  async listen(address: string): Promise<void> {
    const { host, port } = hostAndPort(address)
    if (!isLoopback(host) && this.rules.token === undefined)
      throw new CodedError('models.not_listening', {
        address,
        why: 'an address beyond loopback needs the variable POPULI_MODELS_TOKEN',
      })
    const opened = await this.open(host, Number(port)).catch((cause: NodeJS.ErrnoException) => {
      throw new CodedError('models.not_listening', {
        address,
        why: LISTEN_TROUBLES[cause.code ?? ''] ?? cause.message,
      })
    })
    this.urls.push(`http://${address.replace(/\d+$/, String(opened))}`)
    // Some programs take `localhost` for ::1 alone, which not every machine has.
    if (host === '127.0.0.1') await this.open('::1', opened).catch(() => undefined)
  }

  close(): void {
    for (const server of this.servers.splice(0)) server.close().closeAllConnections()
  }

  private async open(host: string, port: number): Promise<number> {
    const rules = isLoopback(host) ? { ...this.rules, token: undefined } : this.rules
    const server = process
      .getBuiltinModule('node:http')
      .createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
        // Programs that join a base URL and a path often double the slash.
        const path = (request.url ?? '')
          .replace(/\?.*/, '')
          .replace(/\/+/g, '/')
          .replace(/(?<=.)\/$/, '')
        const reply = new Reply(response, path)
        this.serve({ request, response, reply }, path, rules).catch((thrown) =>
          reply.fail(toCodedError(thrown)),
        )
      })
    server.maxConnections = LIMITS.modelConnectionsMax
    await once(server.listen(port, host), 'listening')
    // A connection that cannot be accepted must not end the node.
    this.servers.push(server.on('error', () => undefined))
    return (server.address() as AddressInfo).port
  }

  private async serve(exchange: Exchange, path: string, rules: CallerRules): Promise<void> {
    const { request, response, reply } = exchange
    const { method = '', headers } = request
    checkCaller(method, headers, rules)
    if (headers.origin !== undefined) allowOrigin(exchange, headers.origin)
    const callPath = method === 'POST' ? CALL_PATHS.find((one) => one === path) : undefined
    if (callPath !== undefined) return this.call(exchange, callPath)
    if (method === 'OPTIONS') return void response.writeHead(204).end()
    const reads = method === 'GET' || method === 'HEAD'
    // Programs that look for ollama compare this text.
    if (reads && path === '/')
      return void response.setHeader('content-type', 'text/plain').end('Ollama is running')
    if (reads && path === '/health') return reply.json(200, { status: 'ok' })
    const list = reads ? listAt(path) : undefined
    if (list === undefined) throw new CodedError('models.no_route', { route: shownText(`${method} ${path}`) })
    reply.json(200, list(await this.service.list()))
  }

  private async call({ request, response, reply }: Exchange, path: CallPath): Promise<void> {
    this.room.take(1, 0)
    const cancel = new Cancel()
    let bytes = 0
    let comments: NodeJS.Timeout | undefined
    response.on('close', () => {
      if (!response.writableEnded) cancel.fire(new CodedError('operation.cancelled', { what: 'the request' }))
    })
    try {
      const body = await readBody(request, (more) => {
        if (bytes + more > LIMITS.modelBodyBytesMax)
          throw tooLarge(Number(request.headers['content-length'] ?? bytes + more))
        this.room.take(0, more)
        bytes += more
      })
      const question = readQuestion(path, body)
      if (question.wantsEvents) comments = setInterval(() => reply.keepWaiting(), COMMENT_EVERY_MS)
      await this.service.answer(question, reply, cancel)
    } finally {
      clearInterval(comments)
      this.room.giveBack(1, bytes)
    }
  }
}

interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly reply: Reply
}

function allowOrigin({ request, response }: Exchange, origin: string): void {
  response.setHeader('access-control-allow-origin', origin)
  response.setHeader('access-control-allow-headers', request.headers['access-control-request-headers'] ?? '')
  response.setHeader('access-control-expose-headers', 'x-populi-node')
  response.setHeader('vary', 'origin')
}

const tooLarge = (bytes: number): CodedError =>
  new CodedError('limit.exceeded', {
    what: 'the body of the request',
    got: sizeText(bytes),
    max: sizeText(LIMITS.modelBodyBytesMax),
  })

/** The rest of a refused body is read and dropped, so that the client gets the answer. @param admit throws to refuse. */
function readBody(request: IncomingMessage, admit: (bytes: number) => void): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    const take = (chunk: Buffer): void => {
      try {
        admit(chunk.length)
        chunks.push(chunk)
      } catch (refusal) {
        chunks.length = 0
        request.off('data', take).resume()
        reject(refusal)
      }
    }
    request
      .on('data', take)
      .on('error', reject)
      .on('end', () => resolve(Buffer.concat(chunks.splice(0))))
  })
}
