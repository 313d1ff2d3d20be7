/** Derives two values from the CPace shared key: the new machine's proof that it knows the words, and the key that encrypts its invite. */
import { hkdf } from '@noble/hashes/hkdf.js'
import { hmac } from '@noble/hashes/hmac.js'
import { sha512 } from '@noble/hashes/sha2.js'
import { type CpaceInputs, type CpaceMessage, concatByteArrays, concatLengthPrefixed, utf8 } from './cpace.ts'
import type { JoinWords } from './word-text.ts'

const PURPOSE = utf8('populi-mesh/words/v1')
const NOTHING = new Uint8Array()
const KEY_BYTES = 32

export const buildCpaceInputs = (words: JoinWords, session: Uint8Array): CpaceInputs => ({
  password: words,
  channel: PURPOSE,
  session,
})

export const buildCpaceMessage = (share: Uint8Array): CpaceMessage => ({ share, data: NOTHING })

/** The initiator's confirmation tag, as recommended in section "Key confirmation" of the CPace draft. */
export function computeConfirmationTag(
  session: Uint8Array,
  key: Uint8Array,
  first: CpaceMessage,
): Uint8Array {
  const macKey = sha512(concatByteArrays(utf8('CPaceMac'), session, key))
  return hmac(sha512, macKey, concatLengthPrefixed(first.share, first.data))
}

/** Derives a 32-byte key that encrypts a single message from the responder. */
export const deriveInviteSealKey = (session: Uint8Array, key: Uint8Array): Uint8Array =>
  hkdf(sha512, key, session, PURPOSE, KEY_BYTES)
