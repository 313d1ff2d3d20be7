import type { LegacyErrorResponse } from '../contract/index.ts'

/** An HTTP response. The request id and feature headers are added when it is sent. */
export interface Reply {
  readonly status: number
  readonly type?:
    | 'application/json'
    | 'text/plain; charset=utf-8'
    | 'text/plain; version=0.0.4; charset=utf-8'
  /** When absent, the body is empty. */
  readonly body?: string
  /** Extra headers as a flat list: name, value, name, value. */
  readonly headers?: readonly string[]
}

export const NO_CONTENT: Reply = { status: 204 }

/** Builds a JSON response. The content type has no charset, to match the legacy server. */
export const jsonReply = (value: unknown, status = 200): Reply => ({
  status,
  type: 'application/json',
  body: JSON.stringify(value),
})

export function refusalReply(refusal: LegacyErrorResponse, detail = '', retryAfterSeconds = 1): Reply {
  const { status, sentence, comeBack } = refusal
  const headers = [
    ...(comeBack ? ['retry-after', String(retryAfterSeconds)] : []),
    // RFC 9110, section 15.5.2: a 401 has to name the scheme that the server accepts.
    ...(status === 401 ? ['www-authenticate', 'Bearer'] : []),
  ]
  return {
    status,
    ...(sentence !== '' && { type: 'text/plain; charset=utf-8', body: sentence + detail }),
    ...(headers.length > 0 && { headers }),
  }
}

/** Thrown to end a request with a legacy error response, which has a status and a message but no error code. */
export class Refused extends Error {
  override readonly name = 'Refused'
  readonly reply: Reply

  constructor(refusal: LegacyErrorResponse, detail?: string) {
    super(refusal.sentence)
    this.reply = refusalReply(refusal, detail)
  }
}
