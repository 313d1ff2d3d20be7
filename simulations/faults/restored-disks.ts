/**
 * Disks that are replaced by an older copy (fault `disk-restore`), under the conditions in which a mesh promises to
 * survive that (ADR 0027):
 *
 * - The other machines have been on since the copy was made, so they remember what the disk had.
 * - They have a leader without the restored machine, which takes a majority of sound disks.
 * - Nothing else fails until the restored machine has met all others, or has noticed the loss from what one of them
 *   told it.
 *
 * After that everything may fail again. Where the conditions do not hold, the disk is not replaced.
 */

import type { Machine } from '../world/machine.ts'
import type { MemoryDisk } from '../world/memory-disk.ts'
import type { World } from '../world/world.ts'

const POLL_MS = 50

export interface Restore {
  /** Time from the copy until it replaces the disk. */
  readonly afterMs: number
  /** How long the machine is then off, at least. */
  readonly forMs: number
}

export class RestoredDisks {
  private readonly world: World
  /** Ends all other lasting faults. */
  private readonly endOtherFaults: () => void
  private readonly mayLoseItsLog: (machine: Machine) => boolean
  /** A restored machine that has not yet met the others. */
  private restored: Machine | undefined

  constructor(
    world: World,
    init: { readonly endOtherFaults: () => void; readonly mayLoseItsLog: (machine: Machine) => boolean },
  ) {
    this.world = world
    this.endOtherFaults = init.endOtherFaults
    this.mayLoseItsLog = init.mayLoseItsLog
  }

  /** Whether other faults have to wait. */
  get excludesOtherFaults(): boolean {
    return this.restored !== undefined
  }

  /** The machine starts only when the others are ready for it. */
  isHeldBack(machine: Machine): boolean {
    return machine === this.restored
  }

  copy(machine: Machine, { afterMs, forMs }: Restore): void {
    if (machine.running === undefined) return
    const copy = machine.disk.copy()
    const lives = new Map(this.othersOf(machine).map((other) => [other, other.life]))
    this.world.queue.after(afterMs, () => {
      const isRemembered = this.othersOf(machine).every(
        (other) => other.running !== undefined && lives.get(other) === other.life,
      )
      if (isRemembered && !this.excludesOtherFaults && this.mayLoseItsLog(machine))
        this.putBack(machine, copy, forMs)
    })
  }

  private putBack(machine: Machine, copy: MemoryDisk, forMs: number): void {
    this.restored = machine
    this.endOtherFaults()
    machine.restore(copy)
    this.world.queue.after(forMs, () => this.startWhenLed(machine))
  }

  private startWhenLed(machine: Machine): void {
    const leader = this.world.leader()
    if (leader?.running?.authority.governs !== true) {
      this.world.queue.after(POLL_MS, () => this.startWhenLed(machine))
      return
    }
    machine.start()
    this.watch(machine)
  }

  private watch(machine: Machine): void {
    if (this.hasMetAll(machine)) this.restored = undefined
    else this.world.queue.after(POLL_MS, () => this.watch(machine))
  }

  private hasMetAll(machine: Machine): boolean {
    const { running } = machine
    if (running === undefined) return false
    if (running.disks.reason !== undefined) return true
    const { network } = this.world
    return this.othersOf(machine).every(
      ({ peer, isUp }) =>
        !isUp ||
        (network.endAt(machine.peer, peer) !== undefined && running.disks.untilMet(peer) === undefined),
    )
  }

  private othersOf(machine: Machine): readonly Machine[] {
    return this.world.machines.filter((other) => other !== machine)
  }
}
