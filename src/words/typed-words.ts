import {
  buildCpaceInputs,
  buildCpaceMessage,
  computeConfirmationTag,
  deriveInviteSealKey,
} from './confirmation.ts'
import { computeCpaceShare, deriveCpaceKey } from './cpace.ts'
import type { JoinWords } from './word-text.ts'

/** The joining machine's side of the three-word key exchange. It proves that it knows the words before the inviting machine does. */
export class WordExchangeInitiator {
  readonly session: Uint8Array
  readonly share: Uint8Array
  readonly #scalar: Uint8Array

  /** @param session 16 random bytes. @param scalar 32 secret random bytes. */
  constructor(words: JoinWords, { session, scalar }: { session: Uint8Array; scalar: Uint8Array }) {
    this.session = session
    this.share = computeCpaceShare(buildCpaceInputs(words, session), scalar)
    this.#scalar = scalar
  }

  /** Computes this side's proof and the key that decrypts the invite. @param answer the responder's public share. @throws CodedError `wire.malformed` */
  confirm(answer: Uint8Array): { readonly proof: Uint8Array; readonly sealKey: Uint8Array } {
    const first = buildCpaceMessage(this.share)
    const key = deriveCpaceKey(
      this.session,
      { own: this.#scalar, other: answer },
      { first, second: buildCpaceMessage(answer) },
    )
    return {
      proof: computeConfirmationTag(this.session, key, first),
      sealKey: deriveInviteSealKey(this.session, key),
    }
  }
}
