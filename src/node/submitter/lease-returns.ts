/**
 * Releases the leases of finished tasks. No caller waits for this, so releases are batched for a few milliseconds into one request and
 * one commit at the authority, together with the next grant.
 */
import type { Scheduler } from '../transport/ports.ts'

/** How long lease releases are collected into one batch. The delay is negligible, yet a busy worker finishes ten tasks in this time. */
const COLLECT_MS = 10

export class LeaseReleaseBatcher {
  private readonly scheduler: Scheduler
  private readonly waiting: (() => void)[] = []

  constructor(scheduler: Scheduler) {
    this.scheduler = scheduler
  }

  add(release: () => void): void {
    this.waiting.push(release)
    if (this.waiting.length === 1) this.scheduler.after(COLLECT_MS, () => this.flush())
  }

  /** Sends all pending releases immediately, so that they share a request with other commands of this event loop iteration. */
  flush(): void {
    for (const release of this.waiting.splice(0)) release()
  }
}
