import type { IncomingHttpHeaders } from 'node:http'
import type { Caller } from './caller.ts'
import type { Reply } from './reply.ts'

/** A request as its route sees it. */
export interface EndpointRequest {
  readonly caller: Caller
  /** Identifies the client in rate limits; see `clientOf`. */
  readonly client: string
  readonly remoteAddress: string
  readonly contentType: string | undefined
  readonly headers: IncomingHttpHeaders
  readonly query: URLSearchParams
  /** Whether the request may come from a guest's task, which is not trusted merely because it connects over loopback. */
  mayBeGuest(): Promise<boolean>
  /**
   * Reads the body. Call it once.
   *
   * @returns `too-long` when the body exceeds `bytesMax`.
   * @throws Refused 503 when other requests have exhausted the memory budget for bodies.
   */
  body(bytesMax: number): Promise<Buffer | 'too-long'>
}

/** One path of the façade. */
export interface Endpoint {
  readonly method: 'GET' | 'POST'
  readonly path: string
  /** The route needs no credentials, and does not check any. */
  readonly open: boolean
  answer(call: EndpointRequest): Promise<Reply> | Reply
  /** Turns an error of `answer` that is not a `Refused` into a reply. */
  failure(thrown: unknown): Reply
}
