import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { COMMON_ERROR_RESPONSES } from '../contract/index.ts'
import type { ByteBudget } from './byte-budget.ts'
import { CALLERS_BY_ROLE, type Caller } from './caller.ts'
import type { ConnectionLimiter } from './connections.ts'
import type { EndpointRequest } from './endpoint.ts'
import { rateLimitKeyOf } from './rate-limit.ts'
import { Refused } from './reply.ts'
import { readBody } from './request-body.ts'

/** Thrown when the client disconnects during a request. No response is sent. */
export class ClientDisconnectedError extends Error {}

export interface HttpRequestDependencies {
  readonly budget: ByteBudget
  readonly connections: ConnectionLimiter
  readonly mayBeGuest?: ((socket: Socket) => Promise<boolean>) | undefined
}

export class HttpRequestContext implements EndpointRequest {
  caller: Caller = CALLERS_BY_ROLE.nobody
  private readonly request: IncomingMessage
  private readonly response: ServerResponse
  private readonly parts: HttpRequestDependencies
  /** The client waits for `100 Continue` before it sends its body. */
  private isBodyHeldBack: boolean
  private heldBytes = 0

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    parts: HttpRequestDependencies,
    isBodyHeldBack: boolean,
  ) {
    this.request = request
    this.response = response
    this.parts = parts
    this.isBodyHeldBack = isBodyHeldBack
    if (request.method === 'GET') parts.connections.busy(request.socket)
  }

  get remoteAddress(): string {
    return this.request.socket.remoteAddress ?? ''
  }

  async mayBeGuest(): Promise<boolean> {
    return (await this.parts.mayBeGuest?.(this.request.socket)) === true
  }

  get client(): string {
    return rateLimitKeyOf(this.remoteAddress)
  }

  get contentType(): string | undefined {
    return this.request.headers['content-type']
  }

  get headers(): IncomingHttpHeaders {
    return this.request.headers
  }

  get query(): URLSearchParams {
    const { url = '' } = this.request
    const at = url.indexOf('?')
    return new URLSearchParams(at === -1 ? '' : url.slice(at))
  }

  async body(bytesMax: number): Promise<Buffer | 'too-long'> {
    if (Number(this.request.headers['content-length'] ?? 0) > bytesMax) return 'too-long'
    if (this.isBodyHeldBack) this.response.writeContinue()
    this.isBodyHeldBack = false
    const body = await readBody(this.request, bytesMax, this.parts.budget)
    if (body === 'gone') throw new ClientDisconnectedError()
    if (body === 'over-budget') throw new Refused(COMMON_ERROR_RESPONSES.notNow)
    if (body === 'too-long') return body
    this.heldBytes += body.length
    this.parts.connections.busy(this.request.socket)
    return body
  }

  /**
   * Releases the request's share of the memory budget.
   *
   * @returns true if the connection must be closed: `100 Continue` was never sent, and a late body would be parsed as the next request.
   */
  end(): boolean {
    this.parts.budget.giveBack(this.heldBytes)
    this.parts.connections.idle(this.request.socket)
    return this.isBodyHeldBack
  }
}
