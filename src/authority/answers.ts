import { z } from 'zod'
import {
  bytesSchema,
  CodedError,
  decode,
  type ErrorCode,
  type ErrorDetails,
  encode,
  isErrorCode,
  type UnixMs,
} from '../base/index.ts'
import { unixMs } from './fields.ts'

/** The state machine's answer to one command. It is remembered, so that a retry gets the same answer. */
export const authorityAnswerSchema = z.discriminatedUnion('ok', [
  z.object({
    ok: z.literal(true),
    /** The lease id for a grant, the session id for `session.open`, or the result of a legacy client's command; otherwise 0. */
    id: z.number().int().nonnegative(),
    /** The TTL of the granted or renewed lease. The holder must compute its deadlines from this value, not from the TTL it requested. */
    ttlMs: z.number().int().positive().optional(),
    /** The encoded roster entry of an enrolment, or the expiry time of a legacy client's lease or message claim. */
    data: bytesSchema.optional(),
  }),
  z.object({
    ok: z.literal(false),
    code: z.string(),
    details: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])),
  }),
])
export type AuthorityAnswer = z.output<typeof authorityAnswerSchema>

export const acceptedAnswer = (
  id = 0,
  more: { readonly ttlMs?: number; readonly data?: Uint8Array } = {},
): AuthorityAnswer => ({
  ok: true,
  id,
  ...more,
})

/** Builds the success answer to a legacy client's lease request or message claim, including the expiry time. */
export const acceptedAnswerWithExpiry = (id: number, untilUnixMs: UnixMs): AuthorityAnswer =>
  acceptedAnswer(id, { data: encode(untilUnixMs) })

/** @throws CodedError `wire.malformed` when the answer contains no time. */
export const decodeAnswerExpiry = ({ data }: Extract<AuthorityAnswer, { ok: true }>): UnixMs =>
  decode(unixMs, data ?? new Uint8Array(), 'time in an answer')

export const refusedAnswer = (code: ErrorCode, details: ErrorDetails = {}): AuthorityAnswer => ({
  ok: false,
  code,
  details: { ...details },
})

/** Returns a successful answer unchanged. @throws CodedError if the answer is a refusal. */
export function unwrapAnswer(value: AuthorityAnswer): Extract<AuthorityAnswer, { ok: true }> {
  if (value.ok) return value
  if (isErrorCode(value.code)) throw new CodedError(value.code, value.details)
  throw new CodedError('peer.failed', { code: value.code, reason: 'the lease authority refused the request' })
}
