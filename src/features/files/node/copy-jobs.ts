/**
 * Copies to this machine, for its own user and for other nodes. A job lives as long as its node asks about it. A node that asks about a job that has
 * ended meanwhile starts it anew, and only what is missing travels.
 */

import { CodedError, LIMITS, type NodeId, type PeerId } from '../../../base/index.ts'
import {
  CHECK_MS,
  type EventSink,
  type RuleContext,
  refusalToServe,
  type StopTimer,
  sleep,
} from '../../../node/index.ts'
import { IncomingCopy, type IncomingCopyInit } from './incoming-copy.ts'
import { COPY, type CopyAnswer, type CopyJob, END_COPY } from './messages.ts'

/** An answer waits this long for the end of the copy, so that small files need no second request. */
const PATIENCE_MS = 250

type CopyJobsInit = IncomingCopyInit & RuleContext & { readonly events: EventSink }

interface Job {
  readonly copy: IncomingCopy
  readonly stopChecks: StopTimer
  askedAt: number
}

export class CopyJobs {
  private readonly init: CopyJobsInit
  private readonly jobs = new Map<string, Job>()

  constructor(init: CopyJobsInit) {
    this.init = init
    init.rpc.handle(COPY, async (request, from) => {
      const job = this.jobs.get(keyOf(from, request.id)) ?? this.begin(from, request)
      job.askedAt = init.scheduler.now()
      await Promise.race([job.copy.ended, sleep(init.scheduler, PATIENCE_MS)])
      return job.copy.state
    })
    init.rpc.handle(END_COPY, ({ id }, from) => {
      this.end(keyOf(from, id), cancelled())
      return {}
    })
  }

  stop(): void {
    for (const key of [...this.jobs.keys()]) this.end(key, new CodedError('node.stopping'))
  }

  /** @throws CodedError `files.not_lent`, `files.barred`, `limit.exceeded` */
  private begin(from: PeerId, request: CopyJob): Job {
    const { scheduler } = this.init
    const refusal = this.refusal(from, false)
    if (refusal !== undefined) throw refusal
    if (this.jobs.size >= LIMITS.copiesMax)
      throw new CodedError('limit.exceeded', {
        what: 'the number of simultaneous copies to one machine',
        got: this.jobs.size + 1,
        max: LIMITS.copiesMax,
      })
    const key = keyOf(from, request.id)
    const stopChecks = scheduler.every(CHECK_MS, () => this.check(key, from))
    const job = { copy: new IncomingCopy(this.init, request), stopChecks, askedAt: scheduler.now() }
    this.jobs.set(key, job)
    if (from !== this.init.transport.self) void job.copy.ended.then(() => this.record(from, job.copy.state))
    return job
  }

  private record(from: PeerId, { copied, place }: CopyAnswer): void {
    const { events, nameOf } = this.init
    if (copied === undefined) return
    events.record({
      ...{ kind: 'link', type: 'link:files_written', node: nameOf(from) as NodeId },
      detail: { path: place },
    })
  }

  private refusal(from: PeerId, isOpen: boolean): CodedError | undefined {
    return from === this.init.transport.self ? undefined : refusalToServe(this.init, 'files', from, isOpen)
  }

  private check(key: string, from: PeerId): void {
    const job = this.jobs.get(key)
    const refusal = this.refusal(from, true)
    // The job stays, so that its node hears why it has ended.
    if (refusal !== undefined) job?.copy.stop(refusal)
    const unaskedMs = this.init.scheduler.now() - (job?.askedAt ?? 0)
    if (unaskedMs > LIMITS.copyUnaskedMsMax) this.end(key, cancelled())
  }

  private end(key: string, reason: CodedError): void {
    const job = this.jobs.get(key)
    job?.stopChecks()
    job?.copy.stop(reason)
    this.jobs.delete(key)
  }
}

const cancelled = (): CodedError => new CodedError('operation.cancelled', { what: 'the copy' })
const keyOf = (peer: PeerId, id: string): string => `${peer} ${id}`
