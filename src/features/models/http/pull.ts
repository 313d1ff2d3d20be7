/** Answers `POST /api/pull`, with which ollama's clients ask for a download. */
import type { ServerResponse } from 'node:http'
import { CodedError } from '../../../base/index.ts'
import type { RequestCancellation } from './call.ts'
import type { ListedModel } from './lists.ts'
import type { ParsedModelRequest } from './question.ts'
import type { ProxyResponseWriter } from './response-writer.ts'

interface PullRequest {
  readonly question: ParsedModelRequest
  readonly reply: ProxyResponseWriter
  readonly response: ServerResponse
  readonly cancel: RequestCancellation
  /** @throws CodedError `models.unknown` */
  readonly find: (model: string) => Promise<ListedModel>
}

export type PullHandler = (request: PullRequest) => Promise<void>

/** Rejects a pull. An unknown model is reported as such, because `ollama run` pulls missing models and shows only the pull's error. */
export const refusePull: PullHandler = async ({ question: { model = '' }, find }) => {
  await find(model)
  throw new CodedError('models.pull_where', { model })
}
