/**
 * The leases under which one attempt executes: the authority's lease, and for an attached task a second one from its submitter. Both
 * start with the offer and are measured from the same reading of this node's clock (ADR 0017). After that, `HeldLease` measures each TTL
 * from when the renewal request was sent, and renews after a third of the TTL. The execution must have terminated before the earlier
 * lease ends.
 *
 * A bound attempt does not depend on the authority's lease, and may have none. It renews the lease as long as it exists, so that admins
 * can see and revoke it.
 *
 * The sequence number of a renewal request to the submitter is its send time on this node's clock, rounded down. The answer echoes the
 * number, which gives the start of the new TTL. A number that was never sent is either in the past and harmless, or in the future and
 * dropped.
 */
import { HeldLease, planLeaseDeadlines, RETRY_TTL_FRACTION, type StopBudget } from '../../authority/index.ts'
import {
  type BootMs,
  bootMs,
  type CodedError,
  type LeaseId,
  type Logger,
  toCodedError,
} from '../../base/index.ts'
import { type ExecutionDeadline, NO_DEADLINE } from '../../exec/index.ts'
import type { LeaseStart } from '../../task/index.ts'

export interface LeaseRenewal {
  readonly sentAt: BootMs
  readonly ttlMs: number
}

interface AttemptLeasesInit {
  readonly leaseId: LeaseId | undefined
  readonly isBound: boolean
  /** Length of the submitter's lease; `undefined` for a detached task. */
  readonly attachedTtlMs: number | undefined
  readonly driftRatio: number
  readonly stopBudget: StopBudget
  readonly logger: Logger
  readonly now: () => BootMs
  /** Renews the lease at the authority. @returns when the request was sent, and the new TTL. @throws CodedError */
  readonly renew: (deadlineMs: number) => Promise<LeaseRenewal>
  /** Whether the known admin orders allow this node to renew leases. */
  readonly mayRenew: () => boolean
  readonly askSubmitter: (sequence: number) => void
  /** Called each time a lease renewal has to be retried. Only for attempts that are detached and not bound. */
  readonly unrenewed: () => void
  /** Called when the execution may run until a later deadline. */
  readonly extended: (deadline: ExecutionDeadline) => void
}

export const NEVER_DUE = bootMs(Number.MAX_SAFE_INTEGER)
/** The delay before the short initial lease is renewed to its full TTL. A task that ends sooner needs no renewal. */
const FULL_LEASE_AFTER_MS = 250
/** The timeout for each attempt to renew a lease that has expired locally. Short, because the quorum may be offline all night. */
const OVERDUE_TRY_MS = 2000

export class AttemptLeases {
  private readonly init: AttemptLeasesInit
  private authority: HeldLease | undefined
  private submitter: HeldLease | undefined
  private lastSequence = -1
  private wasRenewed = false
  private isOver = false
  private isBound: boolean
  /** An offer that is processed after this time is stale. */
  private staleAt = NEVER_DUE
  /** Set when a bound attempt's lease has expired locally. It may still exist at the authority, because a new leader restarts all TTLs. */
  private overdue: { readonly ttlMs: number; readonly tryAt: BootMs } | undefined

  constructor(init: AttemptLeasesInit) {
    this.init = init
    this.isBound = init.isBound
  }

  /** Starts both leases. @param fullTtlMs the TTL to renew with; the lease is granted for a shorter time (ADR 0017). */
  begin({ clockMs, ttlMs }: LeaseStart, fullTtlMs: number): void {
    const { leaseId, attachedTtlMs, now, driftRatio, stopBudget } = this.init
    const isShort = ttlMs < fullTtlMs
    if (this.isBound) this.staleAt = planLeaseDeadlines(clockMs, ttlMs, driftRatio, stopBudget).termAt
    if (leaseId !== undefined)
      this.authority = this.held(clockMs, ttlMs, isShort ? bootMs(now() + FULL_LEASE_AFTER_MS) : undefined)
    if (attachedTtlMs !== undefined) this.submitter = this.held(clockMs, attachedTtlMs)
  }

  /** Whether the offer is too old to start. This catches late duplicates, since a worker forgets finished attempts after `finishedOfferKeptMs`. */
  isOfferStale(now: BootMs): boolean {
    return now >= this.staleAt
  }

  /** Resumes the lease after a node restart. A renewal is due at once; if it fails, the lease ends at the guardian's existing deadline. */
  resume({ killAt }: ExecutionDeadline, ttlMs: number): void {
    const { leaseId, now, driftRatio, stopBudget } = this.init
    if (leaseId === undefined) return
    this.wasRenewed = true
    if (this.isBound) this.overdue = { ttlMs, tryAt: now() }
    else
      this.authority = this.held(
        bootMs(killAt - planLeaseDeadlines(bootMs(0), ttlMs, driftRatio, stopBudget).killAt),
        ttlMs,
        now(),
      )
  }

  bind(): void {
    this.isBound = true
    this.tellDeadline()
  }

  /** Keeps the lease of an attempt that ended before this node restarted, until its result is acknowledged. */
  takeUp({ sentAt, ttlMs }: LeaseRenewal): void {
    this.wasRenewed = true
    this.authority = this.held(sentAt, ttlMs)
  }

  /** Extends the submitter's lease when the submitter answers the renewal request `sequence`. */
  answered(sequence: number): void {
    if (sequence > this.lastSequence || this.submitter === undefined) return
    this.submitter.renewed(bootMs(sequence), this.submitter.ttlMs)
    this.tellDeadline()
  }

  /** When the execution must stop, set by whichever lease ends first. `undefined` before the leases have started. */
  get deadline(): ExecutionDeadline | undefined {
    const [one, other] = [this.authority?.plan, this.submitter?.plan]
    if (this.isBound)
      return other === undefined ? NO_DEADLINE : { termAt: other.termAt, killAt: other.killAt }
    if (one === undefined) return undefined
    return {
      termAt: bootMs(Math.min(one.termAt, other?.termAt ?? NEVER_DUE)),
      killAt: bootMs(Math.min(one.killAt, other?.killAt ?? NEVER_DUE)),
    }
  }

  /** The stop cause for whichever lease ends first. Needed because the guardian may notice the expiry before this node does. */
  get first(): 'lease-lost' | 'submitter-lost' {
    const { authority, submitter } = this
    const authorityEndsAt = this.isBound ? NEVER_DUE : (authority?.plan.termAt ?? NEVER_DUE)
    const isSubmitters = submitter !== undefined && submitter.plan.termAt < authorityEndsAt
    return isSubmitters ? 'submitter-lost' : 'lease-lost'
  }

  /** The earliest time at which `tick` needs to be called again. */
  get dueAt(): BootMs {
    if (this.isOver) return NEVER_DUE
    const authorityAt = this.authority?.dueAt ?? this.overdue?.tryAt ?? NEVER_DUE
    return bootMs(Math.min(authorityAt, this.submitter?.dueAt ?? NEVER_DUE))
  }

  /** Renews the leases that are due. @returns which lease was lost, if any. A loss is reported once and stops all renewals. */
  tick(now: BootMs): 'lease-lost' | 'submitter-lost' | undefined {
    if (this.isOver) return undefined
    const { authority } = this
    const [byAuthority, bySubmitter] = [authority?.tick(now), this.submitter?.tick(now)]
    if (byAuthority === 'revoked' || (byAuthority === 'lost' && !this.isBound)) return this.lost('lease-lost')
    if (authority && byAuthority === 'lost') {
      this.authority = undefined
      this.overdue = { ttlMs: authority.ttlMs, tryAt: now }
    }
    // On a quarantined or retired node, even a bound attempt must stop once its lease has run out.
    if (this.isBound && this.authority === undefined && !this.init.mayRenew()) return this.lost('lease-lost')
    if (this.overdue !== undefined && now >= this.overdue.tryAt)
      void this.renewOverdue(now, this.overdue.ttlMs)
    if (bySubmitter === 'lost') return this.lost('submitter-lost')
    if (authority && byAuthority === 'renew' && this.init.mayRenew()) void this.renew(authority, now)
    if (bySubmitter === 'renew') this.send(now)
    return undefined
  }

  /** Handles a revocation by the authority: the work must stop, and the guardian gets the new deadline at once. */
  revoked(): void {
    if (this.authority === undefined) return
    this.authority.revoked(this.init.now())
    this.tellDeadline()
  }

  /** Called when the execution has ended. The authority's lease is renewed until it is released; the submitter's is dropped. */
  keep(): void {
    this.submitter = undefined
    this.overdue = undefined
  }

  /** Stops all renewals. */
  end(): void {
    this.isOver = true
  }

  /** Whether a renewal was ever requested, even if unanswered. After a renewal only this worker can release the lease. */
  get isRenewed(): boolean {
    return this.wasRenewed
  }

  get isKept(): boolean {
    return !this.isOver && this.authority !== undefined
  }

  private lost(which: 'lease-lost' | 'submitter-lost'): typeof which {
    this.isOver = true
    return which
  }

  private send(now: BootMs): void {
    this.lastSequence = Math.floor(now)
    this.init.askSubmitter(this.lastSequence)
  }

  private held(from: BootMs, ttlMs: number, renewAt?: BootMs): HeldLease {
    // The submitter's lease has no id of its own.
    const { leaseId = 0 as LeaseId, driftRatio, stopBudget: budget } = this.init
    return new HeldLease({ leaseId, ttlMs, from, driftRatio, budget, ...(renewAt && { renewAt }) })
  }

  private async renew(authority: HeldLease, now: BootMs): Promise<void> {
    const isRepeated = now >= authority.plan.renewAt + authority.ttlMs * RETRY_TTL_FRACTION
    if (isRepeated && !this.isBound && this.init.attachedTtlMs === undefined) this.init.unrenewed()
    this.wasRenewed = true
    try {
      const { sentAt, ttlMs } = await this.init.renew(authority.ttlMs / 3)
      // Discard the renewal if an admin order that forbids it arrived in the meantime.
      if (!this.init.mayRenew()) return
      authority.renewed(sentAt, ttlMs)
      this.tellDeadline()
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (error.code === 'lease.revoked') this.revoked()
      else if (isGone(error)) authority.refused()
      this.init.logger.warn({ err: error }, 'a lease could not be renewed')
    }
  }

  private async renewOverdue(now: BootMs, ttlMs: number): Promise<void> {
    this.overdue = { ttlMs, tryAt: bootMs(now + ttlMs / 3) }
    this.wasRenewed = true
    try {
      const renewed = await this.init.renew(Math.min(OVERDUE_TRY_MS, ttlMs / 3))
      if (this.overdue === undefined) return
      this.overdue = undefined
      this.takeUp(renewed)
    } catch (thrown) {
      const error = toCodedError(thrown)
      if (!isGone(error) || this.overdue === undefined) return
      this.overdue = undefined
      if (error.code !== 'lease.revoked')
        return this.init.logger.info({ err: error }, 'a bound task continues without its lease')
      this.authority = this.held(now, ttlMs)
      this.revoked()
    }
  }

  private tellDeadline(): void {
    const { deadline } = this
    if (deadline !== undefined && !this.isOver) this.init.extended(deadline)
  }
}

/** Whether the authority's error means that the lease is lost for good: unknown, revoked or held by another node. */
function isGone({ code }: CodedError): boolean {
  return code === 'lease.unknown' || code === 'lease.not_holder' || code === 'lease.revoked'
}
