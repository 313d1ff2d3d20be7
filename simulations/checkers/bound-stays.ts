/**
 * The promise behind a bound attempt (ADR 0070). A submitter tells a worker that an attempt is bound only when its journal
 * says so. After that, a detached task starts nowhere else while its command exists, even if the worker
 * sleeps and so executes nothing.
 */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { LeaseOrNone } from '../work-facts.ts'
import type { BoundAttempts } from './bound-attempts.ts'
import type { Checker, Sink } from './checker.ts'
import { attemptOf } from './journal-first.ts'
import { keyOfTask } from './terminated-at-end.ts'

export class BoundStays implements Checker {
  readonly name = 'bound-stays'
  private readonly sink: Sink
  private readonly bound: BoundAttempts
  /** The newest command of each task, while it exists. */
  private readonly open = new Map<ScopeKey, { readonly node: PeerId; readonly leaseId: LeaseOrNone }>()

  constructor(sink: Sink, bound: BoundAttempts) {
    this.sink = sink
    this.bound = bound
  }

  observe(observation: Observation): void {
    if (observation.type === 'task-said') this.said(observation)
    else if (observation.type === 'command-spawned') this.spawned(observation)
    else if (
      observation.type === 'command-gone' &&
      this.open.get(observation.key)?.leaseId === observation.leaseId
    )
      this.open.delete(observation.key)
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private said(said: Observed<'task-said'>): void {
    const { word, task, leaseId, node, atMs } = said
    const isPromise = word.kind === 'bind' || (word.kind === 'offer' && word.isBound === true)
    if (isPromise && !this.bound.has(keyOfTask(task), leaseId))
      this.report(`says that ${attemptOf(said)} is bound, which its journal does not`, node, atMs)
  }

  private spawned({ key, leaseId, node, atMs }: Observed<'command-spawned'>): void {
    const before = this.open.get(key)
    this.open.set(key, { node, leaseId })
    if (
      before !== undefined &&
      this.bound.isDetached(key, before.leaseId) &&
      !this.bound.isOnDoubledWorker(before)
    )
      this.report(
        `starts ${key}, whose command is bound to ${before.node} and still exists there`,
        node,
        atMs,
      )
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
