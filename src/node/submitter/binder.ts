/**
 * Decides when to bind a task to its worker, by the rules in `task/binding.ts`. Checks at the offer, and then every second while a worker
 * has a detached task, because voters go online and offline.
 */

import type { PeerId } from '../../base/index.ts'
import { hasUnreliableClock } from '../../membership/index.ts'
import { mayTaskRunOn } from '../../queue/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import { type BindDecision, decideBindCause, needsNewPlacement, type TaskRecord } from '../../task/index.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { RoleChecker } from '../roles/role-checker.ts'
import { type StopTimer, sleep } from '../transport/ports.ts'
import type { QueueDriver } from './queue-driver.ts'
import type { RecoveredTaskRollCall } from './roll-call.ts'
import type { Submission } from './submission.ts'
import { PEER_CONNECT_GRACE_MS, type SubmitterContext } from './submitter-context.ts'

/** The longest interval between checks for tasks to bind. Short leases are checked more often, since a task must be bound before its lease expires. */
const REVIEW_MS_MAX = 1000
const REVIEWS_PER_LEASE = 8
/** How long a node that is stopping or going to sleep waits for workers to confirm that its tasks are bound. */
const CONFIRM_MS = 1000
const CONFIRM_POLL_MS = 20

interface BinderInit extends Pick<SubmitterContext, 'config' | 'transport' | 'scheduler' | 'clocks'> {
  readonly registry: Pick<MemberRegistry, 'isAdmitted'>
}

/** Parts of the node that are created after the binder. */
interface BinderParts {
  readonly core: Pick<RaftCore, 'status'>
  readonly authority: Pick<AuthorityDriver, 'leader'>
  readonly membership: Pick<MembershipDriver, 'member' | 'isReachable'>
  readonly queue: Pick<QueueDriver, 'view'>
  readonly rights: Pick<RoleChecker, 'role'>
  readonly rollCall: Pick<RecoveredTaskRollCall, 'isSettled'>
  readonly submitter: { unfinished(): readonly Submission[] }
}

export class TaskBinder {
  private readonly init: BinderInit
  private readonly node: BinderParts
  private readonly startedAt: number
  /** Tasks whose worker is being checked for liveness. */
  private readonly asking = new Set<Submission>()
  private stopReviews: StopTimer | undefined
  private isStopped = false

  constructor(init: BinderInit, node: BinderParts) {
    this.init = init
    this.node = node
    this.startedAt = init.scheduler.now()
  }

  /** Decides whether to bind the task to `worker`, and why. @returns `undefined` if binding to that worker is impossible. */
  judge(record: TaskRecord, worker: PeerId, hasLeader: boolean): BindDecision | undefined {
    if (!this.canBind(record, worker)) return undefined
    const { membership } = this.node
    const voters = this.voters.map((peer) => {
      const { laptop, fleet_role: role } = membership.member(peer)?.record ?? {}
      const sleeps = laptop === true || role === 'workstation'
      return { isReachable: this.isReachable(peer), sleeps, isWorker: peer === worker }
    })
    const isAtHome = worker === this.init.transport.self
    const hasOtherNode = (): boolean => this.hasOtherNode(record, worker)
    const clock = { hasUnreliableClock: hasUnreliableClock(membership.member(worker)?.record) }
    return { cause: decideBindCause(record, { ...clock, isAtHome, hasLeader, voters, hasOtherNode }) }
  }

  canBind({ mayBind }: Pick<TaskRecord, 'mayBind'>, worker: PeerId): boolean {
    if (mayBind !== true || !this.init.config.bindsTasks) return false
    return this.node.membership.member(worker)?.record?.needs_leases !== true
  }

  /** Whether a quorum is unreachable, so that waiting for a leader is pointless. False on a node that does not follow the log. */
  get isMajorityAway(): boolean {
    const { transport, scheduler } = this.init
    const { leader } = this.node.authority
    const { voters } = this
    if (voters.length === 0 || scheduler.now() - this.startedAt < PEER_CONNECT_GRACE_MS) return false
    if (leader !== undefined && leader !== transport.self && transport.canReach(leader)) return false
    return 2 * voters.filter((peer) => this.isReachable(peer)).length <= voters.length
  }

  /** Pings the peer, because membership still reports a machine that has just gone to sleep as alive. */
  private answers(peer: PeerId): Promise<boolean> {
    return this.init.clocks.read(peer, 0).then(
      () => true,
      () => false,
    )
  }

  /** Starts checking periodically whether tasks should be bound. Called when a worker has a detached task of this node. */
  watch(): void {
    const { scheduler, config } = this.init
    if (this.isStopped) return
    const everyMs = Math.min(REVIEW_MS_MAX, config.leaseTtlMs / REVIEWS_PER_LEASE)
    this.stopReviews ??= scheduler.every(everyMs, () => this.reviewAll())
  }

  /**
   * Binds all detached tasks before this machine stops or sleeps, because an offline submitter cannot move a task anyway. Resolves
   * when the workers confirm, or after `CONFIRM_MS`.
   */
  async bindAll(): Promise<void> {
    const watched = this.watched()
    for (const submission of watched) {
      const worker = this.stateOf(submission)
      submission.handle({ type: 'reviewed', worker, bindCause: 'submitter_leaves' })
    }
    const untold = watched.filter((one) => one.task.isBindingUntold && this.stateOf(one) === 'there')
    const { scheduler } = this.init
    const until = scheduler.now() + CONFIRM_MS
    await Promise.all(watched.map((submission) => submission.written()))
    while (untold.some(({ task }) => task.isBindingUntold) && scheduler.now() < until)
      await sleep(scheduler, CONFIRM_POLL_MS)
  }

  stop(): void {
    this.isStopped = true
    this.stopReviews?.()
  }

  private reviewAll(): void {
    const watched = this.watched()
    for (const submission of watched) {
      const worker = this.stateOf(submission)
      submission.handle({ type: 'reviewed', worker })
      if (worker === 'there' && this.causeFor(submission) !== undefined) void this.bindIfAlive(submission)
    }
    if (watched.length > 0) return
    this.stopReviews?.()
    this.stopReviews = undefined
  }

  /** Binds the task only if its worker answers a ping. The worker may be the voter that just went offline, in which case the task must move instead. */
  private async bindIfAlive(submission: Submission): Promise<void> {
    const { attempt } = submission.task.record
    if (attempt === undefined || this.asking.has(submission)) return
    this.asking.add(submission)
    const isAlive = await this.answers(attempt.peer)
    this.asking.delete(submission)
    if (!isAlive || submission.task.record.attempt?.number !== attempt.number) return
    const worker = this.stateOf(submission)
    submission.handle({ type: 'reviewed', worker, bindCause: this.causeFor(submission) })
  }

  private causeFor({ task: { record } }: Submission): BindDecision['cause'] {
    const { attempt, state } = record
    if (attempt?.canBind !== true || attempt.bound !== undefined || state === 'fallback') return undefined
    const hasLeader = this.voters.length === 0 || this.node.authority.leader !== undefined
    return this.judge(record, attempt.peer, hasLeader)?.cause
  }

  private watched(): readonly Submission[] {
    return this.node.submitter
      .unfinished()
      .filter(({ task: { record } }) => !record.attached && record.attempt?.mayExecute === true)
  }

  /** Whether the task's worker is connected or expelled. `unknown` until the roll call has settled, so an undetected copy of this node cannot bind tasks. */
  private stateOf({ task: { record } }: Submission): 'there' | 'unknown' | 'expelled' {
    const { transport, registry } = this.init
    const peer = record.attempt?.peer ?? transport.self
    if (peer === transport.self) return 'there'
    if (!registry.isAdmitted(peer)) return 'expelled'
    return transport.isConnected(peer) && this.node.rollCall.isSettled(record.taskId) ? 'there' : 'unknown'
  }

  private hasOtherNode(record: TaskRecord, worker: PeerId): boolean {
    const runsNothing = this.node.rights.role === 'submitter' || this.init.config.runsNoCommands === true
    if (record.fallback === 'local' && !needsNewPlacement(record, { runsNothing })) return true
    return mayTaskRunOn(this.node.queue.view(), record, (peer) => peer !== worker && this.isReachable(peer))
  }

  private isReachable(peer: PeerId): boolean {
    return peer === this.init.transport.self || this.node.membership.isReachable(peer)
  }

  private get voters(): readonly PeerId[] {
    return this.node.core.status.committedConfiguration.voters
  }
}
