/** A request to a model server: its routes, the sink for its answer, its cancellation and its memory budget. */

import type { Writable } from 'node:stream'
import { CodedError, LIMITS } from '../../../base/index.ts'

/** The text routes of OpenAI, Anthropic and ollama. */
const COMMON_PATHS = [
  '/v1/chat/completions',
  '/v1/completions',
  '/v1/embeddings',
  '/v1/responses',
  '/v1/messages',
  '/v1/rerank',
  '/api/chat',
  '/api/generate',
  '/api/embed',
  '/api/embeddings',
  '/api/show',
] as const

/** llama-server's native routes. Their clients often omit the model, because that server usually has only one. */
const LLAMA_PATHS = [
  '/completion',
  '/completions',
  '/infill',
  '/embedding',
  '/embeddings',
  '/rerank',
  '/reranking',
  '/v1/reranking',
  '/tokenize',
  '/detokenize',
  '/apply-template',
  '/props',
] as const

/** Routes that only some servers have. */
const SPECIAL_PATHS = [
  ...LLAMA_PATHS,
  '/v1/messages/count_tokens',
  '/v1/responses/input_tokens',
  // vLLM
  '/v2/rerank',
  '/score',
  '/v1/score',
  '/pooling',
  '/classify',
  // llama-cpp-python
  '/extras/tokenize',
  '/extras/tokenize/count',
  '/extras/detokenize',
] as const

/** Audio and image routes of whisper.cpp, stable-diffusion.cpp and speech servers. Their clients often omit the model. */
const OWN_MEDIA_PATHS = [
  '/inference',
  '/sdapi/v1/txt2img',
  '/sdapi/v1/img2img',
  '/sdapi/v1/loras',
  '/v1/audio/voices',
] as const

/** All audio and image routes. Their requests may be multipart forms, and their responses binary. */
const MEDIA_PATHS = [
  ...OWN_MEDIA_PATHS,
  '/v1/audio/transcriptions',
  '/v1/audio/translations',
  '/v1/audio/speech',
  '/v1/images/generations',
  '/v1/images/edits',
  '/v1/images/variations',
] as const

/** The allowlist of routes forwarded to model servers. It keeps other machines from downloading, changing or deleting models. */
const ROUTES = [...COMMON_PATHS, ...SPECIAL_PATHS, ...MEDIA_PATHS, '/v1/moderations'] as const

/** Asks a node to stop a server that it has started. Used only between nodes: the proxy does not serve it, and no server receives it. */
export const STOP_SERVER_PATH = '/stop'

export const MODEL_API_PATHS = [...ROUTES, STOP_SERVER_PATH] as const
export type ModelApiPath = (typeof MODEL_API_PATHS)[number]

const isIn = (paths: readonly ModelApiPath[], path: string): boolean => paths.some((one) => one === path)

/** These paths are always forwarded as GET, because a POST would change the server's settings or voices. */
export const isGetPath = (path: string): boolean =>
  isIn(['/props', '/v1/audio/voices', '/sdapi/v1/loras'], path)

/** Finds the route for a request. Like llama-server, it accepts clients whose base URL lacks `/v1`. */
export function matchModelApiPath(method: string, path: string): ModelApiPath | undefined {
  const full = /^\/(chat\/completions$|responses$|audio\/|images\/)/.test(path) ? `/v1${path}` : path
  return method === (isGetPath(full) ? 'GET' : 'POST') ? ROUTES.find((one) => one === full) : undefined
}

export const isMediaPath = (path: ModelApiPath): boolean => isIn(MEDIA_PATHS, path)

export const mayOmitModel = (path: ModelApiPath): boolean =>
  isIn(LLAMA_PATHS, path) || isIn(OWN_MEDIA_PATHS, path)

export const isOllamaPath = (path: string): boolean => path.startsWith('/api/')

/** Whether the route returns embeddings. These must not mix models: their vectors are incompatible, and the client could not tell. */
export const isEmbeddingPath = (path: ModelApiPath): boolean => /\/(embed|embeddings?|pooling)$/.test(path)

/** Whether the route needs the model in memory. `/api/show` only reads a file. */
export const routeNeedsLoadedModel = (path: ModelApiPath): boolean =>
  path !== '/api/show' && path !== STOP_SERVER_PATH

/** Normalizes a model name. As in ollama, case is ignored, and `:latest` and the default registry are implied. */
export const normalizeModelName = (name: string): string =>
  name
    .toLowerCase()
    .replace(/^((https?:\/\/)?registry\.ollama\.ai\/(?=.*\/))?(library\/)?/, '')
    .replace(/:latest$/, '')

/** A request body. A form whose model name was replaced is a list of buffers, because copying a large upload would block the event loop. */
export type Body = Buffer | readonly Buffer[]

export const listBodyPieces = (body: Body): readonly Buffer[] => (Buffer.isBuffer(body) ? [body] : body)

export const countBodyBytes = (body: Body): number =>
  listBodyPieces(body).reduce((sum, { length }) => sum + length, 0)

export const joinBodyPieces = (body: Body): Buffer => (Buffer.isBuffer(body) ? body : Buffer.concat(body))

export interface ModelCall {
  readonly path: ModelApiPath
  readonly body: Body
  /** Set if the body is a multipart form instead of JSON. */
  readonly boundary?: string | undefined
}

export interface ModelResponseSink {
  head(status: number, contentType: string): void
  /** Returns a promise for backpressure: the source pauses until the promise resolves. */
  data(chunk: Buffer): Promise<void> | undefined
}

export const DISCARDING_SINK: ModelResponseSink = { head: () => undefined, data: () => undefined }

/** Cancels a request. Unlike an `AbortSignal`, it has a single listener: the request's current step. */
export class RequestCancellation {
  reason: CodedError | undefined
  private endStep: ((reason: CodedError) => void) | undefined

  fire(reason: CodedError): void {
    this.reason ??= reason
    this.endStep?.(this.reason)
  }

  /** Replaces the cancel handler with `end`, which may still be called after its step has finished. @throws CodedError if already cancelled. */
  during(end: (reason: CodedError) => void): void {
    if (this.reason !== undefined) throw this.reason
    this.endStep = end
  }

  /** Waits for `work` or for cancellation. Cancellation does not stop `work`. */
  race<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject)
      this.during(reject)
    })
  }
}

const draining = new WeakMap<Writable, Promise<void>>()

/** Waits for the stream's `drain` event. Concurrent callers share one listener. */
export function waitForDrain(stream: Writable): Promise<void> {
  const promise =
    draining.get(stream) ??
    new Promise<void>((resolve) =>
      stream.once('drain', () => {
        draining.delete(stream)
        resolve()
      }),
    )
  draining.set(stream, promise)
  return promise
}

/** Limits the number of open requests and the total size of their bodies, which stay in memory for retries on another server. */
export class RequestBudget {
  private requests = 0
  private bytes = 0

  /** @throws CodedError `models.busy` */
  take(requests: number, bytes: number): void {
    if (this.requests + requests > LIMITS.modelRequestsMax || this.bytes + bytes > LIMITS.modelBodiesBytesMax)
      throw new CodedError('models.busy')
    this.requests += requests
    this.bytes += bytes
  }

  giveBack(requests: number, bytes: number): void {
    this.requests -= requests
    this.bytes -= bytes
  }
}

/** Collects a body. If its length is known, chunks are copied into one buffer, so that a long recording is in memory only once. */
export class RequestBodyCollector {
  private readonly expectedBytes: number
  private chunks: Buffer[] = []
  private whole: Buffer | undefined
  private bytes = 0

  /** @param expectedBytes 0 if the length is unknown. */
  constructor(expectedBytes: number) {
    this.expectedBytes = expectedBytes
  }

  add(chunk: Buffer): void {
    if (this.expectedBytes === 0) this.chunks.push(chunk)
    else {
      this.whole ??= Buffer.allocUnsafe(this.expectedBytes)
      this.bytes += chunk.copy(this.whole, this.bytes)
    }
  }

  /** Returns the collected body and clears the collector. */
  take(): Buffer {
    const body = this.whole?.subarray(0, this.bytes) ?? Buffer.concat(this.chunks)
    this.clear()
    return body
  }

  clear(): void {
    this.chunks = []
    this.whole = undefined
  }
}
