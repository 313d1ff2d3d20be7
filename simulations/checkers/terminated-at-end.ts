/**
 * A user who was told the final result of a task may reuse the machine, so nothing of the task runs at that time or
 * later (P3, P4). That includes an acknowledged cancel. As for `SingleOwner`, clock rates must keep their bound.
 *
 * A takeover does not wait for a machine that it could not reach. So a submitter that has followed the new log before its worker
 * cannot know when the command ends (ADR 0050). `docs/promises.md` names this exception, and `SingleOwner` makes it too.
 */
import type { PeerId, ScopeKey, TaskId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import type { Takeovers } from './takeovers.ts'

export class TerminatedAtEnd implements Checker {
  readonly name = 'quiet-at-end'
  private readonly sink: Sink
  private readonly takeovers: Takeovers
  private readonly running = new Map<string, Observed<'execution-started'> & { readonly log: number }>()
  private readonly settled = new RecentMap<ScopeKey, string>(REMEMBERED_ENDED_MAX)

  constructor(sink: Sink, takeovers: Takeovers) {
    this.sink = sink
    this.takeovers = takeovers
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'execution-started': {
        const { key, execution, node, atMs } = observation
        this.running.set(execution, { ...observation, log: this.takeovers.logAt(node) })
        const state = this.settled.get(key)
        if (state !== undefined)
          this.report(`${execution} starts after ${key} was reported as ${state}`, node, atMs)
        return
      }
      case 'execution-ended':
        this.running.delete(observation.execution)
        return
      case 'task-settled':
        return this.settles(observation)
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private settles({ node: submitter, task, state, mayBeRunning, atMs }: Observed<'task-settled'>): void {
    if (mayBeRunning === true) return
    const key = keyOfTask(task)
    this.settled.set(key, state)
    const { takeovers } = this
    const isExcepted = (worker: PeerId, log: number): boolean =>
      takeovers.logAt(worker) > log &&
      takeovers.isWaived(worker, log) &&
      takeovers.changedLogAtMs(worker) > takeovers.changedLogAtMs(submitter)
    for (const { key: other, execution, node, log } of this.running.values())
      if (other === key && !isExcepted(node, log))
        this.report(`${execution} still runs when ${key} is reported as ${state}`, node, atMs)
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}

export const keyOfTask = (task: TaskId): ScopeKey => `task:${task}` as ScopeKey
