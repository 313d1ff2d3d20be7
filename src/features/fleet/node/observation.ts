/** Polls the mesh during one absence test, and collects the evidence for its verdict. */

import { CodedError, type LeaseId, LIMITS, type ScopeKey } from '../../../base/index.ts'
import { formatLocalTime } from '../../../base/values/index.ts'
import { type AbsenteeState, GET_ABSENTEE_STATE } from './absence-questions.ts'
import type { NodeDependentsFinder } from './dependents.ts'
import { tallyEndedScheduleRuns, tallyPendingScheduleRuns } from './due-count.ts'
import { type FleetContext, REQUEST_TIMEOUT_MS, undefinedOnCodedError } from './fleet-context.ts'
import { DISCONNECT_DELAY_MS } from './own-absence.ts'
import { type ObservedAbsence, reconnectTimeoutMs, withAbsenceTestFailure } from './verdict.ts'

/** Roughly how many test leases to request during a short absence test. A long test requests one per minute. */
const TRIALS = 20
const TRIAL_EVERY_MS_MAX = 60_000
/** The timeout of a trial lease request, long enough for several leader elections. */
const TRIAL_MS = 20_000
/** No poll takes this long, so a longer gap means that the observer was off or asleep. */
const GAP_MS = 2 * TRIAL_MS
const LATE_POLLS_MAX = 30
const RELEASE_MS = 2000

export interface ObservationInit extends FleetContext {
  readonly dependents: Pick<NodeDependentsFinder, 'told'>
}

export class AbsenceObservation {
  watch: ObservedAbsence
  private readonly init: ObservationInit
  private nextTrialMs = 3 * DISCONNECT_DELAY_MS
  /** A longer gap between polls counts as observer downtime. Zero after a restart, so that the whole gap counts. */
  private gapMs: number
  private latePolls = 0

  constructor(init: ObservationInit, watch: ObservedAbsence, how: 'new' | 'saved') {
    this.init = init
    this.watch = watch
    this.gapMs = how === 'new' ? GAP_MS : 0
  }

  /** @returns whether the evidence should be saved. */
  async poll(): Promise<boolean> {
    if (this.watch.phase === 'returning') return this.awaitReturn()
    const state = (await this.askAbsenteeState())?.state
    this.count()
    const { node, awayMs, forMs } = this.watch
    if (state === 'cut') this.reportProblem('connections', `${node} could be reached while it was away`)
    if (state === 'back' || awayMs >= forMs) await this.close()
    else if (state !== 'leaving' && awayMs >= this.nextTrialMs) {
      this.nextTrialMs = awayMs + Math.min(forMs / TRIALS, TRIAL_EVERY_MS_MAX)
      await Promise.all([this.tryLease(), this.findWaiting()])
    } else return false
    return true
  }

  private get passedMs(): number {
    return Math.max(0, Math.round(this.init.clock.wall() - this.watch.fromUnixMs))
  }

  private count(): void {
    const awayMs = Math.min(this.passedMs, this.watch.forMs)
    const sinceMs = awayMs - this.watch.awayMs
    const unwatchedMs = this.watch.unwatchedMs + (sinceMs > this.gapMs ? sinceMs : 0)
    this.gapMs = GAP_MS
    this.watch = tallyEndedScheduleRuns({ ...this.watch, awayMs, unwatchedMs }, [
      ...this.init.node.authority.machine.schedules(),
    ])
  }

  private async close(): Promise<void> {
    const { node } = this.init
    const { schedules } = await this.init.schedules().ask({ does: 'list' })
    this.count()
    this.watch = { ...tallyPendingScheduleRuns(this.watch, schedules, node.authorityNow), phase: 'returning' }
  }

  private async awaitReturn(): Promise<boolean> {
    const answer = await this.askAbsenteeState()
    const isLate = this.passedMs > this.watch.forMs + reconnectTimeoutMs(this.watch)
    // A late return fails only after several polls, because an observer that has just restarted needs time to connect.
    this.latePolls = isLate && answer?.state !== 'back' ? this.latePolls + 1 : 0
    if (answer?.report === undefined && this.latePolls < LATE_POLLS_MAX) return false
    this.watch = { ...this.watch, phase: 'over', back: answer?.report }
    return true
  }

  private async askAbsenteeState(): Promise<AbsenteeState | undefined> {
    const { peer } = this.watch
    const { node } = this.init
    return node.canReach(peer)
      ? undefinedOnCodedError(node.rpc.request(peer, GET_ABSENTEE_STATE, {}, REQUEST_TIMEOUT_MS))
      : undefined
  }

  /** Requests a test lease, timing out before the absent machine returns so that its vote cannot help. A failure with such a shortened timeout is ignored. */
  private async tryLease(): Promise<void> {
    const { node, self, clock } = this.init
    const at = clock.wall()
    const timeoutMs = Math.min(TRIAL_MS, this.watch.forMs - this.watch.awayMs)
    const scopeKey = `absence:${this.watch.node}:${at}` as ScopeKey
    try {
      const { answer } = await node.client.execute(
        { type: 'lease.grant', scopeKey, holder: self.peer, ttlMs: LIMITS.firstLeaseTtlMsMax },
        timeoutMs,
      )
      this.countLease(1)
      await undefinedOnCodedError(
        node.client.execute({ type: 'lease.release', leaseId: answer.id as LeaseId }, RELEASE_MS),
      )
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      if (timeoutMs < TRIAL_MS || thrown.code === 'node.stopping') return
      this.countLease(0)
      this.reportProblem('leases', `a trial lease was refused at ${formatLocalTime(at)}: ${thrown.message}`)
    }
  }

  private countLease(more: 0 | 1): void {
    const { asked, granted } = this.watch.leases
    this.watch = { ...this.watch, leases: { asked: asked + 1, granted: granted + more } }
  }

  private async findWaiting(): Promise<void> {
    const { needs } = await this.init.dependents.told({ peer: this.watch.peer, nodeId: this.watch.node })
    for (const { when, name, message } of needs) if (when === 'off') this.reportProblem(name, message)
  }

  private reportProblem(about: string, sentence: string): void {
    this.watch = withAbsenceTestFailure(this.watch, about, sentence)
  }
}
