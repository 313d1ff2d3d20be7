/**
 * Detects that this machine was suspended or this process stalled, so that the user learns that the resulting lost connections and
 * expired leases are not another node's fault.
 *
 * A late timer reveals both cases, because the boot clock counts suspended time. Every query also checks the clock, because after a
 * resume a lost connection may be noticed before the timer fires.
 */

import type { BootMs, Clock, NodeId } from '../../base/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { EventSink } from './node-events.ts'

const POLL_MS = 1000
/** The shortest gap between polls that counts as a suspend or stall. Shorter gaps can come from CPU load, and break no connection. */
const ABSENT_MS_MIN = 5000
/**
 * For this long after a suspend, failures are blamed on the suspend. By then dead connections are closed and workers
 * have reported their tasks.
 */
const EXPLAINS_MS = 30_000

interface SuspendDetectorInit {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly events: EventSink
  readonly self: NodeId
}

export class SuspendDetector {
  private readonly init: SuspendDetectorInit
  private polledAt: BootMs
  private last: { readonly ms: number; readonly endedAt: BootMs } | undefined
  private cancelPolls: StopTimer | undefined

  constructor(init: SuspendDetectorInit) {
    this.init = init
    this.polledAt = init.clock.now()
  }

  start(): void {
    this.polledAt = this.init.clock.now()
    this.cancelPolls = this.init.scheduler.every(POLL_MS, () => void this.recentMs())
  }

  stop(): void {
    this.cancelPolls?.()
    this.cancelPolls = undefined
  }

  /** The duration of a suspend or stall that ended within the last `EXPLAINS_MS`, if any. Calling this also checks for a new one. */
  readonly recentMs = (): number | undefined => {
    const now = this.init.clock.now()
    const passedMs = now - this.polledAt
    this.polledAt = now
    // Check for a gap only while the poll timer runs. Before `start` and after `stop`, gaps are normal.
    if (this.cancelPolls !== undefined && passedMs >= ABSENT_MS_MIN) this.cameBack(Math.round(passedMs), now)
    return this.last !== undefined && now - this.last.endedAt <= EXPLAINS_MS ? this.last.ms : undefined
  }

  /** The time since the last suspend or stall has ended. It is infinite if there was none. */
  awakeMs(): number {
    this.recentMs()
    return this.init.clock.now() - (this.last?.endedAt ?? Number.NEGATIVE_INFINITY)
  }

  private cameBack(ms: number, endedAt: BootMs): void {
    this.last = { ms, endedAt }
    this.init.events.record({ kind: 'node', type: 'node:slept', node: this.init.self, detail: { ms } })
  }
}
