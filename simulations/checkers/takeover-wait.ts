/**
 * A leader that took over waits for leases that it does not know (ADR 0050). The wait that the node has recorded is in the new
 * log as a lease, and while it lasts, only keys of tasks are granted. So P1 holds also for leases that the new log lacks,
 * which are too rare to be found by their executions.
 */
import type { PeerId } from '../../src/base/index.ts'
import type { Observation } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import type { Checker, Sink } from './checker.ts'
import type { Takeovers } from './takeovers.ts'

const KEY = 'takeover'

export class TakeoverWait implements Checker {
  readonly name = 'takeover-wait'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly takeovers: Takeovers

  constructor(sink: Sink, leases: AppliedLeases, takeovers: Takeovers) {
    this.sink = sink
    this.leases = leases
    this.takeovers = takeovers
  }

  observe(observation: Observation): void {
    if (observation.type === 'takeover-waived') {
      const { node, waitMs, atMs } = observation
      if (waitMs > 0 && !this.waits(this.takeovers.logAt(node)))
        this.report(`leads after its takeover without waiting for ${waitMs} ms`, node, atMs)
    }
    if (observation.type === 'lease-granted' && this.leases.isFirstApply(observation)) {
      const { node, key, index, atMs } = observation
      if (!key.startsWith('task:') && this.waits(index))
        this.report(`grants ${key}, although it waits for leases from before the takeover`, node, atMs)
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private waits(index: number): boolean {
    return this.leases.all(index).some(({ key }) => key === KEY)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
