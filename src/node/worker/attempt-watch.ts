/**
 * Ends an attempt for reasons other than its leases and its submitter: the deadline of the task, and admin orders (ADR
 * 0011).
 */

import type { BootMs, Clock } from '../../base/index.ts'
import { type AdminState, isDrainOver } from '../../membership/index.ts'
import { hasTerminal, type OfferedTask, type OfferRecord, type StopCause } from '../../task/index.ts'
import { NEVER_DUE } from './attempt-leases.ts'

type OrderedEnd = 'drain-deadline' | 'quarantined'

export class AttemptWatch {
  private readonly clock: Clock
  private readonly adminState: () => AdminState
  /** `tick` has nothing to do before this time, unless an admin order arrives. */
  readonly dueAt: BootMs

  constructor(clock: Clock, adminState: () => AdminState, { deadlineAt = NEVER_DUE }: OfferRecord) {
    this.clock = clock
    this.adminState = adminState
    this.dueAt = deadlineAt
  }

  /** Whether the node may keep a lease: it is neither quarantined nor retired. */
  get mayRenew(): boolean {
    const { isQuarantined, isRetired } = this.adminState()
    return !isQuarantined && !isRetired
  }

  /** The cause to report when a lease is lost now. */
  get leaseLost(): 'lease-lost' | 'quarantined' {
    return this.mayRenew ? 'lease-lost' : 'quarantined'
  }

  /** The reason why nothing may start now. */
  private get barredBy(): OrderedEnd | undefined {
    if (isDrainOver(this.adminState(), this.clock.wall())) return 'drain-deadline'
    return this.mayRenew ? undefined : 'quarantined'
  }

  /** @param isUnderWay whether an execution has started. */
  tick(now: BootMs, { record, isSaving }: OfferedTask, isUnderWay: boolean): StopCause | undefined {
    if (record.stopCause !== undefined && !isSaving) return undefined
    if (now >= this.dueAt) return 'deadline'
    if (!isUnderWay) return undefined
    const cause = this.barredBy
    // A quarantined node renews nothing, but work under a lease may use the rest of that lease.
    return cause === 'quarantined' && record.leaseId !== undefined && !isOpenTo(record) ? undefined : cause
  }
}

/** A terminal lets its user start new work at any time, so quarantine ends terminal tasks at once. */
const isOpenTo = ({ work }: OfferRecord): boolean => work !== undefined && hasTerminal(work)
