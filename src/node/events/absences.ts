/**
 * Notices that this machine slept or that this process stood still. The lost connections and ended leases that it finds
 * afterwards are not the fault of another node, and the owner is told so.
 *
 * A poll that comes too late shows both, because the boot clock counts suspended time. Every query polls first,
 * because after waking up the first lost connection may be noticed before the first timer runs.
 */

import type { BootMs, Clock, NodeId } from '../../base/index.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import type { EventSink } from './node-events.ts'

const POLL_MS = 1000
/** A busy machine is late by less, and no connection is lost in a shorter time. */
const ABSENT_MS_MIN = 5000
/** After this time the connections that died meanwhile are closed, and the workers have reported on their tasks. */
const EXPLAINS_MS = 30_000

interface AbsencesInit {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly events: EventSink
  readonly self: NodeId
}

export class Absences {
  private readonly init: AbsencesInit
  private polledAt: BootMs
  private last: { readonly ms: number; readonly endedAt: BootMs } | undefined
  private cancelPolls: StopTimer | undefined

  constructor(init: AbsencesInit) {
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

  /** The length of the absence that may explain current losses; `undefined`: there was none. */
  readonly recentMs = (): number | undefined => {
    const now = this.init.clock.now()
    const passedMs = now - this.polledAt
    this.polledAt = now
    // There are no polls before the start and after the stop.
    if (this.cancelPolls !== undefined && passedMs >= ABSENT_MS_MIN) this.cameBack(Math.round(passedMs), now)
    return this.last !== undefined && now - this.last.endedAt <= EXPLAINS_MS ? this.last.ms : undefined
  }

  private cameBack(ms: number, endedAt: BootMs): void {
    this.last = { ms, endedAt }
    this.init.events.record({ kind: 'node', type: 'node:slept', node: this.init.self, detail: { ms } })
  }
}
