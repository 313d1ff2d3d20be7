/**
 * The submitter's own lease of an attached task (ADR 0013). A worker executes only within the span that its submitter
 * gave it: `T·(1−ρ)` on the worker's clock, from the reading in the offer or from the sending of a renewal that was answered.
 * A submitter executes the task at home without the authority only when no worker has such a span, or the worker has
 * reported that it is terminated. A detached task is never executed without a lease, unless it is bound.
 *
 * The span does not begin when the offer is sent, because a slow disk can delay an offer as a slow network can (ADR 0017).
 * Both rules use the same end: from the moment at which the submitter may start, any execution at the worker is a violation.
 */
import type { PeerId, ScopeKey, TaskId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { LeaseOrNone } from '../work-facts.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import type { Clocks } from './clocks.ts'
import { keyOfTask } from './terminated-at-end.ts'

/** Tolerance for rounding errors in sums of clock readings. */
const ROUNDING_MS = 0.001

interface Attempt {
  readonly submitter: PeerId
  readonly worker: PeerId
  readonly leaseId: LeaseOrNone
  readonly ttlMs: number
  /** When each request was first sent, on the worker's clock. */
  readonly sentMs: Map<number, number>
  /** End of the span, on the worker's clock. */
  untilMs: number
  /** The worker has reported that nothing of the attempt runs. */
  isOver: boolean
}

export class AttachedSpan implements Checker {
  readonly name = 'attached-span'
  private readonly sink: Sink
  private readonly clocks: Clocks
  private readonly driftRatio: number
  /** The attempts of each key, the newest last. */
  private readonly attempts = new RecentMap<string, Attempt[]>(REMEMBERED_ENDED_MAX)
  private readonly detached = new RecentMap<ScopeKey, true>(REMEMBERED_ENDED_MAX)
  /** Machines that were copied. A reading may come from the copy's clock, so their spans count from the sending. */
  private readonly doubled = new Set<PeerId>()
  private readonly running = new Map<string, Observed<'execution-started'>>()

  constructor(sink: Sink, clocks: Clocks, driftRatio: number) {
    this.sink = sink
    this.clocks = clocks
    this.driftRatio = driftRatio
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'task-recorded':
        if (!observation.attached) this.detached.set(keyOfTask(observation.task), true)
        return
      case 'doubled':
        this.doubled.add(observation.node)
        return
      case 'task-said':
        return this.said(observation)
      case 'execution-started':
        this.running.set(observation.execution, observation)
        return this.started(observation)
      case 'execution-ended': {
        const started = this.running.get(observation.execution)
        this.running.delete(observation.execution)
        if (started !== undefined) this.judge(started, observation.atMs)
        return
      }
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private said({ node, to, task, leaseId, word, atMs }: Observed<'task-said'>): void {
    switch (word.kind) {
      case 'offer': {
        if (word.attachedTtlMs === undefined || this.find(task, leaseId) !== undefined) return
        const offeredMs = this.clocks.localMs(to, atMs)
        const fromMs = this.doubled.has(to) ? offeredMs : Math.min(offeredMs, word.readingMs ?? offeredMs)
        const attempt: Attempt = {
          submitter: node,
          worker: to,
          leaseId,
          ttlMs: word.attachedTtlMs,
          sentMs: new Map(),
          untilMs: fromMs + word.attachedTtlMs * (1 - this.driftRatio),
          isOver: false,
        }
        const key = keyOfTask(task)
        this.attempts.set(key, [...(this.attempts.get(key) ?? []), attempt])
        return
      }
      case 'renew': {
        const sent = this.find(task, leaseId)?.sentMs
        if (sent !== undefined && !sent.has(word.sequence))
          sent.set(word.sequence, this.clocks.localMs(node, atMs))
        return
      }
      case 'renewed': {
        const attempt = this.find(task, leaseId)
        const sentMs = attempt?.sentMs.get(word.sequence)
        if (attempt === undefined || sentMs === undefined) return
        attempt.untilMs = Math.max(attempt.untilMs, sentMs + attempt.ttlMs * (1 - this.driftRatio))
        return
      }
      case 'refuse':
      case 'result': {
        const attempt = this.find(task, leaseId)
        if (attempt !== undefined) attempt.isOver = true
        return
      }
      default:
        return
    }
  }

  private started(started: Observed<'execution-started'>): void {
    const { key, leaseId, node, atMs } = started
    this.judge(started, atMs)
    if (leaseId > 0) return
    if (leaseId === 0 && this.detached.get(key) !== undefined)
      this.report(`starts ${key} without a lease, although it is detached`, node, atMs)
    for (const attempt of this.attempts.get(key) ?? []) {
      const { worker, isOver, untilMs } = attempt
      const leftMs = untilMs - this.clocks.localMs(worker, atMs)
      if (attempt.leaseId !== leaseId && worker !== node && !isOver && leftMs > 0)
        this.report(
          `starts ${key} at home; ${worker} may execute it for ${leftMs.toFixed(0)} ms under lease ${attempt.leaseId}`,
          node,
          atMs,
        )
    }
  }

  /** Checks that a running execution is still within its span. */
  private judge({ execution, key, leaseId, node }: Observed<'execution-started'>, atMs: number): void {
    const attempt = this.attempts.get(key)?.find((one) => one.leaseId === leaseId && one.worker === node)
    if (attempt === undefined) return
    const overMs = this.clocks.localMs(node, atMs) - attempt.untilMs
    if (overMs > ROUNDING_MS)
      this.report(
        `${execution} runs ${overMs.toFixed(0)} ms after the span that ${attempt.submitter} gave it`,
        node,
        atMs,
      )
  }

  private find(task: TaskId, leaseId: LeaseOrNone): Attempt | undefined {
    return this.attempts.get(keyOfTask(task))?.find((one) => one.leaseId === leaseId)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
