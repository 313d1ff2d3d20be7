/** The HTTP messages that exchange three words for an invite. Not part of the legacy interface. The `words` module computes the shares and the proof. */
import { z } from 'zod'
import { LIMITS } from '../base/index.ts'
import { base64urlBytesSchema } from './bytes-text.ts'

const version = z.literal(1)

export const wordsExchangeStartSchema = z.object({
  version,
  /** A random id for this key exchange. */
  session: base64urlBytesSchema(16),
  /** The joining machine's public key share. */
  share: base64urlBytesSchema(32),
})
export type WordsExchangeStart = z.output<typeof wordsExchangeStartSchema>

export const wordsExchangeReplySchema = z.object({ version, share: base64urlBytesSchema(32) })
export type WordsExchangeReply = z.output<typeof wordsExchangeReplySchema>

export const wordsExchangeProofSchema = wordsExchangeStartSchema.extend({
  /** Proves knowledge of the three words: an HMAC-SHA512 with the shared key, which cannot be derived without them. */
  proof: base64urlBytesSchema(64),
})
export type WordsExchangeProof = z.output<typeof wordsExchangeProofSchema>

export const wordsInviteSchema = z.object({
  version,
  /** The invite, encrypted with the common key (AES-256-GCM). */
  sealed: base64urlBytesSchema(16, LIMITS.wordsInviteBytesMax),
})
export type WordsInvite = z.output<typeof wordsInviteSchema>
