import { z } from 'zod'
import { type Clock, isErrorWithCode, LIMITS, type Logger } from '../base/index.ts'
import { type EnrolAnswer, type EnrolRequest, ROUTES } from '../contract/index.ts'
import type { Endpoint } from './endpoint.ts'
import { buildJoinErrorReply, buildRateLimitedReply, readJoinRequestBody } from './joining-route.ts'
import { withHandlerTimeout } from './legacy-endpoint.ts'
import { RateLimit } from './rate-limit.ts'
import { jsonReply } from './reply.ts'
import { FailedAuthLimiter } from './wrong-proof-limit.ts'

/**
 * Decides whether a machine may join the mesh. The HTTP server only forwards the request to this handler.
 *
 * @throws CodedError `enrol.*`, `authority.*`
 */
export type EnrolHandler = (request: EnrolRequest, remoteAddress: string) => Promise<EnrolAnswer>

const route = ROUTES.enrol

/** Builds the enrolment route, which rate-limits both requests and wrong secrets. Errors are sent as an `ErrorBody`; `enrol` logs its own refusals. */
export function createEnrolEndpoint(parts: {
  readonly enrol: EnrolHandler
  readonly clock: Clock
  readonly logger: Logger
}): Endpoint {
  const { enrol, clock, logger } = parts
  const wrongProofs = new FailedAuthLimiter(clock)
  const burst = LIMITS.enrolPerMinuteMax
  const attempts = new RateLimit(clock, { perSecond: burst / 60, burst }, LIMITS.enrolAddressesMax)
  return {
    method: route.method,
    path: route.path,
    open: true,
    failure: (thrown) => buildJoinErrorReply(thrown, logger),
    answer: async (call) => {
      const { client, remoteAddress } = call
      const waitSeconds = attempts.take(client)
      if (waitSeconds > 0) return buildRateLimitedReply(waitSeconds)
      const body = await readJoinRequestBody(call, route, 'enrolment request')
      const { inviteId, peerId } = body
      if (wrongProofs.exceeded(inviteId, client)) {
        logger.warn(
          { inviteId, peerId, remoteAddress },
          'a request to join was refused, because there were too many attempts with a wrong secret',
        )
        return buildRateLimitedReply(LIMITS.enrolWrongProofWindowMs / 1000)
      }
      try {
        return jsonReply(z.encode(route.answer, await withHandlerTimeout(enrol(body, remoteAddress))))
      } catch (cause) {
        if (isErrorWithCode(cause, 'enrol.wrong_proof')) wrongProofs.track(inviteId, client)
        throw cause
      }
    },
  }
}
