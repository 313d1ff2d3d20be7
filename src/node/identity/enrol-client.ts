/**
 * The HTTP client for joining a mesh. The server is untrusted until its reply is verified, so redirects are not followed, the reply's
 * size is limited, and its text is sanitised before it is shown in a terminal.
 */

import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { isIP, type Socket } from 'node:net'
import { z } from 'zod'
import {
  CodedError,
  checkLimit,
  type ErrorDetails,
  isErrorWithCode,
  LIMITS,
  SystemClock,
  tryOrUndefined,
} from '../../base/index.ts'
import { type EnrolAnswer, type EnrolRequest, errorBodySchema, ROUTES } from '../../contract/index.ts'
import {
  connectThroughProxy,
  listProxyRoutes,
  type ProxyUrlOrDirect as ProxyRoute,
} from '../../net/proxy/index.ts'
import { readUpTo } from '../transport/bytes.ts'
import { parseRetryAfterDetails } from './http-retries.ts'

interface Route<Asked extends z.ZodType, Answer extends z.ZodType> {
  readonly method: string
  readonly path: string
  readonly request: Asked
  readonly answer: Answer
}

interface Bounds {
  readonly attemptMsMax: number
  readonly answerBytesMax: number
}

const ENROL_BOUNDS: Bounds = {
  attemptMsMax: LIMITS.enrolAttemptMsMax,
  answerBytesMax: LIMITS.enrolAnswerBytesMax,
}

/** The URL of a façade and the proxy, if any, through which to reach it. */
export interface FacadeTarget {
  readonly url: string
  readonly proxy: ProxyRoute
}

const hostOf = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, '')

/** The routes to a façade (direct or proxied), the most promising first. */
export const listFacadeTargets = (url: string, proxy: ProxyRoute): readonly FacadeTarget[] =>
  listProxyRoutes(hostOf(new URL(url)), proxy).map((route) => ({ url, proxy: route }))

/** Sends the enrolment request. @throws CodedError the server's refusal, `enrol.unreachable`, `operation.cancelled` */
export async function postEnrolRequest(
  target: FacadeTarget,
  request: EnrolRequest,
  signal: AbortSignal,
): Promise<EnrolAnswer> {
  try {
    return await postJoinRequest(target, ROUTES.enrol, request, signal, ENROL_BOUNDS)
  } catch (cause) {
    // A node of the first protocol takes any other number for a malformed field.
    const isOlder = isErrorWithCode(cause, 'wire.malformed') && cause.message.includes(' version: ')
    throw isOlder ? new CodedError('enrol.mesh_outdated', {}, { cause }) : cause
  }
}

/** @throws CodedError the server's refusal, `enrol.certificate`, `enrol.unreachable` (with `reason`), `operation.cancelled`. */
export async function postJoinRequest<Asked extends z.ZodType, Answer extends z.ZodType>(
  { url, proxy }: FacadeTarget,
  route: Route<Asked, Answer>,
  request: z.output<Asked>,
  signal: AbortSignal,
  { attemptMsMax, answerBytesMax }: Bounds,
): Promise<z.output<Answer>> {
  const timeout = AbortSignal.timeout(attemptMsMax)
  try {
    const sent = JSON.stringify(z.encode(route.request, request))
    const address = new URL(route.path, url)
    const response = await send(address, route.method, sent, proxy, AbortSignal.any([signal, timeout]))
    const status = response.statusCode ?? 0
    const bytes = await readUpTo(response, answerBytesMax)
    checkLimit('the answer to the request to join', bytes.length, answerBytesMax, 'bytes')
    const body: unknown = tryOrUndefined(() => JSON.parse(bytes.toString()))
    const answer = status >= 200 && status < 300 ? route.answer.safeParse(body) : undefined
    if (answer?.success === true) return answer.data
    const later = parseRetryAfterDetails(response, new SystemClock().wall())
    throw (
      refusalOf(body, later) ??
      unreachable(url, `another program than populi answered (HTTP status ${status})`, later)
    )
  } catch (cause) {
    if (cause instanceof CodedError && cause.code !== 'net.proxy_failed') throw cause
    if (signal.aborted) throw new CodedError('operation.cancelled', { what: 'joining' }, { cause })
    if (timeout.aborted && !(cause instanceof CodedError))
      throw unreachable(url, `no answer within ${attemptMsMax / 1000} s`)
    throw certificateError(url, cause) ?? unreachable(url, causeOf(cause))
  }
}

async function send(
  url: URL,
  method: string,
  body: string,
  proxy: ProxyRoute,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const isSecure = url.protocol === 'https:'
  const [host, port] = [hostOf(url), Number(url.port || (isSecure ? 443 : 80))]
  const socket = proxy === undefined ? undefined : await connectThroughProxy(proxy, { host, port }, signal)
  const secured = (plain: Socket): Socket =>
    process
      .getBuiltinModule('node:tls')
      .connect({ socket: plain, host, ...(!isIP(host) && { servername: host }) })
  const http = isSecure ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
  const call = http.request(url, {
    method,
    signal,
    headers: { 'content-type': 'application/json', connection: 'close' },
    ...(socket && { createConnection: () => (isSecure ? secured(socket) : socket) }),
  })
  // The empty listener prevents an unhandled `error` event after the response has begun. The response stream reports such errors itself.
  call.on('error', () => undefined).end(body)
  const [response] = await once(call, 'response')
  return response
}

function refusalOf(body: unknown, details: ErrorDetails): CodedError | undefined {
  const parsed = errorBodySchema.safeParse(body)
  if (!parsed.success) return undefined
  const { code, message, hint } = parsed.data.error
  const shape = { code: printable(code), message: printable(message), hint: printable(hint) }
  return CodedError.fromShape(shape, details)
}

/** Removes control characters, so that the text of an error cannot move the cursor of the terminal. */
function printable(text: string): string {
  return text.replace(/\p{C}+/gu, ' ').slice(0, 300)
}

function unreachable(url: string, reason: string, details: ErrorDetails = {}): CodedError {
  return new CodedError('enrol.unreachable', { ...details, reason: `${url}: ${reason}`, urls: url })
}

const TRUST_IT =
  'copy that certificate, or that of its issuer, to this machine, and repeat the command with NODE_EXTRA_CA_CERTS=FILE in front'
const CERTIFICATE_FAULTS: readonly (readonly [code: RegExp, reason: string, advice: string])[] = [
  [/SELF_SIGNED/, 'it is self-signed, or its issuer is', TRUST_IT],
  [/^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/, 'its issuer is unknown', TRUST_IT],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)/,
    'it is not valid today',
    'check the clock of this machine, or renew the certificate',
  ],
  [
    /^ERR_TLS_CERT_ALTNAME/,
    'it is made for another name',
    'put that name into `facade.announceUrls` there, restart that node, and make a new invite',
  ],
]

function certificateError(url: string, cause: unknown): CodedError | undefined {
  const [, reason, advice] = CERTIFICATE_FAULTS.find(([code]) => code.test(causeOf(cause))) ?? []
  return reason && advice ? new CodedError('enrol.certificate', { url, reason, advice }) : undefined
}

const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'no program listens at the address',
  ENETUNREACH: 'this machine has no route to the address',
  EHOSTUNREACH: 'this machine has no route to the address',
  ENOTFOUND: 'no machine has this name',
}

/** Describes a connection failure, in plain words if the error code is a known one. */
function causeOf(cause: unknown): string {
  if (cause instanceof CodedError) return cause.message
  if (!(cause instanceof Error && 'code' in cause)) return 'the connection failed'
  const code = String(cause.code)
  return WORDS[code] ?? code
}
