import { z } from 'zod'
import { type Clock, LIMITS, type Logger } from '../base/index.ts'
import {
  ROUTES,
  type WordsExchangeProof,
  type WordsExchangeReply,
  type WordsExchangeStart,
  type WordsInvite,
} from '../contract/index.ts'
import type { Endpoint, EndpointRequest } from './endpoint.ts'
import { buildJoinErrorReply, buildRateLimitedReply, readJoinRequestBody } from './joining-route.ts'
import { RateLimit } from './rate-limit.ts'
import { jsonReply } from './reply.ts'

/** Handles the exchange for joining with a three-word code. @throws CodedError `enrol.words_void`, `enrol.words_wrong`, `wire.malformed` */
export interface JoinCodeHandler {
  begin(opening: WordsExchangeStart, remoteAddress: string): WordsExchangeReply
  confirm(confirmation: WordsExchangeProof, remoteAddress: string): WordsInvite
}

/** The two routes of the exchange, which share one rate limit per address. */
export function createJoinCodeEndpoints(parts: {
  readonly words: JoinCodeHandler
  readonly clock: Clock
  readonly logger: Logger
}): readonly Endpoint[] {
  const { words, clock, logger } = parts
  const burst = LIMITS.wordsRequestsPerMinuteMax
  const requests = new RateLimit(clock, { perSecond: burst / 60, burst }, LIMITS.enrolAddressesMax)
  const endpoint = (
    { method, path }: Pick<Endpoint, 'method' | 'path'>,
    answer: (call: EndpointRequest) => Promise<unknown>,
  ): Endpoint => ({
    method,
    path,
    open: true,
    failure: (thrown) => buildJoinErrorReply(thrown, logger),
    answer: async (call) => {
      const waitSeconds = requests.take(call.client)
      return waitSeconds > 0 ? buildRateLimitedReply(waitSeconds) : jsonReply(await answer(call))
    },
  })
  const { words: opening, wordsProof: proof } = ROUTES
  return [
    endpoint(opening, async (call) => {
      const body = await readJoinRequestBody(call, opening, 'request about three words')
      return z.encode(opening.answer, words.begin(body, call.remoteAddress))
    }),
    endpoint(proof, async (call) => {
      const body = await readJoinRequestBody(call, proof, 'proof about three words')
      return z.encode(proof.answer, words.confirm(body, call.remoteAddress))
    }),
  ]
}
