/**
 * The HTTP calls of the new machine. The server is not trusted until its answer was checked: redirects are not followed, the size of the answer is
 * limited, and its texts are cleaned before a terminal shows them.
 */

import { z } from 'zod'
import { CodedError, type ErrorDetails, LIMITS, SystemClock } from '../../base/index.ts'
import { type EnrolAnswer, type EnrolRequest, errorBodySchema, ROUTES } from '../../contract/index.ts'
import { readUpTo } from '../transport/bytes.ts'
import { laterDetails } from './back-off.ts'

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

/** @throws as `postToMesh` */
export const postEnrolRequest = (
  url: string,
  request: EnrolRequest,
  signal: AbortSignal,
): Promise<EnrolAnswer> => postToMesh(url, ROUTES.enrol, request, signal, ENROL_BOUNDS)

/** @throws CodedError the server's refusal, `enrol.unreachable` (with `reason`), `operation.cancelled`. */
export async function postToMesh<Asked extends z.ZodType, Answer extends z.ZodType>(
  url: string,
  route: Route<Asked, Answer>,
  request: z.output<Asked>,
  signal: AbortSignal,
  { attemptMsMax, answerBytesMax }: Bounds,
): Promise<z.output<Answer>> {
  const timeout = AbortSignal.timeout(attemptMsMax)
  try {
    const response = await fetch(new URL(route.path, url), {
      method: route.method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(z.encode(route.request, request)),
      redirect: 'manual',
      signal: AbortSignal.any([signal, timeout]),
    })
    const bytes = await readUpTo(response.body ?? [], answerBytesMax)
    const sizes = { got: `${bytes.length} bytes`, max: `${answerBytesMax} bytes` }
    if (bytes.length > answerBytesMax)
      throw new CodedError('limit.exceeded', { what: 'the answer to the request to join', ...sizes })
    const body = parseJson(bytes.toString())
    const answer = response.ok ? route.answer.safeParse(body) : undefined
    if (answer?.success === true) return answer.data
    const later = laterDetails(response, new SystemClock().wall())
    throw (
      refusalOf(body, later) ??
      unreachable(url, `another program than populi answered (HTTP status ${response.status})`, later)
    )
  } catch (cause) {
    if (cause instanceof CodedError) throw cause
    if (signal.aborted) throw new CodedError('operation.cancelled', { what: 'joining' }, { cause })
    if (timeout.aborted) throw unreachable(url, `no answer within ${attemptMsMax / 1000} s`)
    throw unreachable(url, causeOf(cause))
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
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

const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'no program listens at the address',
  ENETUNREACH: 'this machine has no route to the address',
  EHOSTUNREACH: 'this machine has no route to the address',
  ENOTFOUND: 'no machine has this name',
}

/** The reason why there is no answer, in words if possible: `fetch` hides the system's error code in the cause. */
function causeOf(thrown: unknown): string {
  const cause = thrown instanceof Error ? thrown.cause : undefined
  if (!(cause instanceof Error && 'code' in cause)) return 'the connection failed'
  const code = String(cause.code)
  return WORDS[code] ?? code
}
