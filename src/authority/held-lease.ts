/**
 * The holder's half of the timing argument. The leader's half, and the reason why the two fit, are in
 * `lease-expiry.ts`.
 *
 * `s` is a time of the holder's own clock at which the authority cannot have applied the successful request yet: the
 * time at which the holder *sent* it, or, if another node requested the lease, the time at which the holder told that
 * node its clock (ADR 0017). The holder must be terminated by `s + T·(1−ρ)`. The end of the span is planned backwards, so
 * that the work has time to stop:
 *
 *     s ─── renew at T/3 ─── 2T/3 ─── … ── termAt ── grace ── killAt ── proof ── terminatedBy
 *
 * Every successful renewal moves the whole plan. A refused renewal ends the lease at once, and so does a revocation.
 * The end is final: an answer that arrives later, because the machine was suspended or the network was slow, does not
 * revive a lease whose work is being stopped.
 *
 * The boot clock also counts the time during which the machine was suspended; the work was suspended with it and
 * executed nothing. Between waking up and the first reading of the clock, the work may continue for a moment. Anything
 * that it writes elsewhere in this moment is fenced by its token, which is older than that of the next holder.
 */
import { type BootMs, bootMs, type LeaseId } from '../base/index.ts'

export interface StopBudget {
  /** The time between TERM and KILL, in which a process can end by itself. */
  readonly graceMs: number
  /** The time allowed after KILL for confirming that all of the task's processes have exited. */
  readonly proofMs: number
}

interface LeasePlan {
  /** Send a renewal at or after this time. */
  readonly renewAt: BootMs
  readonly termAt: BootMs
  readonly killAt: BootMs
  readonly terminatedBy: BootMs
}

/** The fraction of the TTL after which the holder renews. It leaves time for retries before the lease expires. */
const RENEW_PART = 1 / 3
/** The fraction of the TTL after which an unanswered renewal is retried. */
export const RETRY_TTL_FRACTION = 1 / 12
/** If renewals go unanswered, TERM waits for at least this fraction of the TTL, so that a long grace period leaves time to renew. */
const TERM_PART_MIN = 1 / 2

/**
 * The plan for a lease that counts from `from`, a time before its last successful request was applied.
 *
 * The holder chooses the grace and the grantor the TTL, so the grace may be longer than the TTL. In this case the grace
 * is shortened: TERM comes no earlier than half of the TTL, and KILL never later than `terminatedBy − proofMs`.
 */
export function planLeaseDeadlines(
  from: BootMs,
  ttlMs: number,
  driftRatio: number,
  budget: StopBudget,
): LeasePlan {
  const terminatedBy = from + ttlMs * (1 - driftRatio)
  const killAt = terminatedBy - budget.proofMs
  const renewAt = from + ttlMs * RENEW_PART
  const termAt = Math.min(Math.max(killAt - budget.graceMs, from + ttlMs * TERM_PART_MIN), killAt)
  return {
    renewAt: bootMs(renewAt),
    termAt: bootMs(termAt),
    killAt: bootMs(killAt),
    terminatedBy: bootMs(terminatedBy),
  }
}

type HeldLeaseAction = 'none' | 'renew' | 'lost' | 'revoked'

/** The holder's state for one lease. */
export class HeldLease {
  readonly leaseId: LeaseId
  private currentTtlMs: number
  private readonly driftRatio: number
  private readonly budget: StopBudget
  private current: LeasePlan
  private nextAttemptAt: BootMs
  private end: 'lost' | 'revoked' | undefined

  constructor(init: {
    leaseId: LeaseId
    ttlMs: number
    /** The time from which the TTL counts, on the holder's clock (`s` in the comment at the top of this file). */
    from: BootMs
    driftRatio: number
    budget: StopBudget
    /** Brings the first renewal forward to this time. Ignored if it is later than the regular renewal time. */
    renewAt?: BootMs
  }) {
    this.leaseId = init.leaseId
    this.currentTtlMs = init.ttlMs
    this.driftRatio = init.driftRatio
    this.budget = init.budget
    this.current = planLeaseDeadlines(init.from, init.ttlMs, init.driftRatio, init.budget)
    this.nextAttemptAt = bootMs(Math.min(this.current.renewAt, init.renewAt ?? this.current.renewAt))
  }

  get ttlMs(): number {
    return this.currentTtlMs
  }

  get plan(): LeasePlan {
    return this.current
  }

  /** The earliest time at which `tick` may return an action. */
  get dueAt(): BootMs {
    if (this.end !== undefined) return bootMs(0)
    return bootMs(Math.min(this.nextAttemptAt, this.current.termAt))
  }

  /** Extends the deadlines after the renewal sent at `sentAt` succeeded. An out-of-order answer never moves them earlier. */
  renewed(sentAt: BootMs, ttlMs: number): void {
    if (this.end !== undefined) return
    const plan = planLeaseDeadlines(sentAt, ttlMs, this.driftRatio, this.budget)
    if (plan.terminatedBy <= this.current.terminatedBy) return
    this.currentTtlMs = ttlMs
    this.current = plan
    this.nextAttemptAt = plan.renewAt
  }

  /** A renewal was refused: the authority no longer lists this lease for this holder. */
  refused(): void {
    this.end ??= 'lost'
  }

  /**
   * The lease was revoked. The work stops now, with its usual grace as far as the span allows. The holder releases the lease as soon as
   * the work has stopped, so that the key does not stay blocked for the rest of the span.
   */
  revoked(now: BootMs): void {
    if (this.end !== undefined) return
    this.end = 'revoked'
    const { termAt, killAt, terminatedBy } = this.current
    const killBy = Math.min(killAt, now + this.budget.graceMs)
    this.current = {
      renewAt: this.current.renewAt,
      termAt: bootMs(Math.min(termAt, now)),
      killAt: bootMs(killBy),
      terminatedBy: bootMs(Math.min(terminatedBy, killBy + this.budget.proofMs)),
    }
  }

  /**
   * Returns the action that is due. `renew`: send a renewal (repeated every TTL/12 until answered). `lost`: stop the work, because a
   * renewal was refused or TERM is due. `revoked`: stop the work, because the lease was revoked.
   */
  tick(now: BootMs): HeldLeaseAction {
    if (now >= this.current.termAt) this.end ??= 'lost'
    if (this.end !== undefined) return this.end
    if (now < this.nextAttemptAt) return 'none'
    this.nextAttemptAt = bootMs(now + this.currentTtlMs * RETRY_TTL_FRACTION)
    return 'renew'
  }
}
