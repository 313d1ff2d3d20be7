/**
 * Tells the owner's programs from guests at the node's ports on loopback. A guest has the node's account and can clear its environment,
 * but it cannot leave its pid namespace. So a caller counts as a guest unless the kernel shows that it is something else.
 */

import type { Socket } from 'node:net'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import { isHeldInOwnNamespace, otherEndOf } from '../../../os/index.ts'

/** Namespaces are checked for at least this long after the last guest, which may not have been proven terminated. */
const AFTER_MS = 10_000

export class Callers {
  private readonly scheduler: Scheduler
  private readonly isGuestRunning: () => boolean
  private stopWatching: StopTimer | undefined
  private wasIdle = false
  private hasGuestRun = false
  /** A connection keeps its verdict, also when the guest has ended. */
  private readonly verdicts = new WeakMap<Socket, Promise<boolean>>()

  constructor(scheduler: Scheduler, isGuestRunning: () => boolean) {
    this.scheduler = scheduler
    this.isGuestRunning = isGuestRunning
  }

  /** Call this before the command of a guest starts. */
  guestStarts(): void {
    this.hasGuestRun = true
    this.wasIdle = false
    this.stopWatching ??= this.scheduler.every(AFTER_MS, () => {
      const isIdle = !this.isGuestRunning()
      if (isIdle && this.wasIdle) this.stop()
      this.wasIdle = isIdle
    })
  }

  stop(): void {
    this.stopWatching?.()
    this.stopWatching = undefined
  }

  mayBeGuest(socket: Socket): Promise<boolean> {
    const verdict = this.verdicts.get(socket) ?? this.judge(socket)
    this.verdicts.set(socket, verdict)
    return verdict
  }

  private async judge(socket: Socket): Promise<boolean> {
    if (!this.hasGuestRun) return false
    const isWatching = this.stopWatching !== undefined
    // The kernel's table can skip a row while other sockets come and go.
    const client = (await otherEndOf(socket)) ?? (await otherEndOf(socket))
    // The kernel goes on sending what a program has written before its end.
    if (client === undefined) return true
    return isWatching && client.uid === process.geteuid?.() && !(await isHeldInOwnNamespace(client.inode))
  }
}
