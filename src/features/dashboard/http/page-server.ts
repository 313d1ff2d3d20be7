/** Serves the dashboard's static files without authentication, and passes its API calls to the node, which checks the sign-in key. */

import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { extname, join } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { CodedError, LIMITS, type Logger, limitExceeded, toCodedError } from '../../../base/index.ts'
import {
  ByteBudget,
  ConnectionLimiter,
  HTTP_SERVER_TIMEOUTS,
  readBody,
  toListenError,
} from '../../../http/index.ts'
import { assertPortFreeOnMacos } from '../../../os/index.ts'
import { checkPageHostHeader, checkSameOrigin, PAGE_SECURITY_HEADERS } from './own-page.ts'

export interface DashboardApiRequest {
  readonly call: string
  /** The raw JSON body, not yet validated. */
  readonly body: string
  /** The browser's sign-in key. Empty if the browser is not signed in. */
  readonly key: string
  readonly userAgent: string
  readonly socket: Pick<Socket, 'remoteAddress' | 'remotePort' | 'localPort'>
}

interface PageServerInit {
  readonly files: ReadonlyMap<string, Content>
  /** The allowed origins of the dashboard, in addition to loopback. */
  readonly origins: () => readonly string[]
  /** Handles an API call. @throws CodedError, which is sent to the browser. */
  readonly answer: (request: DashboardApiRequest) => Promise<object>
  readonly logger: Logger
}

const CALLS = '/api/'
/** Shorter responses are not compressed, because they fit into one packet anyway. */
const COMPRESSED_FROM_BYTES = 1024

export class DashboardHttpServer {
  private readonly init: PageServerInit
  private readonly servers = new Map<string, Server>()
  private readonly connections = new ConnectionLimiter(LIMITS.pageConnectionsMax)
  private readonly bodyBudget = new ByteBudget(LIMITS.pageConnectionsMax * LIMITS.pageRequestBytesMax)

  constructor(init: PageServerInit) {
    this.init = init
  }

  /**
   * Listens on `host:port`. An earlier listener on `host` is closed only after the new listener has opened.
   * @returns the port. @throws CodedError `net.port_in_use`, `net.address_absent`, `net.cannot_listen`
   */
  async listen(host: string, port: number): Promise<number> {
    const options = { ...HTTP_SERVER_TIMEOUTS, maxHeaderSize: LIMITS.pageHeaderBytesMax }
    const server = process.getBuiltinModule('node:http').createServer(options, (request, response) => {
      this.handle(request, response).catch(() => response.destroy())
    })
    this.connections.watch(server)
    try {
      await assertPortFreeOnMacos(host, port)
      await once(server.setTimeout(LIMITS.facadeIdleMsMax).listen(port, host), 'listening')
    } catch (cause) {
      throw toListenError(cause, `${host}:${port}`, { port: '--port', any: '--port' })
    }
    server.on('error', (err) => this.init.logger.warn({ err }, 'the page could not accept a connection'))
    this.leave(host)
    this.servers.set(host, server)
    return (server.address() as AddressInfo).port
  }

  get hosts(): readonly string[] {
    return [...this.servers.keys()]
  }

  leave(host: string): void {
    this.servers.get(host)?.close().closeAllConnections()
    this.servers.delete(host)
  }

  private async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { type, bytes } = await this.contentFor(request).catch((thrown: unknown): Content => {
      const error = toCodedError(thrown)
      if (error.code === 'internal') this.init.logger.error({ err: thrown }, 'a call of the page failed')
      response.statusCode = error.httpStatus
      return request.method === 'POST'
        ? json(error.toShape())
        : { type: 'text/plain', bytes: Buffer.from(`${error.message}: ${error.hint}\n`) }
    })
    const isCompressed =
      bytes.length >= COMPRESSED_FROM_BYTES && /\bgzip\b/.test(request.headers['accept-encoding'] ?? '')
    const sent = isCompressed ? await promisify(gzip)(bytes) : bytes
    response.writeHead(response.statusCode, {
      ...PAGE_SECURITY_HEADERS,
      'content-type': `${type}; charset=utf-8`,
      'content-length': sent.length,
      // No keep-alive: after changing networks, a phone would time out on each stale connection.
      connection: 'close',
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    })
    response.end(sent)
    this.connections.idle(request.socket)
  }

  private async contentFor(request: IncomingMessage): Promise<Content> {
    const { method, url = '', headers, socket } = request
    const [path = ''] = url.split('?', 1)
    const origins = this.init.origins()
    checkPageHostHeader(headers, origins)
    const file = this.init.files.get(path)
    if (file !== undefined && (method === 'GET' || method === 'HEAD')) return file
    if (method !== 'POST' || !path.startsWith(CALLS)) throw new CodedError('page.unknown_path')
    checkSameOrigin(headers, origins)
    const body = await this.bodyOf(request)
    this.connections.busy(socket)
    // The key has its own header, because a reverse proxy may use `Authorization` for its login.
    const key = String(headers['x-populi-key'] ?? '')
    const userAgent = headers['user-agent'] ?? ''
    return json(await this.init.answer({ call: path.slice(CALLS.length), body, key, userAgent, socket }))
  }

  private async bodyOf(request: IncomingMessage): Promise<string> {
    const max = LIMITS.pageRequestBytesMax
    const body = await readBody(request, max, this.bodyBudget)
    if (typeof body === 'string') {
      const got = Number(request.headers['content-length'] ?? max + 1)
      throw limitExceeded('the size of the request', got, max)
    }
    this.bodyBudget.giveBack(body.length)
    return body.toString()
  }
}

const json = (value: object): Content => ({
  type: 'application/json',
  bytes: Buffer.from(JSON.stringify(value)),
})

interface Content {
  readonly type: string
  readonly bytes: Buffer
}

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
}

/** Loads the dashboard's static files. @returns the files keyed by URL path. @throws CodedError `page.not_built` */
export async function readDashboardAssets(folder: string): Promise<ReadonlyMap<string, Content>> {
  try {
    const read = (await readdir(folder)).map(async (name): Promise<[string, Content]> => {
      const content = {
        type: TYPES[extname(name)] ?? 'text/plain',
        bytes: await readFile(join(folder, name)),
      }
      return [name === 'index.html' ? '/' : `/${name}`, content]
    })
    return new Map(await Promise.all(read))
  } catch (cause) {
    throw new CodedError('page.not_built', { path: folder }, { cause })
  }
}
