/** The HTTP messages that exchange three words for an invite. Not part of the legacy interface. The `words` module computes the shares and the proof. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import { base64urlBytesSchema } from './bytes-text.ts'

const version = z.literal(1)

export const wordsOpeningSchema = z.object({
  version,
  /** Random, and different for each exchange. */
  session: base64urlBytesSchema(16),
  /** The public share of the new machine. */
  share: base64urlBytesSchema(32),
})
export type WordsOpening = z.output<typeof wordsOpeningSchema>

export const wordsAnswerSchema = z.object({ version, share: base64urlBytesSchema(32) })
export type WordsAnswer = z.output<typeof wordsAnswerSchema>

export const wordsConfirmationSchema = wordsOpeningSchema.extend({
  /** HMAC-SHA512 with the common key, which only a machine that knows the words can compute. */
  proof: base64urlBytesSchema(64),
})
export type WordsConfirmation = z.output<typeof wordsConfirmationSchema>

export const wordsInviteSchema = z.object({
  version,
  /** The invite, encrypted with the common key (AES-256-GCM). */
  sealed: base64urlBytesSchema(16, LIMITS.wordsInviteBytesMax),
})
export type WordsInvite = z.output<typeof wordsInviteSchema>
