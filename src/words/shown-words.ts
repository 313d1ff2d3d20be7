import { CodedError, LIMITS } from '../base/index.ts'
import {
  buildCpaceInputs,
  buildCpaceMessage,
  computeConfirmationTag,
  deriveInviteSealKey,
} from './confirmation.ts'
import { computeCpaceShare, deriveCpaceKey } from './cpace.ts'
import type { JoinWords } from './word-text.ts'

/** The joining machine's first message: the session id and its public CPace share. */
interface Opening {
  readonly session: Uint8Array
  readonly share: Uint8Array
}

/** The joining machine's second message, which adds its proof that it knows the words. */
interface Confirmation extends Opening {
  readonly proof: Uint8Array
}

interface Exchange {
  readonly answer: Uint8Array
  readonly proof: Uint8Array
  readonly sealKey: Uint8Array
  isConfirmed: boolean
}

/**
 * The responder, which displays the words. Every unconfirmed exchange counts as a guess, even while in progress, to prevent parallel
 * guessing. A duplicate message gets the same answer, so a machine may use several addresses or repeat a lost request.
 */
export class WordExchangeResponder {
  readonly words: JoinWords
  private readonly exchanges = new Map<string, Exchange>()
  private wrongProofs = 0
  private isSpoilt = false

  constructor(words: JoinWords) {
    this.words = words
  }

  /** Whether too many guesses have invalidated the words. Even the correct words are then rejected. */
  get isVoid(): boolean {
    return this.isSpoilt || this.wrongProofs >= LIMITS.wordsGuessesMax
  }

  /** @param scalar 32 secret random bytes. @returns the share of this side. @throws CodedError `enrol.words_void`, `wire.malformed` */
  begin(opening: Opening, scalar: Uint8Array): Uint8Array {
    this.refuseIfVoid()
    const known = this.exchanges.get(nameOf(opening))
    if (known !== undefined) return known.answer
    const { session, share } = opening
    const first = buildCpaceMessage(share)
    const answer = computeCpaceShare(buildCpaceInputs(this.words, session), scalar)
    const key = deriveCpaceKey(
      session,
      { own: scalar, other: share },
      { first, second: buildCpaceMessage(answer) },
    )
    const open = [...this.exchanges.values()].filter(({ isConfirmed }) => !isConfirmed).length
    this.isSpoilt = open + this.wrongProofs >= LIMITS.wordsGuessesMax
    this.refuseIfVoid()
    const [proof, sealKey] = [computeConfirmationTag(session, key, first), deriveInviteSealKey(session, key)]
    this.exchanges.set(nameOf(opening), { answer, proof, sealKey, isConfirmed: false })
    return answer
  }

  /**
   * @returns the key that encrypts the invite for the other side, which knows the words.
   * @throws CodedError `enrol.words_void`, `enrol.words_wrong`
   */
  confirm(confirmation: Confirmation): Uint8Array {
    this.refuseIfVoid()
    const name = nameOf(confirmation)
    const exchange = this.exchanges.get(name)
    if (exchange === undefined) throw new CodedError('enrol.words_wrong')
    if (isSame(exchange.proof, confirmation.proof)) {
      // Only the last confirmed exchange is kept, so that `exchanges` cannot grow without limit.
      for (const [other, { isConfirmed }] of this.exchanges)
        if (isConfirmed && other !== name) this.exchanges.delete(other)
      exchange.isConfirmed = true
      return exchange.sealKey
    }
    if (!exchange.isConfirmed) {
      this.exchanges.delete(name)
      this.wrongProofs += 1
    }
    throw new CodedError('enrol.words_wrong')
  }

  private refuseIfVoid(): void {
    if (this.isVoid) throw new CodedError('enrol.words_void')
  }
}

const nameOf = ({ session, share }: Opening): string => `${session.join()} ${share.join()}`

/** Constant-time comparison. */
function isSame(one: Uint8Array, other: Uint8Array): boolean {
  let difference = one.length ^ other.length
  for (const [index, byte] of one.entries()) difference |= byte ^ (other[index] ?? 0)
  return difference === 0
}
