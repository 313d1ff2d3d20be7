/**
 * Detects whether a loopback connection comes from a guest task. A guest shares the node's account and can clear its environment, but
 * cannot leave its pid namespace. A caller counts as a guest unless the kernel shows otherwise.
 */

import type { Socket } from 'node:net'
import type { Scheduler, StopTimer } from '../../../node/index.ts'
import { findClientSocket, findSocketPid, isSocketInOwnPidNamespace } from '../../../os/index.ts'

/** Namespace checks continue at least this long after the last guest task, whose processes may still be running. */
const AFTER_MS = 10_000

export class GuestCallerDetector {
  private readonly scheduler: Scheduler
  private readonly isGuestRunning: () => boolean
  private readonly isInTrustedContainer: (pid: number) => boolean
  private stopWatching: StopTimer | undefined
  private wasIdle = false
  private hasGuestRun = false
  /** Whether each connection may be a guest's. Cached, so that the answer still holds after the guest's task has ended. */
  private readonly verdicts = new WeakMap<Socket, Promise<boolean>>()

  constructor(
    scheduler: Scheduler,
    isGuestRunning: () => boolean,
    isInTrustedContainer: (pid: number) => boolean,
  ) {
    this.isInTrustedContainer = isInTrustedContainer
    this.scheduler = scheduler
    this.isGuestRunning = isGuestRunning
  }

  /** Call this before the command of a guest starts in the machine's network. */
  guestStarts(): void {
    this.hasGuestRun = true
    this.wasIdle = false
    this.stopWatching ??= this.scheduler.every(AFTER_MS, () => {
      const isIdle = !this.isGuestRunning()
      if (isIdle && this.wasIdle) this.stop()
      this.wasIdle = isIdle
    })
  }

  /** Enables the checks if a guest task is still running from before this node restarted. */
  noticeSurvivors(): void {
    if (!this.hasGuestRun && this.isGuestRunning()) this.guestStarts()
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
    this.noticeSurvivors()
    if (!this.hasGuestRun) return false
    const isWatching = this.stopWatching !== undefined
    // Reads twice, because the kernel's socket table can skip a row while other sockets open and close.
    const client = (await findClientSocket(socket)) ?? (await findClientSocket(socket))
    // A missing client may be a guest that has exited: the kernel still delivers the data that it wrote.
    if (client === undefined) return true
    if (!isWatching || client.uid !== process.geteuid?.()) return false
    if (await isSocketInOwnPidNamespace(client.inode)) return false
    const pid = await findSocketPid(client.inode)
    return pid === undefined || !this.isInTrustedContainer(pid)
  }
}
