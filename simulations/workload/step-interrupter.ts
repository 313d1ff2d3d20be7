/** Faults that wait for a step of an attempt, and not for a time. */

import { taskId } from '../../src/base/index.ts'
import type { Machine } from '../world/machine.ts'
import type { StepName } from '../world/virtual-steps.ts'
import type { World } from '../world/world.ts'

export const INTERRUPTIONS = ['cancel', 'quarantine', 'restart', 'crash'] as const
const OUTAGE_MS = 1500

export interface StepInterruption {
  readonly step: StepName
  readonly kind: (typeof INTERRUPTIONS)[number]
  /** How often the step passes before. */
  readonly skips: number
  readonly afterMs: number
}

/** Call this before the machines start. */
export function interruptSteps(
  world: World,
  planned: readonly StepInterruption[],
  untilMs: number,
  quarantine: (machine: Machine, on: boolean) => void,
): void {
  const counts = new Map<StepName, number>()
  const interrupt = (
    worker: Machine,
    { kind, step }: StepInterruption,
    task: number | string | undefined,
  ): void => {
    world.observe({ type: 'fault', node: worker.peer, what: `${kind} during ${step}` })
    if (kind === 'cancel') return cancel(world, worker, task)
    if (kind === 'quarantine') quarantine(worker, true)
    else if (kind === 'restart') worker.stop()
    else worker.kill('process')
    world.queue.after(OUTAGE_MS, () => (kind === 'quarantine' ? quarantine(worker, false) : worker.start()))
  }
  for (const machine of world.machines)
    machine.onStep = (step, task) => {
      const count = counts.get(step) ?? 0
      counts.set(step, count + 1)
      const due = planned.find((one) => one.step === step && one.skips === count)
      if (due && world.queue.nowMs + 2 * OUTAGE_MS < untilMs)
        world.queue.after(due.afterMs, () => interrupt(machine, due, task))
    }
}

/** @param task by default, all that the worker is starting. */
function cancel(world: World, worker: Machine, task: number | string | undefined): void {
  for (const machine of world.machines)
    machine.take(() => {
      for (const one of machine.running?.submitter.unfinished() ?? []) {
        const { state, attempt, reason } = one.task.record
        const isStarting = state === 'offered' ? attempt?.peer === worker.peer : reason === 'preparing'
        if (task === undefined ? isStarting : one.task.taskId === taskId(String(task))) one.cancel()
      }
    })
}
