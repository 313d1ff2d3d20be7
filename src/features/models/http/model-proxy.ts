/** The model proxy: the HTTP server to which local programs send their model requests. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Transform } from 'node:stream'
import zlib from 'node:zlib'
import { CodedError, formatSize, invalidInput, LIMITS, toCodedError } from '../../../base/index.ts'
import { formatValueForError } from '../../../base/values/index.ts'
import {
  isGetPath,
  isMediaPath,
  type ModelApiPath,
  matchModelApiPath,
  RequestBodyCollector,
  RequestBudget,
  RequestCancellation,
} from './call.ts'
import { authorizeProxyRequest, type ProxyAccessRules } from './callers.ts'
import { parseFormBoundary } from './form.ts'
import { ModelProxyListeners } from './listeners.ts'
import {
  findListHandler,
  type ListedModel,
  parseModelNameFromPath,
  toOpenAiModelEntry,
  unknownModelError,
} from './lists.ts'
import { type PullHandler, refusePull } from './pull.ts'
import { type ParsedModelRequest, parseModelRequest } from './question.ts'
import { ProxyResponseWriter } from './response-writer.ts'

export interface ModelService {
  /** Lists all models, or only the models that match `model`, which may end in `@machine`. */
  list(model?: string): Promise<readonly ListedModel[]>
  /** Routes a request to a model server, and resolves when `reply` is finished. @param cancel fires when the client disconnects. */
  answer(question: ParsedModelRequest, reply: ProxyResponseWriter, cancel: RequestCancellation): Promise<void>
}

interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly reply: ProxyResponseWriter
}

const COMMENT_EVERY_MS = 10_000

export class ModelProxy {
  readonly listeners: ModelProxyListeners
  private readonly pull: PullHandler
  private readonly service: ModelService
  private readonly mayBeGuest: ((socket: Socket) => Promise<boolean>) | undefined
  private rules: ProxyAccessRules = { origins: [], token: undefined }
  private readonly budget = new RequestBudget()
  private readonly open = new Set<RequestCancellation>()

  /** @param mayBeGuest returns true for a caller that needs the token even on loopback. */
  constructor(
    service: ModelService,
    mayBeGuest?: (socket: Socket) => Promise<boolean>,
    pull: PullHandler = refusePull,
  ) {
    this.pull = pull
    this.service = service
    this.mayBeGuest = mayBeGuest
    this.listeners = new ModelProxyListeners((request, response, isOnLoopback) => {
      // Programs that join a base URL and a path often double the slash.
      const asked = (request.url ?? '')
        .replace(/\?.*/, '')
        .replace(/\/+/g, '/')
        .replace(/(?<=.)\/$/, '')
      const path = matchModelApiPath(request.method ?? '', asked) ?? asked
      const reply = new ProxyResponseWriter(response, path)
      this.serve({ request, response, reply }, path, isOnLoopback).catch((thrown) =>
        reply.fail(toCodedError(thrown)),
      )
    })
  }

  /** Applies new addresses and rules without interrupting open requests. Calls must not overlap. */
  follow(addresses: readonly string[], rules: ProxyAccessRules): Promise<void> {
    this.rules = rules
    return this.listeners.follow(addresses, rules.token !== undefined)
  }

  /** Stops listening, and answers the open requests with `reason`. */
  close(reason: CodedError): void {
    for (const cancel of this.open) cancel.fire(reason)
    this.listeners.close()
  }

  private async serve(exchange: Exchange, path: string, isOnLoopback: boolean): Promise<void> {
    const { request, response, reply } = exchange
    const { method = '', headers } = request
    const mayBeGuest = isOnLoopback && (await this.mayBeGuest?.(request.socket)) === true
    if (mayBeGuest && this.rules.token === undefined) throw new CodedError('guest.needs_token')
    authorizeProxyRequest(method, headers, this.rules, isOnLoopback && !mayBeGuest)
    if (headers.origin !== undefined) allowOrigin(exchange, headers.origin)
    const callPath = matchModelApiPath(method, path)
    if (callPath !== undefined)
      return this.read(exchange, callPath, (question, cancel) => this.service.answer(question, reply, cancel))
    if (method === 'OPTIONS') return void response.writeHead(204).end()
    if (method === 'POST' && path === '/api/pull')
      return this.read(exchange, '/api/show', (question, cancel) =>
        this.pull({ question, reply, response, cancel, find: (model) => this.one(model) }),
      )
    const answer = method === 'GET' || method === 'HEAD' ? await this.pageAt(path) : undefined
    if (answer === undefined)
      throw new CodedError('models.no_route', { route: formatValueForError(`${method} ${path}`) })
    if (typeof answer === 'string') response.setHeader('content-type', 'text/plain').end(answer)
    else reply.json(200, answer)
  }

  private async pageAt(path: string): Promise<unknown> {
    // Programs detect ollama by this exact text.
    if (path === '/') return 'Ollama is running'
    if (path === '/health' || path === '/v1/health') return { status: 'ok' }
    const model = parseModelNameFromPath(path)
    if (model !== undefined) return toOpenAiModelEntry(await this.one(model))
    const list = findListHandler(path)
    return list?.(await this.service.list())
  }

  /** @throws CodedError `models.unknown` */
  private async one(model: string): Promise<ListedModel> {
    const [found] = await this.service.list(model)
    if (found === undefined) throw unknownModelError(model, await this.service.list())
    return found
  }

  private async read(
    { request, response, reply }: Exchange,
    path: ModelApiPath,
    answer: (question: ParsedModelRequest, cancel: RequestCancellation) => Promise<void>,
  ): Promise<void> {
    this.budget.take(1, 0)
    const cancel = new RequestCancellation()
    this.open.add(cancel)
    let bytes = 0
    let comments: NodeJS.Timeout | undefined
    response.on('close', () => {
      if (!response.writableEnded) cancel.fire(new CodedError('operation.cancelled', { what: 'the request' }))
    })
    try {
      const boundary =
        isMediaPath(path) && !isGetPath(path) ? parseFormBoundary(request.headers['content-type']) : undefined
      const announced = Number(request.headers['content-length'] ?? 0)
      const body = await readBody(request, (more) => {
        checkSize(Math.max(announced, bytes + more), boundary !== undefined)
        this.budget.take(0, more)
        bytes += more
      })
      const question = await parseModelRequest(path, isGetPath(path) ? queryAsBody(request) : body, boundary)
      if (question.wantsEvents) comments = setInterval(() => reply.keepWaiting(), COMMENT_EVERY_MS)
      await answer(question, cancel)
    } finally {
      this.open.delete(cancel)
      clearInterval(comments)
      this.budget.giveBack(1, bytes)
    }
  }
}

const queryAsBody = ({ url = '' }: IncomingMessage): Buffer =>
  Buffer.from(JSON.stringify({ model: new URLSearchParams(url.split('?')[1]).get('model') ?? undefined }))

function allowOrigin({ request, response }: Exchange, origin: string): void {
  response.setHeader('access-control-allow-origin', origin)
  response.setHeader('access-control-allow-headers', request.headers['access-control-request-headers'] ?? '')
  response.setHeader('access-control-expose-headers', 'x-populi-node')
  response.setHeader('vary', 'origin')
}

function checkSize(bytes: number, isForm: boolean): void {
  const bytesMax = isForm ? LIMITS.modelFormBytesMax : LIMITS.modelBodyBytesMax
  if (bytes <= bytesMax) return
  const sizes = { got: formatSize(bytes), max: formatSize(bytesMax) }
  throw isForm
    ? new CodedError('models.form_too_large', sizes)
    : new CodedError('limit.exceeded', { what: 'the body of the request', ...sizes })
}

const DECODERS: ReadonlyMap<string, () => Transform> = new Map<string, () => Transform>([
  ['gzip', zlib.createGunzip],
  ['deflate', zlib.createInflate],
  ['br', zlib.createBrotliDecompress],
  ['zstd', zlib.createZstdDecompress],
])

/**
 * Reads a body that may be compressed. The rest of a rejected body is drained, so that the client gets the response.
 * @param admit called with the size of each decoded chunk; throws to reject the body.
 */
function readBody(request: IncomingMessage, admit: (bytes: number) => void): Promise<Buffer> {
  const encoding = request.headers['content-encoding']?.trim().toLowerCase() || 'identity'
  const invalid = (got: string): CodedError =>
    invalidInput(
      'content-encoding',
      got,
      `a body that is not compressed, or compressed with ${[...DECODERS.keys()].join(', ')}`,
    )
  return new Promise((resolve, reject) => {
    const decoder = DECODERS.get(encoding)?.()
    const source = decoder === undefined ? request : request.pipe(decoder)
    const parts = new RequestBodyCollector(
      decoder === undefined ? Number(request.headers['content-length'] ?? 0) : 0,
    )
    const refuse = (refusal: unknown): void => {
      parts.clear()
      source.off('data', take)
      decoder?.destroy()
      request.unpipe().resume()
      reject(refusal)
    }
    const take = (chunk: Buffer): void => {
      try {
        admit(chunk.length)
        parts.add(chunk)
      } catch (refusal) {
        refuse(refusal)
      }
    }
    request.on('error', refuse)
    if (decoder === undefined && encoding !== 'identity')
      return refuse(invalid(formatValueForError(encoding)))
    decoder?.on('error', () => refuse(invalid(`a body that is not valid ${encoding}`)))
    source.on('data', take).on('end', () => resolve(parts.take()))
  })
}
