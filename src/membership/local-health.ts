/**
 * How far this node may trust its own observations (Lifeguard §IV.A, "local health multiplier"). To a slow node all
 * others seem slow. It can notice this: its probes bring neither an answer nor a nack from the nodes that it asked,
 * others suspect it, its own timers are late, and answers take much longer than their path needs. Each of these signs
 * raises the score, and every time that this node waits is multiplied by 1 + score.
 *
 * Only prompt answers to regular probes lower the score, so it takes 2 s to fall from 1 on a LAN, and 44 s from 8. Probes
 * out of turn are most frequent when the mesh is overloaded, and would erase the score just when it is needed.
 *
 * Rejected: excluding a node that seems slow from witnessing. That would often silence the nodes that see a real
 * failure first, and a score of 8 already gives the accused member nine times as long.
 */
import type { MembershipOptions } from './options.ts'

export class LocalHealth {
  private readonly max: number
  private value = 0

  constructor({ localHealthMax }: MembershipOptions) {
    this.max = localHealthMax
  }

  /** 0 when this node is healthy. */
  get score(): number {
    return this.value
  }

  /** The multiplier for this node's failure detection timeouts. */
  get factor(): number {
    return 1 + this.value
  }

  worsen(by: number): void {
    this.value = Math.min(this.max, this.value + by)
  }

  /** Raises the score to at least `score`. */
  worsenTo(score: number): void {
    this.worsen(Math.max(0, score - this.value))
  }

  improve(): void {
    this.value = Math.max(0, this.value - 1)
  }
}
