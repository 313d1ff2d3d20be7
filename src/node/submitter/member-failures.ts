/** Finds the machines on which the members of an array fail while they run well elsewhere. Failing fast, those would take most members. */

import type { PeerId } from '../../base/index.ts'

const FAILURES_MAX = 3
/** The members may have caused the failures, so the machine gets another one after 4, 16, 64, … have completed elsewhere. */
const PROBE_BASE = 4
/** It also gets one when no member has run for this time, and then for four times as long, because the other machines may be taken for days. */
const IDLE_MS = 5000

export class MemberFailures {
  /** The failures since each machine's last success, and how many members had completed before the first. */
  private readonly streaks = new Map<
    PeerId,
    { readonly failures: number; readonly completedBefore: number }
  >()
  private completed = 0
  private lastEndAt = 0

  record(peer: PeerId, isCompleted: boolean, now: number): void {
    this.lastEndAt = now
    const { failures = 0, completedBefore = this.completed } = this.streaks.get(peer) ?? {}
    if (isCompleted) this.completed += 1
    this.streaks.set(
      peer,
      isCompleted
        ? { failures: 0, completedBefore: this.completed }
        : { failures: failures + 1, completedBefore: failures > 0 ? completedBefore : this.completed },
    )
  }

  /** @param listBusy the machines that have a member now. @returns the failures in a row of each machine to avoid. */
  listAvoided(listBusy: () => readonly PeerId[], now: number): ReadonlyMap<PeerId, number> {
    const failing = [...this.streaks].flatMap(([peer, { failures, completedBefore }]) =>
      failures >= FAILURES_MAX &&
      this.completed - completedBefore < PROBE_BASE ** (failures - FAILURES_MAX + 1) &&
      (now - this.lastEndAt < computeIdleMs(failures) || listBusy().length > 0)
        ? [[peer, failures] as const]
        : [],
    )
    const isWell = (peer: PeerId): boolean => (this.streaks.get(peer)?.failures ?? 0) < FAILURES_MAX
    return new Map(failing.length > 0 && [...this.streaks.keys(), ...listBusy()].some(isWell) ? failing : [])
  }
}

const computeIdleMs = (failures: number): number => IDLE_MS * PROBE_BASE ** (failures - FAILURES_MAX)
