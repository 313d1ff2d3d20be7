/**
 * Sends requests to the leader in batches. Requests made within one event-loop iteration travel in one RPC, and their proposals
 * share one write and one commit at the leader. A batch is sent once all input that arrived with its first request has been handled.
 * Under light load, no request waits.
 *
 * With at least `BATCHING_THRESHOLD` requests in flight, the next batch waits until it holds as many requests as are in flight, or
 * until answers arrive. So the requests form two alternating halves: one is committed while the other accumulates. Each batch costs
 * three machines a message, a write and a wake-up regardless of its size, so fewer batches are faster when the CPU is the
 * bottleneck. (A fixed delay would be too short for a busy machine, or too long for an idle one.)
 *
 * On the leader itself, the next half is sent as soon as the previous one is committed (`committed`), because building its answers
 * takes the leader about as long as the next half takes the followers. A batch never holds more than half of all requests; otherwise
 * one half would grow to absorb the other.
 *
 * A leader answers its own requests without a message, after the same checks as for other nodes.
 */

import { type ClientRequest, encodeClientRequest } from '../../authority/index.ts'
import { CodedError, LIMITS, type PeerId, toCodedError } from '../../base/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { type AuthorityReply, PROPOSE_COMMANDS_RPC } from './authority-protocol.ts'

/** With fewer requests in flight than this, waiting for a larger batch costs more than it saves. */
const BATCHING_THRESHOLD = 16
/** The longest that a batch is held back. After this time the requests in flight are overdue and not worth waiting for. */
const BATCH_DELAY_MS_MAX = 8

const NOTHING = new Uint8Array()

/** Answers this node's own request locally, without an RPC. Never rejects. */
export type LocalRequestHandler = (request: ClientRequest) => Promise<AuthorityReply>

interface Waiting {
  readonly request: ClientRequest
  /** The encoded request. Empty if this node is the leader and handles the request locally. */
  readonly bytes: Uint8Array
  readonly timeoutMs: number
  readonly resolve: (reply: AuthorityReply) => void
  readonly reject: (error: CodedError) => void
}

export class AuthorityRequestBatcher {
  private readonly rpc: Rpc
  private readonly scheduler: Scheduler
  private readonly self: PeerId
  private readonly answerHere: LocalRequestHandler | undefined
  private readonly waiting = new Map<PeerId, Waiting[]>()
  /** The number of requests in flight, to any leader. */
  private unanswered = 0
  private isPollScheduled = false
  private cancelPause: StopTimer | undefined

  /** @param answerHere `undefined` if this node never leads. */
  constructor(rpc: Rpc, scheduler: Scheduler, self: PeerId, answerHere?: LocalRequestHandler) {
    this.rpc = rpc
    this.scheduler = scheduler
    this.self = self
    this.answerHere = answerHere
  }

  /** Queues a request for the next batch to `leader`. @throws CodedError the errors of `Rpc.request`, or the leader's error for this request. */
  ask(leader: PeerId, request: ClientRequest, timeoutMs: number): Promise<AuthorityReply> {
    const bytes = this.answersItself(leader) ? NOTHING : encodeClientRequest(request)
    return new Promise((resolve, reject) => {
      const waiting = this.waiting.get(leader) ?? []
      this.waiting.set(leader, waiting)
      waiting.push({ request, bytes, timeoutMs, resolve, reject })
      this.pollSoon()
    })
  }

  /** Called when the leader's own requests have been committed. Sends the next batch before their answers are built. */
  committed(): void {
    if (this.waiting.has(this.self)) this.flush()
  }

  private answersItself(leader: PeerId): boolean {
    return leader === this.self && this.answerHere !== undefined
  }

  /** Schedules `poll` to run after all input that has already arrived has been handled. */
  private pollSoon(): void {
    if (this.isPollScheduled) return
    this.isPollScheduled = true
    this.scheduler.after(0, () => {
      this.isPollScheduled = false
      this.poll()
    })
  }

  private poll(): void {
    let count = 0
    for (const waiting of this.waiting.values()) count += waiting.length
    if (count === 0) return
    const isLarge = count >= this.unanswered && !this.waiting.has(this.self)
    if (this.unanswered < BATCHING_THRESHOLD || isLarge) this.flush()
    else this.cancelPause ??= this.scheduler.after(BATCH_DELAY_MS_MAX, () => this.flush())
  }

  private flush(): void {
    this.cancelPause?.()
    this.cancelPause = undefined
    for (const [leader, all] of this.waiting) {
      const waiting = this.answersItself(leader) ? all.splice(0, this.batchSize(all.length)) : all.splice(0)
      if (all.length === 0) this.waiting.delete(leader)
      for (let first = 0; first < waiting.length;) {
        const end = endOfBatch(waiting, first)
        void this.send(leader, waiting.slice(first, end))
        first = end
      }
    }
    if (this.waiting.size > 0) this.cancelPause = this.scheduler.after(BATCH_DELAY_MS_MAX, () => this.flush())
  }

  /** How many queued requests to send. Under load, at most half of all queued and in-flight requests, so that the two halves alternate. */
  private batchSize(waiting: number): number {
    const total = waiting + this.unanswered
    return total < 2 * BATCHING_THRESHOLD ? waiting : Math.ceil(total / 2)
  }

  private async send(leader: PeerId, batch: readonly Waiting[]): Promise<void> {
    const timeoutMs = Math.min(...batch.map((one) => one.timeoutMs))
    this.unanswered += batch.length
    try {
      const { answerHere } = this
      const replies =
        leader === this.self && answerHere !== undefined
          ? await Promise.all(batch.map(({ request }) => answerHere(request)))
          : await this.answersOf(leader, batch, timeoutMs)
      for (const [at, one] of batch.entries()) settle(one, replies[at])
    } catch (thrown) {
      for (const one of batch) one.reject(toCodedError(thrown))
    } finally {
      this.unanswered -= batch.length
      if (this.waiting.size > 0) this.pollSoon()
    }
  }

  private async answersOf(
    leader: PeerId,
    batch: readonly Waiting[],
    timeoutMs: number,
  ): Promise<readonly AuthorityReply[]> {
    const requests = batch.map(({ bytes }) => bytes)
    return this.rpc.request(leader, PROPOSE_COMMANDS_RPC, requests, timeoutMs)
  }
}

function settle(one: Waiting, reply: AuthorityReply | undefined): void {
  if (reply === undefined) {
    one.reject(new CodedError('wire.malformed', { what: 'authority replies', reason: 'one is missing' }))
  } else if (reply.type === 'error') {
    one.reject(CodedError.fromShape(reply))
  } else {
    one.resolve(reply)
  }
}

function endOfBatch(waiting: readonly Waiting[], first: number): number {
  let end = first
  for (let bytes = 0; end < waiting.length && end - first < LIMITS.forwardBatchMax; end++) {
    bytes += waiting[end]?.bytes.length ?? 0
    if (bytes > LIMITS.forwardBatchBytesMax && end > first) break
  }
  return end
}
