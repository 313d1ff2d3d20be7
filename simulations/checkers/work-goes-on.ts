/**
 * Work goes on, whichever other machines are off (P10). It judges tasks whose user has asked for neither `local` nor `none`:
 *
 * - No lease ends a detached task that names its machine or has `--fallback wait`.
 * - No lease ends any other such task while its submitter and its worker are undisturbed.
 * - A task that names an undisturbed machine starts soon.
 */
import type { PeerId, ScopeKey } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import { type Checker, REMEMBERED_ENDED_MAX, RecentMap, type Sink } from './checker.ts'
import { keyOfTask } from './terminated-at-end.ts'

/** After a fault, two machines have found each other again within this time. */
const RECOVERY_MS = 6000
/** Longer than the wait for a leader that has just gone. */
const START_MS = 7000

type Wish = Observed<'task-wished'>

export class WorkGoesOn implements Checker {
  readonly name = 'work-goes-on'
  private readonly sink: Sink
  private readonly wishes = new RecentMap<ScopeKey, Wish>(REMEMBERED_ENDED_MAX)
  /** Tasks that name a machine and have not started, the oldest first. */
  private readonly unstarted = new Map<ScopeKey, Wish>()
  /** When the last fault of each machine ends, or has ended. */
  private readonly calmFromMs = new Map<PeerId, number>()
  private readonly beganMs = new Map<PeerId, number>()
  private readonly down = new Set<PeerId>()

  constructor(sink: Sink) {
    this.sink = sink
  }

  observe(observation: Observation): void {
    this.judgeStarts(observation.atMs)
    switch (observation.type) {
      case 'disturbed':
        return this.disturb(observation.node, observation.atMs + observation.forMs)
      case 'life-ended':
        this.down.add(observation.node)
        return
      case 'life-began':
        this.down.delete(observation.node)
        this.beganMs.set(observation.node, observation.atMs)
        return this.disturb(observation.node, observation.atMs)
      case 'task-wished':
        this.wishes.set(keyOfTask(observation.task), observation)
        if (observation.on !== undefined) this.unstarted.set(keyOfTask(observation.task), observation)
        return
      case 'command-spawned':
        this.unstarted.delete(observation.key)
        return
      case 'task-finished':
        this.unstarted.delete(keyOfTask(observation.task))
        return
      case 'command-gone':
        return observation.isLeaseOver ? this.endedByLease(observation) : undefined
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private endedByLease({ key, node, atMs }: Observed<'command-gone'>): void {
    const wish = this.wishes.get(key)
    if (wish === undefined) return
    const isAlwaysBound = !wish.attached && (wish.on !== undefined || wish.waits)
    // A restarted submitter binds nothing until a copy of it would have been noticed.
    const isInherited = (this.beganMs.get(wish.node) ?? 0) > wish.atMs
    const wasCalm = !isInherited && this.isCalm([wish.node, node], atMs - wish.leaseTtlMs - RECOVERY_MS)
    if (isAlwaysBound || wasCalm)
      this.report(`the end of a lease has ended the command of ${key}`, node, atMs)
  }

  private judgeStarts(nowMs: number): void {
    for (const [key, { node, on = node, atMs }] of this.unstarted) {
      if (nowMs < atMs + START_MS) return
      this.unstarted.delete(key)
      if (this.isCalm([node, on], atMs - RECOVERY_MS))
        this.report(
          `${key} has not started on ${on}, although the two machines reach each other`,
          node,
          nowMs,
        )
    }
  }

  private isCalm(nodes: readonly PeerId[], sinceMs: number): boolean {
    return nodes.every((node) => !this.down.has(node) && (this.calmFromMs.get(node) ?? 0) <= sinceMs)
  }

  private disturb(node: PeerId, untilMs: number): void {
    this.calmFromMs.set(node, Math.max(untilMs, this.calmFromMs.get(node) ?? 0))
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
