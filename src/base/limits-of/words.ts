import { KiB } from '../units.ts'

/** The part of the limits about the three words with which a machine joins. */
export const WORDS_LIMITS = {
  /** Three words are valid for 15 minutes: enough to walk to the other machine. After that, or when their invite has been used, `populi invite` shows new ones. */
  wordsValidMs: 15 * 60_000,
  /** Failed attempts to join with three words. After them the words are invalid, so an attacker on the network has this many guesses at 1 in 8.6 billion. */
  wordsGuessesMax: 5,
  /** How often `populi invite` replaces words that are void because of wrong guesses. After that, only the long invite works. */
  wordsReplacedMax: 3,
  /** Requests per minute and address that concern three words. A machine that joins sends two. Above the limit, they are refused with `enrol.rate_limited`. */
  wordsRequestsPerMinuteMax: 30,
  /** One request of the three-word exchange, normally under 300 bytes. A request above the limit is refused with `limit.exceeded`. */
  wordsRequestBytesMax: KiB,
  /** The invite that a machine receives for three words. An invite with eight URLs of maximum length has 2400 characters. */
  wordsInviteBytesMax: 8 * KiB,
  /** How long a new machine searches its networks for the one that shows the words. Machines answer within milliseconds. After it, the person is asked for an address. */
  wordsSearchMsMax: 3000,
  /** Machines on the network with which a new machine tries its words. Each of them can test one guess. Further ones are ignored. */
  wordsAnswersMax: 5,
  /** Time for one machine to answer a request about the words. It only has to compute. */
  wordsAttemptMsMax: 5000,
} as const
