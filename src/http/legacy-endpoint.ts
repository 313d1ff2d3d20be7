/** One legacy route: reads the body, checks the role, calls the handler, and reports errors with the legacy server's messages. */
import { CodedError, LIMITS, type Logger, toCodedError } from '../base/index.ts'
import {
  type LEGACY_ROUTES,
  type LegacyRoute,
  type ObjectShape,
  REFUSALS,
  type Refusal,
  type ValueOf,
} from '../contract/index.ts'
import type { Endpoint, EndpointRequest } from './endpoint.ts'
import { readJson } from './json-reader.ts'
import { jsonReply, NO_CONTENT, Refused, type Reply, refusalReply } from './reply.ts'
import { decodeStrictUtf8, isJsonType } from './request-body.ts'

type Routes = typeof LEGACY_ROUTES
type Body<Of, Without> = Of extends ObjectShape ? ValueOf<Of> : Without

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
  if (!isJsonType(call.contentType)) throw new Refused(REFUSALS.contentType)
  const body = await call.body(bytesMax)
  if (body === 'too-long') throw new Refused(REFUSALS.bodyTooLarge)
  const text = decodeStrictUtf8(body)
  if (text === undefined) throw new Refused(REFUSALS.notJson, 'invalid UTF-8')
  const read = readJson(shape, text)
  if ('value' in read) return read.value
  throw new Refused(REFUSALS[read.fault.kind], read.fault.detail)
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
  refusals: Readonly<Record<string, Refusal>>,
  logger: Logger,
): Reply {
  const error = toCodedError(thrown)
  const expected = refusals[error.code]
  if (expected !== undefined) return refusalReply(expected)
  if (error.code === 'role.not_allowed') return refusalReply(REFUSALS.notHere)
  if (error.httpStatus === 413) return refusalReply(REFUSALS.tooLargeForMesh)
  if (NOT_NOW.has(error.httpStatus)) return refusalReply(REFUSALS.notNow)
  logger.error({ err: thrown }, 'http handler failed')
  return refusalReply(REFUSALS.defect)
}
