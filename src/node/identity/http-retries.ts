/**
 * Repeats HTTP requests that a server could not answer yet (status 429 or 503). The pause is the one that the server
 * asked for in `Retry-After` (RFC 9110 §10.2.3). Without one, it doubles from try to try.
 */
import { randomBytes } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { backoffMs, CodedError, type ErrorDetails, LIMITS, Random } from '../../base/index.ts'
import { type Scheduler, SystemScheduler } from '../transport/ports.ts'

/** Each delay gets up to 25 % of jitter, so that clients that were refused together do not retry together. */
const JITTER_PART = 1 / 4

export interface BackOffOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  /** Called once, before the first retry delay, with the server's error. */
  readonly onWait?: ((reason: CodedError) => void) | undefined
}

export const createSystemBackOff = (onWait?: BackOffOptions['onWait']): BackOffOptions => ({
  scheduler: new SystemScheduler(),
  random: new Random(randomBytes(4).readUInt32LE()),
  onWait,
})

/** Returns error details with `retryAfterMs` for a 429 or 503 response, and no details for any other. */
export function parseRetryAfterDetails(
  { statusCode, headers }: Pick<IncomingMessage, 'statusCode' | 'headers'>,
  nowUnixMs: number,
): ErrorDetails {
  if (statusCode !== 429 && statusCode !== 503) return {}
  const text = headers['retry-after'] ?? ''
  const askedMs = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - nowUnixMs
  return { retryAfterMs: Number.isNaN(askedMs) ? 0 : Math.max(0, askedMs) }
}

/** The delay that the server asked for, 0 if it named none, or `undefined` if the error is not retryable. */
export function retryAfterOf(thrown: unknown): number | undefined {
  const asked = thrown instanceof CodedError ? thrown.details['retryAfterMs'] : undefined
  return typeof asked === 'number' ? asked : undefined
}

/** @throws the error from `attempt`, if it is not retryable or the total wait would exceed `LIMITS.httpWaitMsMax`. */
export async function withBackOff<Result>(
  attempt: () => Promise<Result>,
  { scheduler, random, onWait }: BackOffOptions,
  signal: AbortSignal | undefined,
): Promise<Result> {
  let waitedMs = 0
  for (let failures = 1; ; failures++) {
    try {
      return await attempt()
    } catch (thrown) {
      const askedMs = retryAfterOf(thrown)
      if (askedMs === undefined || signal?.aborted === true) throw thrown
      const doubledMs = backoffMs(failures, LIMITS.httpPauseMsMin, LIMITS.httpPauseMsMax)
      const pauseMs = (askedMs || doubledMs) * (1 + random.float() * JITTER_PART)
      if (waitedMs + pauseMs > LIMITS.httpWaitMsMax) throw thrown
      if (waitedMs === 0) onWait?.(thrown as CodedError)
      waitedMs += pauseMs
      await pause(pauseMs, scheduler, signal)
    }
  }
}

/** Ends early when `signal` is aborted. */
function pause(ms: number, scheduler: Scheduler, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = scheduler.after(ms, end)
    signal?.addEventListener('abort', end)
  })
}
