/** Decides when a machine that the mesh has woken suspends again. Times are those of the boot clock. */

import { LIMITS } from '../../../base/index.ts'

export class IdleTimer {
  /** When the machine last booted or resumed. */
  private upAt = 0
  /** When the machine was last in use. `undefined` unless the mesh woke the machine. */
  private usedAt: number | undefined

  get isWokenByMesh(): boolean {
    return this.usedAt !== undefined
  }

  resumed(now: number): void {
    this.upAt = now
    this.usedAt = undefined
  }

  /** Marks this machine as woken by the mesh when a peer reports a magic packet. Ignored after a long uptime: it was unreachable, not asleep. */
  packetReported(now: number): void {
    if (now - this.upAt <= LIMITS.wakeWaitMsMax) this.usedAt = now
  }

  used(now: number): void {
    if (this.isWokenByMesh) this.usedAt = now
  }

  /** @param idleMs 0 means never suspend. */
  isDue(now: number, idleMs: number): boolean {
    return idleMs > 0 && this.usedAt !== undefined && now - this.usedAt >= idleMs
  }

  suspended(): void {
    this.usedAt = undefined
  }
}
