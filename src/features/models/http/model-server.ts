/** The HTTP client for one model server of this machine. */

import { once } from 'node:events'
import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { CodedError, LIMITS, tryOrUndefined } from '../../../base/index.ts'
import { splitHostPort } from '../../../base/values/index.ts'
import {
  type Body,
  countBodyBytes,
  isGetPath,
  joinBodyPieces,
  listBodyPieces,
  type ModelCall,
  type ModelResponseSink,
  RequestCancellation,
} from './call.ts'
import { buildFormContentType } from './form.ts'
import { JsonStructureScanner, parseSmallJson } from './json-scanner.ts'

const http = process.getBuiltinModule('node:http')

/** The `Via` header of a node's requests. A model proxy rejects it, so that a proxy on ollama's port is not mistaken for ollama. */
export const PROXY_VIA_HEADER = '1.1 populi'
/** The idle timeout of a connection. It is below the five seconds after which servers close idle connections. */
const UNUSED_MS = 4000
const CHECK_EVERY_MS = 2000

interface JsonAnswer {
  readonly status: number
  /** `undefined` when the answer is not JSON. */
  readonly json: unknown
}

/** A request to the model server: a POST if it has a `body`, otherwise a GET. */
interface HttpRequest {
  readonly path: string
  readonly body?: Body | undefined
  readonly boundary?: string | undefined
}

export class ModelServerClient {
  /** The server's host and port, such as `127.0.0.1:11434`. */
  readonly address: string
  /** The server's API key, sent as a bearer token. */
  key: string | undefined
  /** Whether to probe `/health` when a response stalls. Enable only for servers that answer it while busy. */
  checksHealth = false
  private readonly target: { readonly host: string; readonly port: string | undefined; readonly agent: Agent }
  private checking: Promise<boolean> | undefined
  private isClosed = false

  constructor(address: string) {
    this.address = address
    this.target = {
      ...splitHostPort(address),
      agent: new http.Agent({ keepAlive: true, timeout: UNUSED_MS }),
    }
  }

  /** The local ports of the connections of this client. */
  get ownPorts(): readonly (number | undefined)[] {
    const { sockets, freeSockets } = this.target.agent
    return [sockets, freeSockets]
      .flatMap((all) => Object.values(all).flat())
      .map((socket) => socket?.localPort)
  }

  /**
   * Resolves when the whole answer is in `sink`. There is no idle timeout, because a model can take minutes to load.
   * @throws CodedError `models.server_failed`, or the reason of `cancel`.
   */
  async ask(call: ModelCall, sink: ModelResponseSink, cancel: RequestCancellation): Promise<void> {
    if (isGetPath(call.path))
      return this.exchange({ path: `${call.path}?model=${modelIn(joinBodyPieces(call.body))}` }, sink, cancel)
    if (!this.checksHealth) return this.exchange(call, sink, cancel)
    const attempt = new RequestCancellation()
    cancel.during((reason) => attempt.fire(reason))
    let [chunks, checkedAt] = [0, 0]
    const check = async (): Promise<void> => {
      const [before, isSilent] = [chunks, chunks === checkedAt]
      checkedAt = chunks
      if (isSilent && !(await this.isAlive()) && chunks === before)
        attempt.fire(this.failure('it does not answer'))
    }
    const data: ModelResponseSink['data'] = (chunk) => {
      chunks += 1
      return sink.data(chunk)
    }
    const checks = setInterval(() => void check(), CHECK_EVERY_MS)
    try {
      await this.exchange(call, { head: sink.head, data }, attempt)
    } finally {
      clearInterval(checks)
    }
  }

  /** Sends a GET (or a POST, if `body` is given) and parses the JSON response. @throws CodedError `models.server_failed` */
  async json(path: string, body?: object): Promise<JsonAnswer> {
    const cancel = new RequestCancellation()
    const timer = setTimeout(() => cancel.fire(this.failure('it does not answer')), LIMITS.modelSilenceMsMax)
    const chunks: Buffer[] = []
    let [status, bytes] = [0, 0]
    const sink: ModelResponseSink = {
      head: (received) => {
        status = received
      },
      data: (chunk) => {
        chunks.push(chunk)
        bytes += chunk.length
        if (bytes > LIMITS.modelListBytesMax) cancel.fire(this.failure(`its answer to ${path} is too long`))
        return undefined
      },
    }
    await this.exchange({ path, body: body && Buffer.from(JSON.stringify(body)) }, sink, cancel).finally(() =>
      clearTimeout(timer),
    )
    return { status, json: tryOrUndefined(() => JSON.parse(Buffer.concat(chunks).toString())) }
  }

  /** Whether a server that has just been started takes requests. */
  async isReady(): Promise<boolean> {
    const status = await this.statusOf('/health')
    return (status === 404 ? await this.statusOf('/v1/models') : status) === 200
  }

  close(): void {
    this.isClosed = true
    this.target.agent.destroy()
  }

  failure(why: string, isAbsent = false): CodedError {
    return new CodedError('models.server_failed', { server: this.address, why, isAbsent })
  }

  /** Returns `undefined` if the server does not answer. */
  private async statusOf(path: string): Promise<number | undefined> {
    return (await this.json(path).catch(() => undefined))?.status
  }

  /** Any HTTP status counts as alive, because not every server has `/health`. */
  private isAlive(): Promise<boolean> {
    this.checking ??= this.statusOf('/health')
      .then((status) => status !== undefined)
      .finally(() => {
        this.checking = undefined
      })
    return this.checking
  }

  private exchange(asked: HttpRequest, sink: ModelResponseSink, cancel: RequestCancellation): Promise<void> {
    const { path, body, boundary } = asked
    const type = boundary === undefined ? 'application/json' : buildFormContentType(boundary)
    return new Promise((resolve, reject) => {
      let request: ClientRequest | undefined
      // Cancel by closing the connection, which makes the server stop generating.
      cancel.during((reason) => {
        reject(reason)
        request?.destroy()
      })
      if (this.isClosed) throw this.failure('the node has stopped using it')
      const headers = ['host', this.address, 'via', PROXY_VIA_HEADER]
      if (this.key !== undefined) headers.push('authorization', `Bearer ${this.key}`)
      // No keep-alive for GETs: another node on this machine would mistake the idle connection for a running request (`found-server.ts`).
      if (body === undefined) headers.push('connection', 'close')
      else headers.push('content-type', type, 'content-length', String(countBodyBytes(body)))
      let isAnswered = false
      request = http.request(
        { ...this.target, method: body === undefined ? 'GET' : 'POST', path, headers },
        (response) => {
          isAnswered = true
          const brokeOff = (): void => reject(this.failure('its answer broke off'))
          const { statusCode, headers: received } = response
          const isFramed =
            received['content-length'] !== undefined || received['transfer-encoding'] !== undefined
          const end = isFramed || statusCode !== 200 ? undefined : answerEndOf(received['content-type'] ?? '')
          if (end !== undefined) response.on('data', (chunk: Buffer) => end.read(chunk))
          passOn(response, sink, cancel)
          response.on('end', () => (end?.isComplete === false ? brokeOff() : resolve())).on('error', brokeOff)
        },
      )
      request.on('error', ({ code }: NodeJS.ErrnoException) => {
        // Retry, because the server may have closed an idle keep-alive connection just as this request reused it.
        if (request?.reusedSocket && !isAnswered && cancel.reason === undefined)
          resolve(this.exchange(asked, sink, cancel))
        else if (code === 'ECONNREFUSED') reject(this.failure('nothing listens there', true))
        else reject(this.failure(`the connection broke (${code})`))
      })
      const pieces = listBodyPieces(body ?? [])
      for (const piece of pieces.slice(0, -1)) request.write(piece)
      request.end(pieces.at(-1))
    })
  }
}

/** Returns the body's model name, URL-encoded. The body may come from another node, so it is untrusted. */
function modelIn(body: Buffer): string {
  const { model } = Object(parseSmallJson(body))
  return encodeURIComponent(typeof model === 'string' ? model.toWellFormed() : '')
}

function passOn(response: IncomingMessage, sink: ModelResponseSink, cancel: RequestCancellation): void {
  sink.head(response.statusCode ?? 0, response.headers['content-type'] ?? 'application/json')
  response.on('data', (chunk: Buffer) => {
    const drained = cancel.reason === undefined ? sink.data(chunk) : undefined
    if (drained === undefined) return
    response.pause()
    void drained.then(() => response.resume())
  })
}

/** Matches the final event of a streamed response in any supported API. Generated text cannot match, because its quotes are escaped. */
const LAST_PART =
  /\ndata: ?\[DONE\]|\nevent: ?(message_stop|error)\b|"(done|stop)": ?true|"finish_reason": ?"|"type": ?"(message_stop|response\.(completed|incomplete|failed))"|\{"error": ?["{]/
const OVERLAP_CHARS = 64

interface AnswerEnd {
  read(chunk: Buffer): void
  readonly isComplete: boolean
}

/**
 * Creates a check for a truncated response. Without `Content-Length` or chunked encoding, a normal end and a server crash both just close
 * the connection. Returns `undefined` for content types that cannot be checked.
 */
function answerEndOf(contentType: string): AnswerEnd | undefined {
  if (contentType.startsWith('application/json')) return new JsonStructureScanner()
  return /^(text\/event-stream|application\/x-ndjson)/.test(contentType) ? new StreamEnd() : undefined
}

class StreamEnd implements AnswerEnd {
  isComplete = false
  private tail = '\n'

  read(chunk: Buffer): void {
    const text = this.tail + chunk.toString('latin1')
    this.isComplete ||= LAST_PART.test(text)
    this.tail = text.slice(-OVERLAP_CHARS)
  }
}

/** A port of loopback that is free at this moment, for a server that cannot choose one itself. */
export async function findFreeLoopbackPort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}
