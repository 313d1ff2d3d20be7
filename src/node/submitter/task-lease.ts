/**
 * The lease requests of one submitted task. Each request supersedes the earlier ones, and a lease granted for a superseded request is
 * released. Requests run in the background, and their results reach the task as events.
 */
import {
  backoffMs,
  CodedError,
  type LeaseId,
  LIMITS,
  type Logger,
  type PeerId,
  REASONS,
  type ScopeKey,
  toCodedError,
} from '../../base/index.ts'
import type { LeaseTerms, SubmitterEvent, TaskRecord } from '../../task/index.ts'
import { adminBlockReasonOfError } from '../members/order-bars.ts'
import type { SubmitterContext } from './submitter-context.ts'

/** The timeout for a lease request, longer than a Raft election. After it, a task that was never offered may run on the submitting node. */
const FIRST_LEASE_DEADLINE_MS = 4000
/** The maximum age of a cached clock reading, as a fraction of the first lease's TTL. The lease is shortened by that age. */
const READING_AGE_PART = 1 / 12
/** The back-off bounds for lease retries. They matter on nodes without the Raft log; others retry as soon as the log shows that the old lease ended. */
const RETRY_MS_MIN = 500
const RETRY_MS_MAX = 8000
/** The first pauses give a release that is under way time to arrive, so that the next attempt usually has a lease. */
const RELEASE_AWAITED_TRIES = 2
const TAKE_BACK_DEADLINE_MS = 2000

const barredRun = (reason: 'run_withdrawn' | 'run_too_late'): SubmitterEvent => ({
  type: 'holder-barred',
  reason,
  detail: REASONS[reason].sentence,
})

/** Whether it is too late to restart an interrupted scheduled run. Retries after a command failure are exempt. */
function isTooLateToRepeat({ schedule, attempts, starts, retries }: TaskRecord, now: number): boolean {
  // Count the first attempt as a start, because a crash may have kept the start out of the journal.
  const begun = Math.max(starts, Math.min(attempts, 1))
  return begun > (retries?.failedOn.length ?? 0) && now > (schedule?.lastChanceUnixMs ?? now)
}

interface TaskLeaseInit {
  readonly context: SubmitterContext
  readonly record: () => TaskRecord
  readonly ttlMs: number
  readonly logger: Logger
  readonly tell: (event: SubmitterEvent) => void
}

export class TaskLease {
  private readonly init: TaskLeaseInit
  /** The sequence number of the newest request. Answers to older requests are ignored. */
  private request = 0
  private tries = 0
  private takenBack: Promise<void> = Promise.resolve()
  private endPause: (() => void) | undefined
  /** True if a lease for this task ended after the last request was sent. The next request then skips the back-off. */
  private isWoken = false

  constructor(init: TaskLeaseInit) {
    this.init = init
  }

  ask(holder: PeerId, again: boolean): void {
    this.tries = again ? this.tries + 1 : 0
    void this.run(++this.request, holder)
  }

  /** Cuts the back-off short, so that the lease request is retried at once. */
  wake(): void {
    this.isWoken = true
    this.endPause?.()
  }

  /** Invalidates all pending requests. */
  end(): void {
    this.request++
    this.wake()
  }

  /** Releases the lease of a finished task in the background. */
  giveBack(leaseId: LeaseId): void {
    this.init.context.returns.add(() => void this.release(leaseId))
  }

  takeBack(leaseId: LeaseId): void {
    const before = this.takenBack
    this.takenBack = this.release(leaseId).then(() => before)
  }

  private async run(request: number, holder: PeerId): Promise<void> {
    await this.takenBack
    if (this.tries > 0 && !this.isWoken) await this.pause()
    if (request !== this.request) return
    this.isWoken = false
    const event = await this.grant(holder)
    if (event === undefined) return
    if (request === this.request) this.init.tell(event)
    else if (event.type === 'lease-granted') this.takeBack(event.leaseId)
  }

  private async grant(holder: PeerId): Promise<SubmitterEvent | undefined> {
    const { context } = this.init
    const record = this.init.record()
    const { taskId, schedule } = record
    const scopeKey = `task:${taskId}` as ScopeKey
    if (schedule !== undefined && !context.runsSchedulesOf(schedule.author)) return barredRun('run_withdrawn')
    if (isTooLateToRepeat(record, context.clock.wall())) return barredRun('run_too_late')
    const blocker = await context.rollCall.blockerOf(taskId)
    if (blocker !== undefined) return { type: 'lease-held', detail: blocker }
    const terms = await this.termsFor(holder)
    if ('type' in terms) return terms
    const { ttlMs } = terms.start
    const { binder } = context
    if (binder.canBind(record, holder) && (binder.isMajorityAway || schedule?.due?.isOwn === true))
      return await this.unavailable(holder, new CodedError('authority.no_leader').message)
    try {
      context.returns.flush()
      // The worker's clock must be read (in `termsFor`) before this request is sent, so that the reading predates the grant.
      const command =
        schedule === undefined
          ? ({ type: 'lease.grant', scopeKey, holder, ttlMs } as const)
          : ({ type: 'schedule.lease', name: schedule.name, taskId, ttlMs } as const)
      const askedAt = context.scheduler.now()
      const { answer } = await context.authority.execute(command, FIRST_LEASE_DEADLINE_MS)
      context.events.counts.leaseGrant.observe((context.scheduler.now() - askedAt) / 1000)
      const binding = context.binder.judge(record, holder, true)
      return { type: 'lease-granted', leaseId: answer.id as LeaseId, ...terms, binding }
    } catch (thrown) {
      const { code, message: detail, details } = toCodedError(thrown)
      if (code === 'node.stopping') return undefined
      if (code === 'lease.held' && details['holder'] === holder)
        return await this.heldByWorker(holder, detail)
      if (code === 'lease.held' || code === 'lease.cooling') return { type: 'lease-held' }
      if (code === 'schedule.changed' || code === 'schedule.unknown') return barredRun('run_withdrawn')
      const reason = adminBlockReasonOfError(code)
      if (reason !== undefined) return { type: 'holder-barred', reason, detail }
      return await this.unavailable(holder, detail)
    }
  }

  /**
   * A worker that restarts may fail to release the lease of an ended attempt. A bound attempt on the same worker need not wait for its
   * expiry, because a worker refuses a second attempt of a task.
   */
  private async heldByWorker(holder: PeerId, detail: string): Promise<SubmitterEvent> {
    const record = this.init.record()
    const isRepeated = record.state === 'leasing' && record.attempts > 0 && record.schedule === undefined
    const isBound =
      !record.attached && this.init.context.binder.judge(record, holder, true)?.cause !== undefined
    if (!isRepeated || !isBound || this.tries < RELEASE_AWAITED_TRIES) return { type: 'lease-held' }
    return await this.unavailable(holder, detail, true)
  }

  /** Builds the `lease-unavailable` event. If the task can run bound instead, rereads the worker's clock: it must still start within the first lease's TTL. */
  private async unavailable(holder: PeerId, detail: string, hasLeader = false): Promise<SubmitterEvent> {
    const cause = this.init.context.binder.judge(this.init.record(), holder, hasLeader)?.cause
    if (cause === undefined) return { type: 'lease-unavailable', detail }
    const terms = await this.termsFor(holder)
    return 'type' in terms ? terms : { type: 'lease-unavailable', detail, unleased: { ...terms, cause } }
  }

  /** Computes the lease terms from a reading of the worker's clock. A worker that does not answer counts as lost, since it could not use a lease. */
  private async termsFor(holder: PeerId): Promise<LeaseTerms | SubmitterEvent> {
    const { context, ttlMs } = this.init
    const firstTtlMs = Math.min(ttlMs, LIMITS.firstLeaseTtlMsMax)
    try {
      const reading = await context.clocks.read(holder, firstTtlMs * READING_AGE_PART)
      return { ttlMs, start: { ...reading, ttlMs: firstTtlMs } }
    } catch (thrown) {
      return { type: 'holder-barred', reason: 'worker_lost', detail: toCodedError(thrown).message }
    }
  }

  private pause(): Promise<void> {
    const pauseMs = backoffMs(this.tries, RETRY_MS_MIN, RETRY_MS_MAX)
    return new Promise((resolve) => {
      const cancel = this.init.context.scheduler.after(pauseMs, resolve)
      this.endPause = () => {
        cancel()
        resolve()
      }
    })
  }

  private async release(leaseId: LeaseId): Promise<void> {
    try {
      await this.init.context.authority.execute({ type: 'lease.release', leaseId }, TAKE_BACK_DEADLINE_MS)
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      this.init.logger.debug(
        { err: thrown, leaseId },
        'a lease was not returned, because its holder has renewed it or it has ended',
      )
    }
  }
}
