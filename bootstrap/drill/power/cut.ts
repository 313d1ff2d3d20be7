/** One cut, as its scene uses it. A scene throws when a promise is broken. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../../src/base/index.ts'
import { isWhole } from '../household-machine.ts'
import type { Household } from './household.ts'
import type { PoweredMachine } from './machine.ts'
import type { Plan } from './plan.ts'

const POLL_MS = 100
const HELD_POLL_MS = 20

interface Outcome {
  readonly isAcknowledged: boolean
  /** Whether the operation succeeds in the end. On a machine that has kept its power, it can outlast the cut. */
  readonly succeeds: Promise<boolean>
}

export class Cut {
  readonly plan: Plan
  readonly machines: Household
  readonly random: Random
  /** A folder that no cut affects. */
  readonly outside: string
  /** Where the cut has struck. */
  moment: string | undefined
  /** What the scene last waited for. */
  step = 'the scene begins'
  private readonly signal: AbortSignal

  constructor(plan: Plan, machines: Household, logs: string, signal: AbortSignal) {
    this.plan = plan
    this.machines = machines
    this.random = new Random(plan.seed).fork()
    this.outside = join(logs, `cut-${plan.seed}`)
    this.signal = signal
    mkdirSync(this.outside)
  }

  get victim(): PoweredMachine {
    return this.machines[this.plan.victims[0]]
  }

  /** A path of the user that no other cut uses. */
  userPath(machine: PoweredMachine, name: string): string {
    return join(machine.disks[this.plan.disk].path, 'home', `${name}-${this.plan.seed}`)
  }

  async until(step: string, condition: () => boolean | Promise<boolean>, pollMs = POLL_MS): Promise<void> {
    this.step = step
    while (!(await condition())) await sleep(pollMs, undefined, { signal: this.signal })
  }

  /**
   * Cuts the power during the operation, or as soon as it resolves. The victims stay off, with their disks readable.
   *
   * @param usualCalls about how many disk calls the operation takes on the first victim.
   */
  async interrupt(usualCalls: number, operation: () => Promise<unknown>): Promise<Outcome> {
    const { progress, commitsJournal } = this.plan
    const { calls } = this.victim
    const number = progress === undefined ? 2 ** 30 : 1 + Math.floor(progress * usualCalls)
    calls.holdAt(number)
    let hasEnded = false
    const running = operation().finally(() => {
      hasEnded = true
    })
    const succeeds = running.then(
      () => true,
      () => false,
    )
    const isDue = () => hasEnded || calls.held !== undefined
    await Promise.race([succeeds, this.until('the moment of the cut', isDue, HELD_POLL_MS)])
    const isAcknowledged = hasEnded
    if (isAcknowledged) await running
    const victims = this.plan.victims.map((name) => this.machines[name])
    for (const victim of victims) victim.cutPower(commitsJournal)
    this.moment = isAcknowledged
      ? `after the acknowledgement (${number - calls.left} calls)`
      : `before call ${number} (${calls.held})`
    await Promise.all(victims.map((victim) => victim.remount()))
    return { isAcknowledged, succeeds }
  }

  async switchAllOn(): Promise<void> {
    this.step = 'the nodes start'
    await Promise.all(Object.values(this.machines).map((machine) => machine.switchOn()))
    await this.until('the mesh is whole', () => isWhole(this.machines))
  }
}
