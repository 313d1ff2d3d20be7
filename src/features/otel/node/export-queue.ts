/** Sends spans or log records in batches, one request at a time. Callers never wait, and an empty queue has no timer. */

import { backoffMs, LIMITS } from '../../../base/index.ts'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import type { OtlpPostResult } from './otlp-post.ts'

/** Items that arrive within this time share a request. It is also the first pause after a failure. */
const BATCH_DELAY_MS = 1000

interface ExportQueueInit {
  readonly scheduler: Pick<Scheduler, 'after'>
  /** Sends one batch to the collector. Never rejects, and settles soon after `stop` aborts. */
  readonly post: (items: readonly string[], stop: AbortSignal) => Promise<OtlpPostResult>
  /** Called when exporting fails for a new reason. */
  readonly onProblem: (why: string) => void
}

export class ExportQueue {
  readonly counts = { sent: 0, dropped: 0 }
  /** Why items were last lost or held up; reset to `undefined` once the collector has caught up. */
  problem: string | undefined
  private readonly init: ExportQueueInit
  private readonly waiting: string[] = []
  private readonly stopDeadline = new AbortController()
  private failures = 0
  private stopTimer: StopTimer | undefined
  private sending: Promise<void> | undefined
  private isStopping = false

  constructor(init: ExportQueueInit) {
    this.init = init
  }

  /** Queues all of the items or drops them all, so that a full queue never exports half a trace. */
  add(items: readonly string[]): void {
    if (this.waiting.length + items.length > LIMITS.otlpWaitingMax) {
      this.counts.dropped += items.length
      this.reportProblem(this.problem ?? 'it is too slow')
      return
    }
    this.waiting.push(...items)
    if (this.sending === undefined && this.stopTimer === undefined) this.sendAfter(BATCH_DELAY_MS)
  }

  /** Makes a last attempt to send the queued items, for at most `otlpStopMsMax`. */
  async stop(): Promise<void> {
    this.isStopping = true
    this.stopTimer?.()
    const stopTimeout = this.init.scheduler.after(LIMITS.otlpStopMsMax, () => this.stopDeadline.abort())
    await this.sending
    let pauseMs: number | undefined
    while (this.waiting.length > 0 && pauseMs === undefined && !this.stopDeadline.signal.aborted)
      pauseMs = await this.sendBatch()
    stopTimeout()
  }

  private sendAfter(delayMs: number): void {
    if (this.isStopping || this.waiting.length === 0) return
    this.stopTimer = this.init.scheduler.after(delayMs, () => {
      this.stopTimer = undefined
      this.sending = this.sendBatch().then((pauseMs) => {
        this.sending = undefined
        this.sendAfter(pauseMs ?? (this.waiting.length < LIMITS.otlpBatchMax ? BATCH_DELAY_MS : 0))
      })
    })
  }

  /** @returns the pause before the next try, if the batch has to be sent again. */
  private async sendBatch(): Promise<number | undefined> {
    const batch = this.waiting.slice(0, LIMITS.otlpBatchMax)
    const posted = await this.init.post(batch, this.stopDeadline.signal)
    if (posted.type !== 'taken') this.reportProblem(posted.why)
    else if (posted.rejected > 0) this.reportProblem('it rejected a part of them')
    else if (this.waiting.length < 2 * LIMITS.otlpBatchMax) this.problem = undefined
    if (posted.type === 'later' && this.failures < LIMITS.otlpRetriesMax) {
      this.failures += 1
      const pauseMs = backoffMs(this.failures, BATCH_DELAY_MS, LIMITS.otlpWaitMsMax)
      return Math.max(pauseMs, Math.min(posted.afterMs, LIMITS.otlpWaitMsMax))
    }
    const dropped = posted.type === 'taken' ? Math.min(posted.rejected, batch.length) : batch.length
    this.counts.dropped += dropped
    this.counts.sent += batch.length - dropped
    this.waiting.splice(0, batch.length)
    this.failures = 0
    return undefined
  }

  private reportProblem(why: string): void {
    if (why !== this.problem) this.init.onProblem(why)
    this.problem = why
  }
}
