/** Decides when a machine that the mesh has woken suspends again. Times are those of the boot clock. */

import { LIMITS } from '../../../base/index.ts'

export class IdleTimer {
  /** The machine has booted or resumed at this time. */
  private upAt = 0
  /** Set only while the machine is awake because of the mesh. */
  private usedAt: number | undefined

  get isWokenByMesh(): boolean {
    return this.usedAt !== undefined
  }

  resumed(now: number): void {
    this.upAt = now
    this.usedAt = undefined
  }

  /** Another node has had the magic packet sent. A machine that has been up for longer was only out of its reach. */
  packetReported(now: number): void {
    if (now - this.upAt <= LIMITS.wakeWaitMsMax) this.usedAt = now
  }

  used(now: number): void {
    if (this.isWokenByMesh) this.usedAt = now
  }

  /** @param idleMs 0: never. */
  isDue(now: number, idleMs: number): boolean {
    return idleMs > 0 && this.usedAt !== undefined && now - this.usedAt >= idleMs
  }

  suspended(): void {
    this.usedAt = undefined
  }
}
