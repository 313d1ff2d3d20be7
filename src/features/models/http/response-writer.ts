/**
 * The response to one client. It forwards only complete parts: an event, a line, a whole JSON document, or any piece of audio. Until the
 * first part is sent, another server can take over. After that, an error is appended in a format that the client can parse.
 */
import type { ServerResponse } from 'node:http'
import { type CodedError, LIMITS } from '../../../base/index.ts'
import { isOllamaPath, type ModelResponseSink, waitForDrain } from './call.ts'
import { parseSmallJson } from './json-scanner.ts'

const EVENTS = 'text/event-stream'
const LINES = 'application/x-ndjson'

interface Answer {
  readonly node: string
  status: number
  contentType: string
  held: Buffer[]
  heldBytes: number
}

export class ProxyResponseWriter {
  /** Whether any part of a server's answer has been sent to the client. */
  hasBegun = false
  private readonly response: ServerResponse
  private readonly path: string
  /** The content type that was sent to the client. */
  private sentType: string | undefined
  private current: Answer | undefined
  /** The last error response of a server. It is sent to the client if no other server succeeds. */
  private declined: Answer | undefined

  constructor(response: ServerResponse, path: string) {
    this.response = response
    this.path = path
  }

  /** Returns a sink for the answer of a server on `node`, which replaces any earlier answer. */
  from(node: string): ModelResponseSink {
    const answer: Answer = { node, status: 0, contentType: '', held: [], heldBytes: 0 }
    this.current = answer
    return {
      head: (status, contentType) => {
        answer.status = status
        answer.contentType = contentType
      },
      data: (chunk) => this.take(answer, chunk),
    }
  }

  /** The HTTP status from the server that was tried last. */
  get status(): number | undefined {
    return this.current?.status
  }

  /** Call when the server's answer is complete. @returns false for an error that is worth retrying on another server. */
  finish(): boolean {
    const answer = this.current
    if (answer === undefined || answer.status >= 500 || [401, 404, 405, 429].includes(answer.status)) {
      this.declined = answer
      return false
    }
    this.end(answer)
    return true
  }

  /** Sends an SSE keep-alive comment, so that the client does not time out while a model loads. */
  keepWaiting(): void {
    if (this.hasBegun) return
    this.begin(200, EVENTS)
    this.response.write(': waiting for the model\n\n')
  }

  /** Discards a server's saved error response, so that `fail` sends the proxy's own error instead. */
  dropDeclined(): void {
    this.declined = undefined
  }

  fail({ httpStatus, message, hint, code }: CodedError): void {
    if (this.declined !== undefined && !this.hasBegun) this.end(this.declined)
    else this.endWithError(httpStatus, `${message}; ${hint}`, code)
  }

  json(status: number, value: unknown): void {
    this.begin(status, 'application/json')
    this.response.end(`${JSON.stringify(value)}\n`)
  }

  private take(answer: Answer, chunk: Buffer): Promise<void> | undefined {
    const isFull = answer.heldBytes + chunk.length > LIMITS.modelHeldBytesMax
    const isError = answer.status >= 300
    if (isError && isFull) return undefined
    const complete = isError ? 0 : isFull ? chunk.length : completeBytes(answer, chunk)
    if (complete === 0) {
      answer.held.push(chunk)
      answer.heldBytes += chunk.length
      return undefined
    }
    const part = Buffer.concat([...answer.held, chunk.subarray(0, complete)])
    answer.held = complete < chunk.length ? [chunk.subarray(complete)] : []
    answer.heldBytes = chunk.length - complete
    this.begin(answer.status, answer.contentType, answer.node)
    this.hasBegun = true
    return this.response.write(part) ? undefined : waitForDrain(this.response)
  }

  private begin(status: number, contentType: string, node?: string): void {
    if (this.sentType !== undefined) return
    this.sentType = contentType
    this.response.statusCode = status
    this.response.setHeader('content-type', contentType)
    if (node !== undefined) this.response.setHeader('x-populi-node', node)
  }

  private end({ node, status, contentType, held }: Answer): void {
    const rest = Buffer.concat(held)
    if (status >= 300 && this.sentType !== undefined) {
      // A keep-alive comment has already sent status 200, so the error's code and message go into an event.
      const own = Object(parseSmallJson(rest))
      if (own.error) return this.endStream(rest.toString().replace(/[\r\n]/g, ''))
      return this.endWithError(
        status,
        `the server on ${node} answered ${status}: ${rest}`,
        'models.server_failed',
      )
    }
    this.begin(status, contentType, node)
    this.response.end(rest)
  }

  private endWithError(status: number, message: string, code: string): void {
    const { path, sentType } = this
    const type = status < 500 ? 'invalid_request_error' : 'server_error'
    const body = isOllamaPath(path)
      ? { error: message, code }
      : { type: 'error', error: { message, type, param: null, code } }
    if (sentType === undefined) this.json(status, body)
    else this.endStream(JSON.stringify(body))
  }

  private endStream(error: string): void {
    const { path, response, sentType = '' } = this
    // These two routes use named server-sent events.
    const name = path === '/v1/messages' || path === '/v1/responses' ? 'event: error\n' : ''
    if (sentType.startsWith(EVENTS)) response.end(`${name}data: ${error}\n\n`)
    else if (sentType.startsWith(LINES)) response.end(`${error}\n`)
    else response.destroy()
  }
}

const [LF, CR] = [10, 13]

/** The length of `chunk` up to the end of its last complete line or event. */
function completeBytes({ contentType, held }: Answer, chunk: Buffer): number {
  if (contentType.startsWith(LINES)) return chunk.lastIndexOf(LF) + 1
  // Audio is forwarded at once, so that a client can play speech while the rest is generated.
  if (/^(audio\/|application\/octet-stream)/.test(contentType)) return chunk.length
  if (!contentType.startsWith(EVENTS)) return 0
  // The empty line that ends an event may have begun in an earlier chunk.
  const byteAt = (at: number): number | undefined =>
    at < 0 ? Buffer.concat(held.slice(-2)).at(at) : chunk[at]
  for (let at = chunk.length - 1; at >= 0; at--)
    if (chunk[at] === LF && byteAt(byteAt(at - 1) === CR ? at - 2 : at - 1) === LF) return at + 1
  return 0
}
