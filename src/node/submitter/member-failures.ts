/** Finds the machines on which the members of an array fail while they run well elsewhere. Failing fast, those would take most members. */

import type { PeerId } from '../../base/index.ts'

const FAILURES_MAX = 3
/** The members may have caused the failures, so the machine gets another one after 4, 16, 64, … have completed elsewhere. */
const PROBE_BASE = 4

export class MemberFailures {
  /** The failures since each machine's last success, and how many members had completed before the first. */
  private readonly streaks = new Map<
    PeerId,
    { readonly failures: number; readonly completedBefore: number }
  >()
  private completed = 0

  record(peer: PeerId, isCompleted: boolean): void {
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
  listAvoided(listBusy: () => readonly PeerId[]): ReadonlyMap<PeerId, number> {
    const failing = [...this.streaks].flatMap(([peer, { failures, completedBefore }]) =>
      failures >= FAILURES_MAX &&
      this.completed - completedBefore < PROBE_BASE ** (failures - FAILURES_MAX + 1)
        ? [[peer, failures] as const]
        : [],
    )
    const isWell = (peer: PeerId): boolean => (this.streaks.get(peer)?.failures ?? 0) < FAILURES_MAX
    return new Map(failing.length > 0 && [...this.streaks.keys(), ...listBusy()].some(isWell) ? failing : [])
  }
}
