import { type Clock, LIMITS } from '../base/index.ts'

interface Count {
  wrong: number
  readonly sinceMs: number
}

/**
 * Counts wrong proofs separately from requests, with a stricter limit. A secret of 256 bits cannot be guessed at any
 * rate, so this only bounds the load and the log. Proofs are counted per invite *and* address: the id of an invite
 * travels in clear, so with a count per invite alone, an eavesdropper could lock the owner's new machine out.
 *
 * At `LIMITS.enrolWrongProofKeysMax` the oldest count is dropped. The rate limit per address still applies then.
 */
export class FailedAuthLimiter {
  private readonly clock: Clock
  private readonly counts = new Map<string, Count>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Whether `address` has reached the limit of attempts with a wrong secret for this invite. */
  exceeded(inviteId: string, address: string): boolean {
    const count = this.current(`${inviteId} ${address}`)
    return count !== undefined && count.wrong >= LIMITS.enrolWrongProofsMax
  }

  track(inviteId: string, address: string): void {
    const key = `${inviteId} ${address}`
    const count = this.current(key)
    if (count !== undefined) {
      count.wrong += 1
      return
    }
    const oldest = this.counts.keys().next()
    if (this.counts.size >= LIMITS.enrolWrongProofKeysMax && !oldest.done) this.counts.delete(oldest.value)
    this.counts.set(key, { wrong: 1, sinceMs: this.clock.now() })
  }

  private current(key: string): Count | undefined {
    const count = this.counts.get(key)
    if (count === undefined) return undefined
    if (this.clock.now() - count.sinceMs < LIMITS.enrolWrongProofWindowMs) return count
    this.counts.delete(key)
    return undefined
  }
}
