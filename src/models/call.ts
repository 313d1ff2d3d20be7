/** A request on its way to a model server, and the way back for its answer. */

/** No other path reaches a server, so that no machine can download or delete the models of another. */
export const CALL_PATHS = [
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
export type CallPath = (typeof CALL_PATHS)[number]

export const needsOllama = (path: string): boolean => path.startsWith('/api/')

/** `/api/show` only reads a file. */
export const runsModel = (path: CallPath): boolean => path !== '/api/show'

/** Equal for names that mean the same model. As in ollama, case does not count and `:latest` is implied. */
export const modelKey = (name: string): string => name.toLowerCase().replace(/:latest$/, '')

export interface ModelCall {
  readonly path: CallPath
  readonly body: Buffer
}

export interface AnswerSink {
  head(status: number, contentType: string): void
  /** When it returns a promise, the source pauses until that has resolved. */
  data(chunk: Buffer): Promise<void> | undefined
}
