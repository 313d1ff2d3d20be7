/** One legacy route: reads the body, checks the role, calls the handler, and reports errors with the legacy server's messages. */
import { CodedError, LIMITS, type Logger, toCodedError } from '../base/index.ts'
import {
  COMMON_ERROR_RESPONSES,
  type LEGACY_ROUTES,
  type LegacyErrorResponse,
  type LegacyRoute,
  type ObjectShape,
  type ValueOfShape,
} from '../contract/index.ts'
import type { Endpoint, EndpointRequest } from './endpoint.ts'
import { parseLegacyJson } from './json-reader.ts'
import { jsonReply, NO_CONTENT, Refused, type Reply, refusalReply } from './reply.ts'
import { decodeStrictUtf8, isJsonContentType } from './request-body.ts'

type Routes = typeof LEGACY_ROUTES
type Body<Of, Without> = Of extends ObjectShape ? ValueOfShape<Of> : Without

/** One handler per legacy route, keyed by route name. A handler fails by throwing `Refused` or a `CodedError`. */
export type LegacyHandlers = {
  readonly [Name in keyof Routes]: (
    request: Body<Routes[Name]['request'], undefined>,
    call: EndpointRequest,
  ) => Promise<Body<Routes[Name]['answer'], void>>
}

interface EndpointParts {
  /** Largest body of a request, in bytes. */
  readonly bodyBytesMax: number
  readonly logger: Logger
}

export function legacyEndpoint(
  route: LegacyRoute,
  handler: (request: never, call: EndpointRequest) => Promise<unknown>,
  { bodyBytesMax, logger }: EndpointParts,
): Endpoint {
  // Unauthenticated routes have a small limit, so that strangers cannot exhaust the memory budget for bodies.
  const bytesMax = route.group === 'open' ? LIMITS.enrolRequestBytesMax : bodyBytesMax
  return {
    method: route.method,
    path: route.path,
    open: route.group === 'open',
    failure: (thrown) => buildLegacyErrorReply(thrown, route.refusals, logger),
    // As in the old server, the body is parsed before the role is checked, so a malformed body gets 400 from any
    // caller.
    answer: async (call) => {
      const request = route.request && (await jsonBody(call, route.request, bytesMax))
      if (!call.caller.groups.has(route.group)) throw new Refused(route.forbidden)
      const answer = await withHandlerTimeout(handler(request as never, call))
      return answer === undefined ? NO_CONTENT : jsonReply(answer)
    },
  }
}

async function jsonBody(call: EndpointRequest, shape: ObjectShape, bytesMax: number): Promise<unknown> {
  if (!isJsonContentType(call.contentType)) throw new Refused(COMMON_ERROR_RESPONSES.contentType)
  const body = await call.body(bytesMax)
  if (body === 'too-long') throw new Refused(COMMON_ERROR_RESPONSES.bodyTooLarge)
  const text = decodeStrictUtf8(body)
  if (text === undefined) throw new Refused(COMMON_ERROR_RESPONSES.notJson, 'invalid UTF-8')
  const read = parseLegacyJson(shape, text)
  if ('value' in read) return read.value
  throw new Refused(COMMON_ERROR_RESPONSES[read.fault.kind], read.fault.detail)
}

/** Limits a handler to `LIMITS.facadeHandlerMsMax`. The request may still take effect after the timeout. @throws CodedError `operation.timeout` */
export function withHandlerTimeout<Value>(answer: Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    const ms = LIMITS.facadeHandlerMsMax
    const late = setTimeout(
      () => reject(new CodedError('operation.timeout', { what: 'the request', ms })),
      ms,
    )
    answer.then(resolve, reject).finally(() => clearTimeout(late))
  })
}

/** The HTTP statuses of transient `CodedError`s: the request may succeed later or on another node. */
const NOT_NOW: ReadonlySet<number> = new Set([429, 499, 502, 503, 504])

/** Maps a mesh error to a legacy response. Errors not listed in `refusals` get a generic status that clients cannot mistake for a lost lease or message. */
export function buildLegacyErrorReply(
  thrown: unknown,
  refusals: Readonly<Record<string, LegacyErrorResponse>>,
  logger: Logger,
): Reply {
  const error = toCodedError(thrown)
  const expected = refusals[error.code]
  if (expected !== undefined) return refusalReply(expected)
  if (error.code === 'role.not_allowed') return refusalReply(COMMON_ERROR_RESPONSES.notHere)
  if (error.code === 'switch.off') return refusalReply(COMMON_ERROR_RESPONSES.switchedOff)
  if (error.httpStatus === 413) return refusalReply(COMMON_ERROR_RESPONSES.tooLargeForMesh)
  if (NOT_NOW.has(error.httpStatus)) return refusalReply(COMMON_ERROR_RESPONSES.notNow)
  logger.error({ err: thrown }, 'http handler failed')
  return refusalReply(COMMON_ERROR_RESPONSES.defect)
}
