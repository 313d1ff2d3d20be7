/** The request handlers of the machine that disconnects during an absence test. */

import { CodedError, present } from '../../../base/index.ts'
import { formatDuration } from '../../../base/values/index.ts'
import type { AuditRecorder } from '../../../node/index.ts'
import { type AbsenteeState, BEGIN_ABSENCE, GET_ABSENTEE_STATE } from './absence-questions.ts'
import { type FleetContext, undefinedOnCodedError } from './fleet-context.ts'
import { summarizeTasksAfterAbsence } from './kept-work.ts'
import type { AbsenceObserver } from './observer.ts'
import type { LocalAbsenceTest } from './own-absence.ts'

/** How long to wait for tasks to resume after reconnecting. Longer than the default lease TTL, since a task may wait for a lease to expire. */
const SETTLE_MS = 180_000
const LEADER_MS = 2000

export interface AbsenceTestSubjectInit extends FleetContext {
  readonly ownAbsence: LocalAbsenceTest
  readonly audit: Pick<AuditRecorder, 'record'>
}

export class AbsenceTestSubject {
  private readonly init: AbsenceTestSubjectInit
  private arrival: { readonly askedAt: number; tookMs?: number } | undefined

  constructor(init: AbsenceTestSubjectInit, observer: Pick<AbsenceObserver, 'watched'>) {
    const { self, registry, ownAbsence, audit } = init
    this.init = init
    init.node.rpc.handle(GET_ABSENTEE_STATE, () => this.currentState())
    init.node.rpc.handle(BEGIN_ABSENCE, async ({ forMs }, from) => {
      if (observer.watched !== undefined)
        throw new CodedError('absence.under_way', { node: observer.watched })
      const by = present(registry.nodeIdOf(from), 'the name of an admin')
      await ownAbsence.begin({ node: self.nodeId, observer: by, forMs })
      this.arrival = undefined
      audit.record({ who: `machine ${by}`, action: 'absence.leave', subject: formatDuration(forMs) })
      return {}
    })
  }

  private async currentState(): Promise<AbsenteeState> {
    const { ownAbsence, clock, node } = this.init
    if (ownAbsence.present !== undefined) return { state: ownAbsence.isCut ? 'cut' : 'leaving' }
    const { fromUnixMs = clock.wall(), backUnixMs = clock.wall() } = ownAbsence.stay ?? {}
    this.arrival ??= { askedAt: clock.now() }
    const { arrival } = this
    if (arrival.tookMs === undefined && (await this.isUpToDate()))
      arrival.tookMs = Math.max(0, Math.round(clock.wall() - backUnixMs))
    const { isSettled, ...work } = summarizeTasksAfterAbsence(
      node.submitter.records(),
      fromUnixMs,
      backUnixMs,
    )
    const isOver = (isSettled && arrival.tookMs !== undefined) || clock.now() - arrival.askedAt > SETTLE_MS
    return { state: 'back', report: isOver ? { ...work, tookMs: arrival.tookMs } : undefined }
  }

  /** Only admins have a Raft log to catch up on. Other nodes just have to reach the leader. */
  private async isUpToDate(): Promise<boolean> {
    const { node, registry, self } = this.init
    if (registry.isAdmin(self.peer))
      return (await undefinedOnCodedError(this.init.schedules().catchUp())) === true
    return (await undefinedOnCodedError(node.client.view(LEADER_MS))) !== undefined
  }
}
