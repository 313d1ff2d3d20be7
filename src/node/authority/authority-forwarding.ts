/**
 * Sends requests to the leader in batches. The requests that this node makes within one turn of the event loop travel
 * in one rpc, and their proposals share one write and one commit at the leader. A batch leaves when everything that
 * arrived together with its first request was handled. With few requests, none has to wait.
 *
 * With at least `CROWD` unanswered requests, a batch waits until it is as large as the requests under way, or until
 * some of these are answered. So the requests form two halves that take turns: one is committed while the other
 * gathers. Each batch costs three machines a message, a write and a wake-up, however large it is, so fewer batches are
 * faster when the processor is the bottleneck. (A fixed pause would be too short for a busy machine, or too long for an
 * idle one.)
 *
 * At the leader itself the next half starts as soon as one is committed (`committed`), before its answers are sent,
 * because making the answers takes this machine about as long as the other half takes the other machines. A batch never
 * has more than half of all requests; otherwise one half would grow until it is all of them.
 *
 * A leader answers its own requests without a message, after the same checks as for those of other nodes.
 */

import { type ClientRequest, encodeClientRequest } from '../../authority/index.ts'
import { CodedError, LIMITS, type PeerId, toCodedError } from '../../base/index.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { Scheduler, StopTimer } from '../transport/ports.ts'
import { type AuthorityReply, PROPOSE } from './authority-protocol.ts'

/** With fewer requests under way, waiting for a larger batch costs more than it saves. */
const CROWD = 16
/** After this time the requests under way are late, and others should not wait for them. */
const COMPANY_MS_MAX = 8

const NOTHING = new Uint8Array()

/** Answers a request that this node makes of itself. Never rejects. */
export type AnswerHere = (request: ClientRequest) => Promise<AuthorityReply>

interface Waiting {
  readonly request: ClientRequest
  /** Empty for requests that this node answers itself. */
  readonly bytes: Uint8Array
  readonly timeoutMs: number
  readonly resolve: (reply: AuthorityReply) => void
  readonly reject: (error: CodedError) => void
}

export class AuthorityForwarding {
  private readonly rpc: Rpc
  private readonly scheduler: Scheduler
  private readonly self: PeerId
  private readonly answerHere: AnswerHere | undefined
  private readonly waiting = new Map<PeerId, Waiting[]>()
  /** Requests under way, to any leader. */
  private unanswered = 0
  private isLooking = false
  private cancelPause: StopTimer | undefined

  /** @param answerHere `undefined`: this peer never leads. */
  constructor(rpc: Rpc, scheduler: Scheduler, self: PeerId, answerHere?: AnswerHere) {
    this.rpc = rpc
    this.scheduler = scheduler
    this.self = self
    this.answerHere = answerHere
  }

  /** @throws CodedError as `Rpc.request`; the error with which the leader answered this request. */
  ask(leader: PeerId, request: ClientRequest, timeoutMs: number): Promise<AuthorityReply> {
    const bytes = this.answersItself(leader) ? NOTHING : encodeClientRequest(request)
    return new Promise((resolve, reject) => {
      const waiting = this.waiting.get(leader) ?? []
      this.waiting.set(leader, waiting)
      waiting.push({ request, bytes, timeoutMs, resolve, reject })
      this.pollSoon()
    })
  }

  /** Requests that this node sent to itself were committed. The waiting ones leave before the answers are made. */
  committed(): void {
    if (this.waiting.has(this.self)) this.flush()
  }

  private answersItself(leader: PeerId): boolean {
    return leader === this.self && this.answerHere !== undefined
  }

  /** Checks again after everything that has already arrived was handled. */
  private pollSoon(): void {
    if (this.isLooking) return
    this.isLooking = true
    this.scheduler.after(0, () => {
      this.isLooking = false
      this.poll()
    })
  }

  private poll(): void {
    let count = 0
    for (const waiting of this.waiting.values()) count += waiting.length
    if (count === 0) return
    const isLarge = count >= this.unanswered && !this.waiting.has(this.self)
    if (this.unanswered < CROWD || isLarge) this.flush()
    else this.cancelPause ??= this.scheduler.after(COMPANY_MS_MAX, () => this.flush())
  }

  private flush(): void {
    this.cancelPause?.()
    this.cancelPause = undefined
    for (const [leader, all] of this.waiting) {
      const waiting = this.answersItself(leader) ? all.splice(0, this.half(all.length)) : all.splice(0)
      if (all.length === 0) this.waiting.delete(leader)
      for (let first = 0; first < waiting.length; ) {
        const end = endOfBatch(waiting, first)
        void this.send(leader, waiting.slice(first, end))
        first = end
      }
    }
    if (this.waiting.size > 0) this.cancelPause = this.scheduler.after(COMPANY_MS_MAX, () => this.flush())
  }

  /**
   * How many of the waiting requests leave now. With many requests it is never more than half of them, so that one part
   * can gather while the other is under way.
   */
  private half(waiting: number): number {
    const crowd = waiting + this.unanswered
    return crowd < 2 * CROWD ? waiting : Math.ceil(crowd / 2)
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
    return this.rpc.request(leader, PROPOSE, requests, timeoutMs)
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
