/** Helpers for the routes that joining machines use: a schema checks the JSON body, and errors are sent as an `ErrorBody`. */
import type { z } from 'zod'
import { CodedError, type Logger, limitExceeded, toCodedError } from '../base/index.ts'
import type { ErrorBody } from '../contract/index.ts'
import type { EndpointRequest } from './endpoint.ts'
import { jsonReply, type Reply } from './reply.ts'
import { decodeStrictUtf8, isJsonContentType } from './request-body.ts'

interface Accepted<Schema extends z.ZodType> {
  readonly bodyBytesMax: number
  readonly request: Schema
}

/** @throws CodedError `http.content_type`, `limit.exceeded`, `wire.malformed` */
export async function readJoinRequestBody<Schema extends z.ZodType>(
  call: EndpointRequest,
  { bodyBytesMax, request }: Accepted<Schema>,
  what: string,
): Promise<z.output<Schema>> {
  const result = request.safeParse(await jsonOf(call, bodyBytesMax))
  if (result.success) return result.data
  const issue = result.error.issues[0]
  const where = issue === undefined || issue.path.length === 0 ? 'the body' : issue.path.join('.')
  throw new CodedError('wire.malformed', { what, reason: `${where}: ${issue?.message ?? 'does not fit'}` })
}

async function jsonOf(call: EndpointRequest, max: number): Promise<unknown> {
  if (!isJsonContentType(call.contentType)) throw new CodedError('http.content_type')
  const body = await call.body(max)
  if (body === 'too-long') throw limitExceeded('the request body', 'too long', `${max} bytes`)
  try {
    return JSON.parse(decodeStrictUtf8(body) ?? '')
  } catch {
    // Discard the `JSON.parse` error, because its message quotes the request body.
    throw new CodedError('wire.malformed', { what: 'request body', reason: 'not JSON' })
  }
}

export function buildRateLimitedReply(waitSeconds: number): Reply {
  return {
    ...errorReply(new CodedError('enrol.rate_limited')),
    headers: ['retry-after', String(waitSeconds)],
  }
}

/** Sends a `CodedError` to the client unchanged. Any other error is a bug, whose message goes only to the log. */
export function buildJoinErrorReply(thrown: unknown, logger: Logger): Reply {
  const error = toCodedError(thrown)
  if (error.code !== 'internal') {
    logger.debug({ code: error.code }, 'a request of a new machine was refused')
    return errorReply(error)
  }
  logger.error({ err: thrown }, 'http handler failed')
  return errorReply(new CodedError('internal', { reason: 'see the log' }))
}

function errorReply(error: CodedError): Reply {
  const body: ErrorBody = { error: error.toShape() }
  const reply = jsonReply(body, error.httpStatus)
  return error.httpStatus === 503 ? { ...reply, headers: ['retry-after', '1'] } : reply
}
