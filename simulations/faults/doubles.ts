/**
 * Machines that exist twice (fault `double`): a copy of a running node's folder is started on a second machine. The
 * copy must not send a vote or an acknowledgement, which `World.doubleOf` checks, and has to stop by itself.
 *
 * A mesh promises this while the other machines are on and have met the first one, because they tell both about each
 * other (ADR 0027). So no other fault strikes until the copy has stopped.
 */
import type { Machine } from '../world/machine.ts'
import type { World } from '../world/world.ts'

/** Two processes that start within a second cannot be told apart. */
const AFTER_MS = 1500
/** Several times longer than it takes when each connection lasts for less than a second. */
const STOPS_WITHIN_MS = 20_000

export class Doubles {
  private readonly world: World
  /** Ends all other lasting faults. */
  private readonly endOtherFaults: () => void
  private double: Machine | undefined

  constructor(world: World, endOtherFaults: () => void) {
    this.world = world
    this.endOtherFaults = endOtherFaults
  }

  /** Whether other faults have to wait. */
  get excludesOtherFaults(): boolean {
    return this.double !== undefined
  }

  start(machine: Machine, everyMs: number): void {
    const { queue, machines, network } = this.world
    const isKnown = machines.every(
      (other) => other === machine || (other.isUp && network.endAt(machine.peer, other.peer) !== undefined),
    )
    if (machine.running === undefined || !isKnown || this.excludesOtherFaults) return
    this.endOtherFaults()
    const double = this.world.doubleOf(machine)
    this.double = double
    queue.after(AFTER_MS, () => {
      double.start()
      this.takeTurns(machine, double, everyMs, queue.nowMs + STOPS_WITHIN_MS)
    })
  }

  private takeTurns(machine: Machine, double: Machine, everyMs: number, untilMs: number): void {
    const { network, queue, defects } = this.world
    const isLate = queue.nowMs > untilMs
    if (isLate) defects.push(`the copy of ${machine.name} still runs`)
    if (isLate || !double.isUp) {
      network.takeOver(machine)
      this.double = undefined
      return
    }
    network.takeOver(network.endpoint(machine.peer) === machine ? double : machine)
    queue.after(everyMs, () => this.takeTurns(machine, double, everyMs, untilMs))
  }
}
