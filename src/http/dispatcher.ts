/**
 * Handles a request with the checks in the order of the old server: rate limit, credentials, path, method, the role of this machine; then the
 * route checks body, role and fields. So a wrong token gets 401 on any path. Every answer carries the request's id and
 * the feature header.
 *
 * This uses `node:http` without a framework: two dozen exact paths need no router, and frameworks make these checks in
 * another order (ADR 0023). Each lease grant over HTTP passes here, so its speed matters.
 */

import { randomUUID } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { CodedError, Logger } from '../base/index.ts'
import { COMMON_ERROR_RESPONSES, LEGACY_FEATURES_HEADER, type RouteName } from '../contract/index.ts'
import type { RequestAuthenticator } from './authentication.ts'
import type { Endpoint } from './endpoint.ts'
import { ClientDisconnectedError, HttpRequestContext, type HttpRequestDependencies } from './http-call.ts'
import { buildLegacyErrorReply } from './legacy-endpoint.ts'
import type { RateLimit } from './rate-limit.ts'
import { Refused, type Reply, refusalReply } from './reply.ts'

export interface HttpDispatcherDependencies extends HttpRequestDependencies {
  readonly endpoints: readonly Endpoint[]
  /** `undefined` when no route needs credentials. */
  readonly authentication: RequestAuthenticator | undefined
  /** `undefined` when there is no rate limit. */
  readonly rateLimit: RateLimit | undefined
  /** Returns an error if this machine does not serve the route. */
  readonly refusal: (route: RouteName) => CodedError | undefined
  readonly onRequest?: ((route: RouteName, address: string) => void) | undefined
  readonly logger: Logger
}

const REQUEST_ID = 'x-request-id'
/** Matches text that Node allows in a header value. A client's request id is echoed back only if it matches. */
const HEADER_TEXT = /^[\t\x20-\x7e\x80-\xff]*$/
/** Responses of at least this size count against the memory budget for bodies until the client has read them. */
const LARGE_ANSWER_CHARS = 64 * 1024

export class HttpDispatcher {
  private readonly parts: HttpDispatcherDependencies
  private readonly endpoints: ReadonlyMap<string, Endpoint>
  private isClosing = false

  constructor(parts: HttpDispatcherDependencies) {
    this.parts = parts
    this.endpoints = new Map(parts.endpoints.map((endpoint) => [endpoint.path, endpoint]))
  }

  /** Closes each connection after its next answer. */
  close(): void {
    this.isClosing = true
  }

  /** @param isBodyHeldBack the client waits for permission before it sends its body (`Expect: 100-continue`). */
  async handle(request: IncomingMessage, response: ServerResponse, isBodyHeldBack = false): Promise<void> {
    const call = new HttpRequestContext(request, response, this.parts, isBodyHeldBack)
    const path = pathOf(request.url ?? '')
    const endpoint = this.endpoints.get(path)
    const reply = await this.replyTo(request, path, endpoint, call)
    const isLast = call.end() || this.isClosing
    if (reply === undefined) return
    const id = requestId(request)
    send(response, this.chargeToBudget(reply, response), id, isLast)
    // Log the route's path instead of the requested path, which is untrusted input.
    const { status } = reply
    this.parts.logger.debug({ requestId: id, path: endpoint?.path ?? 'unknown', status }, 'http request')
  }

  /** Returns `undefined` when the client has disconnected. */
  private async replyTo(
    { method, headers, socket }: IncomingMessage,
    path: string,
    endpoint: Endpoint | undefined,
    call: HttpRequestContext,
  ): Promise<Reply | undefined> {
    const { rateLimit, authentication, logger } = this.parts
    try {
      const waitSeconds = rateLimit?.take(call.client) ?? 0
      if (waitSeconds > 0) return refusalReply(COMMON_ERROR_RESPONSES.tooMany, '', waitSeconds)
      if (endpoint?.open !== true && authentication !== undefined)
        call.caller = await authentication.callerOf(path, headers, socket)
      if (endpoint === undefined) return refusalReply(COMMON_ERROR_RESPONSES.unknownPath)
      if (method !== endpoint.method && !(method === 'HEAD' && endpoint.method === 'GET')) {
        const allow = endpoint.method === 'GET' ? 'GET,HEAD' : endpoint.method
        return { ...refusalReply(COMMON_ERROR_RESPONSES.wrongMethod), headers: ['allow', allow] }
      }
      const route = `${endpoint.method} ${endpoint.path}` as RouteName
      const refusal = this.parts.refusal(route)
      if (refusal !== undefined) return endpoint.failure(refusal)
      if (!endpoint.open) this.parts.onRequest?.(route, call.remoteAddress)
      return await endpoint.answer(call)
    } catch (thrown) {
      if (thrown instanceof ClientDisconnectedError) return undefined
      if (thrown instanceof Refused) return thrown.reply
      return endpoint?.failure(thrown) ?? buildLegacyErrorReply(thrown, {}, logger)
    }
  }

  /** Charges a large response to the memory budget until the client has read it. */
  private chargeToBudget(reply: Reply, response: ServerResponse): Reply {
    const chars = reply.body?.length ?? 0
    // Skip small responses and closed ones. A closed response never emits `close` again, so its reservation would leak.
    if (chars < LARGE_ANSWER_CHARS || response.closed) return reply
    if (!this.parts.budget.take(chars)) return refusalReply(COMMON_ERROR_RESPONSES.notNow)
    response.once('close', () => this.parts.budget.giveBack(chars))
    return reply
  }
}

function requestId({ headers }: IncomingMessage): string {
  const given = headers[REQUEST_ID]
  return typeof given === 'string' && HEADER_TEXT.test(given) ? given : randomUUID()
}

function send(response: ServerResponse, reply: Reply, id: string, isLast: boolean): void {
  const { status, type, body = '', headers = [] } = reply
  const all = [REQUEST_ID, id, 'x-populi-feature', LEGACY_FEATURES_HEADER, ...headers]
  if (type !== undefined) all.push('content-type', type)
  if (status !== 204) all.push('content-length', String(Buffer.byteLength(body)))
  if (isLast) all.push('connection', 'close')
  response.writeHead(status, all)
  response.end(body)
}

/**
 * The path as it was sent, without the query. As in the old server nothing is decoded, so `/health%2f` is an unknown
 * path.
 */
function pathOf(url: string): string {
  const target = url.startsWith('/') ? url : url.replace(/^https?:\/\/[^/?]*/i, '')
  const query = target.indexOf('?')
  return query === -1 ? target : target.slice(0, query)
}
