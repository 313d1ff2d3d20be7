import type { IncomingHttpHeaders } from 'node:http'
import type { Caller } from './caller.ts'
import type { Reply } from './reply.ts'

/** The HTTP request that is passed to an endpoint's handler. */
export interface EndpointRequest {
  readonly caller: Caller
  /** Identifies the client in rate limits; see `clientOf`. */
  readonly client: string
  readonly remoteAddress: string
  readonly contentType: string | undefined
  readonly headers: IncomingHttpHeaders
  readonly query: URLSearchParams
  /** Whether the request may come from a guest's task on this machine. Such a request must not be trusted, although it uses loopback. */
  mayBeGuest(): Promise<boolean>
  /**
   * Reads the body. Call it once.
   *
   * @returns `too-long` when the body exceeds `bytesMax`.
   * @throws Refused 503 when other requests have exhausted the memory budget for bodies.
   */
  body(bytesMax: number): Promise<Buffer | 'too-long'>
}

/** One route of the façade HTTP server, with its handler. */
export interface Endpoint {
  readonly method: 'GET' | 'POST'
  readonly path: string
  /** The route needs no credentials, and does not check any. */
  readonly open: boolean
  answer(call: EndpointRequest): Promise<Reply> | Reply
  /** Builds the reply for any error that `answer` throws, except `Refused`. */
  failure(thrown: unknown): Reply
}
