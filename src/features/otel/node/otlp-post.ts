/** Makes one request of OTLP/HTTP (https://opentelemetry.io/docs/specs/otlp/#otlphttp), and classifies the response. */

import type { IncomingMessage } from 'node:http'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { LIMITS } from '../../../base/index.ts'
import { readUpTo, requestExternalUrl } from '../../../node/index.ts'

export interface OtlpEndpoint {
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
  readonly timeoutMs: number
  readonly isCompressed: boolean
  /** The CA certificate, client certificate and client key, as PEM text. */
  readonly tls: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>
}

/** The outcome of an export: accepted, rejected, or to be retried. `why` never quotes the response, which might echo a secret header. */
export type OtlpPostResult =
  | { readonly type: 'taken'; readonly rejected: number }
  | { readonly type: 'refused'; readonly why: string }
  | { readonly type: 'later'; readonly why: string; readonly afterMs: number }

/** The standard allows a retry after these statuses only. */
const RETRYABLE: ReadonlySet<number> = new Set([429, 502, 503, 504])

/** Never rejects. Redirects are not followed, so the headers reach no other host. */
export async function postOtlpRequest(
  to: OtlpEndpoint,
  json: string,
  stop: AbortSignal,
): Promise<OtlpPostResult> {
  const late = AbortSignal.timeout(Math.ceil(to.timeoutMs))
  try {
    const answer = await send(to, json, AbortSignal.any([stop, late]))
    const text = String(await readUpTo(answer, LIMITS.otlpAnswerCharsMax))
    const { statusCode = 0, headers } = answer
    if (statusCode >= 200 && statusCode < 300)
      return { type: 'taken', rejected: Number(/"rejected\w+"\s*:\s*"?(\d+)/.exec(text)?.[1] ?? 0) }
    const why = `it answered with status ${statusCode}`
    if (!RETRYABLE.has(statusCode)) return { type: 'refused', why }
    return { type: 'later', why, afterMs: 1000 * (Number(headers['retry-after']) || 0) }
  } catch (cause) {
    const why = late.aborted || stop.aborted ? 'it did not answer in time' : problemOf(cause)
    return { type: 'later', why, afterMs: 0 }
  }
}

async function send(to: OtlpEndpoint, json: string, signal: AbortSignal): Promise<IncomingMessage> {
  const { url, isCompressed, tls } = to
  const body = isCompressed ? await promisify(gzip)(json) : Buffer.from(json)
  const headers = {
    ...to.headers,
    'content-type': 'application/json',
    'content-length': body.length,
    ...(isCompressed && { 'content-encoding': 'gzip' }),
  }
  return new Promise((resolve, reject) => {
    requestExternalUrl(url, { method: 'POST', headers, signal, ...tls }, resolve)
      .on('error', reject)
      .end(body)
  })
}

function problemOf(cause: unknown): string {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : 'an unknown error'
  if (code === 'ECONNREFUSED') return 'nothing listens there'
  if (code.startsWith('HPE_')) return 'it does not speak HTTP/1.1, so this may be its port for gRPC'
  return `the connection failed with ${code}`
}
