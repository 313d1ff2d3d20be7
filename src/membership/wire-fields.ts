/** Fields and checks that several messages share. An invalid peer id is reported as a malformed message, not as invalid user input. */

import { z } from 'zod'
import {
  asIncarnation,
  bytesSchema,
  CodedError,
  decode,
  LIMITS,
  limitExceeded,
  parsePeerId,
} from '../base/index.ts'

export const peerSchema = z
  .string()
  .max(LIMITS.idBytesMax)
  .transform((text, context) => {
    try {
      return parsePeerId(text)
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      context.addIssue({ code: 'custom', message: 'no peer id' })
      return z.NEVER
    }
  })

export const incarnationSchema = z
  .number()
  .int()
  .min(1)
  .transform((value) => asIncarnation(value))

const SIGNATURE_BYTES = 64
export const signatureSchema = bytesSchema.refine((bytes) => bytes.length === SIGNATURE_BYTES, '64 bytes')

const envelopeSchema = z.looseObject({ type: z.string().max(64) })

/** Decodes the `type` of a message, which must be a key of `schemas`. @throws CodedError `wire.malformed`, `wire.unknown_type`. */
export function decodeMessageType<Schemas extends object>(
  schemas: Schemas,
  bytes: Uint8Array,
  what: string,
): keyof Schemas {
  const { type } = decode(envelopeSchema, bytes, what)
  if (!Object.hasOwn(schemas, type)) throw new CodedError('wire.unknown_type', { what, got: type })
  return type as keyof Schemas
}

/** @returns `bytes`. @throws CodedError `limit.exceeded` above `bytesMax`. */
export function checkEncodedSize(bytes: Uint8Array, bytesMax: number, what: string): Uint8Array {
  if (bytes.length <= bytesMax) return bytes
  throw limitExceeded(what, `${bytes.length} bytes`, `${bytesMax} bytes`)
}
