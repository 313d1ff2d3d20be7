/** The fields that commands and stored rows share. Each has one limit, which is checked whenever bytes come in. */
import { z } from 'zod'
import {
  bytesSchema,
  type LeaseId,
  LIMITS,
  type PeerId,
  ROLES,
  type ScopeKey,
  type UnixMs,
} from '../base/index.ts'

/** Whether `value` has at most `bytesMax` bytes in UTF-8. */
function fitsUtf8(value: string, bytesMax: number): boolean {
  if (value.length * 3 <= bytesMax) return true
  let bytesTotal = 0
  for (let at = 0; at < value.length && bytesTotal <= bytesMax; at++) {
    const unit = value.charCodeAt(at)
    const isSurrogate = unit >= 0xd800 && unit < 0xe000 // two of them are four bytes
    bytesTotal += unit < 0x80 ? 1 : unit < 0x800 || isSurrogate ? 2 : 3
  }
  return bytesTotal <= bytesMax
}

/** Whether `value` is a non-empty string of at most `bytesMax` UTF-8 bytes. */
export const isBoundedText = (value: unknown, bytesMax: number): value is string =>
  typeof value === 'string' && value.length > 0 && fitsUtf8(value, bytesMax)

/** Text of 1 to `bytesMax` bytes of UTF-8. */
export const boundedTextSchema = (bytesMax: number) =>
  z
    .string()
    .min(1)
    .refine((value) => fitsUtf8(value, bytesMax), { error: `longer than ${bytesMax} bytes` })

/** A string of at most `bytesMax` UTF-8 bytes, which may be empty. */
export const textOrEmptySchema = (bytesMax: number) =>
  z.string().refine((value) => fitsUtf8(value, bytesMax), { error: `longer than ${bytesMax} bytes` })

export const boundedBytesSchema = (bytesMax: number) =>
  bytesSchema.refine((value) => value.length <= bytesMax, { error: `longer than ${bytesMax} bytes` })

export const peer = boundedTextSchema(LIMITS.idBytesMax).transform((value) => value as PeerId)
export const scopeKey = boundedTextSchema(LIMITS.scopeKeyBytesMax).transform((value) => value as ScopeKey)
export const ttlMs = z.number().int().min(LIMITS.leaseTtlMsMin).max(LIMITS.leaseTtlMsMax)
export const revokeReasonSchema = boundedTextSchema(LIMITS.revokeReasonBytesMax)

/** Counters: renewals, sequences, log indexes. */
export const count = z.number().int().nonnegative()
export const positiveIntSchema = z.number().int().positive()
export const leaseId = positiveIntSchema.transform((value) => value as LeaseId)
export const unixMs = count.transform((value) => value as UnixMs)

/** The role that an invite grants, and for how long. Without `forMs`, the machine stays until it leaves or is expelled. */
export const admissionTermsSchema = z.object({
  role: z.enum(ROLES),
  forMs: z.number().int().min(1).max(LIMITS.credentialValidityMs).optional(),
})
