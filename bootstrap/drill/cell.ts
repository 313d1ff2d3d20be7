/** One cell of the table: a task with one fault at one step of its lifecycle, and the facts about what happened. */

import { join } from 'node:path'
import type { LeaseView, TaskDetailView } from '../../src/node/control/index.ts'
import { IMAGE } from '../testbeds/containers/engine-lab.ts'
import { outputAt, taskAt, whatIsLeft } from './after-task.ts'
import type { Roles, Stage } from './drill-mesh.ts'
import type { Fault } from './faults.ts'
import { RunLimits } from './run-limits.ts'
import type { Step } from './steps.ts'
import { SubmissionProcess } from './submission-process.ts'
import { type ExecutionLifecycle, TaskLifecycle } from './task-lifecycle.ts'
import { becomes, until } from './waiting.ts'

/** A task reaches each step within a second, or within ten on a busy machine. */
export const REACHED_WITHIN_MS = 20_000
/**
 * Time for the task to end after the fault, in multiples of the TTL. An abandoned lease takes one to expire, and a
 * second attempt has a lease of its own.
 */
export const ENDS_WITHIN_TTLS = 4
/** Additional time for elections, dials and processes on a busy machine. */
export const TIMEOUT_MS = 15_000

/** The facts about a cell. `judge.ts` decides whether they are acceptable. */
export interface CellFacts {
  readonly step: Step
  readonly fault: Fault
  readonly roles: { readonly submitter: string; readonly worker: string; readonly third: string }
  readonly taskId: string | undefined
  /** The task as the submitter reports it; undefined when the submitter does not know it. */
  readonly task: TaskDetailView | undefined
  readonly executions: readonly ExecutionLifecycle[]
  /** The output that the submitter has stored, of all executions. */
  readonly output: string
  readonly cli: { readonly exitCode: number | undefined; readonly results: number }
  /** Processes of the task that still exist. */
  readonly leftovers: readonly number[]
  readonly leasesLeft: readonly LeaseView[]
  /** Nodes that ended without being told to. */
  readonly nodesEnded: readonly string[]
  /** Processes that ran when they had to be over, or when the mesh had said so. */
  readonly overdue?: readonly number[]
  readonly isInContainer?: boolean
  readonly tookMs: number
}

export interface Cell {
  readonly step: Step
  readonly fault: Fault
}

/** @throws DrillFailure when the step was not reached, or the mesh did not recover. */
export async function runCell(
  { step, fault }: Cell,
  { mesh, ttlMs, folder, containers }: Stage,
): Promise<CellFacts> {
  const roles = await mesh.whole()
  const startedAt = performance.now()
  const lifecycle = new TaskLifecycle(join(folder, 'life'))
  await containers?.lab.give(folder)
  const { submitter, worker } = roles
  const holder = roles[step.at]
  holder.holds.arm(step.hook)
  if (step.ends) lifecycle.finish()
  const cli = new SubmissionProcess(
    step,
    submitter,
    worker.name,
    lifecycle,
    containers && ['--image', IMAGE, '--path', 'drill'],
  )
  try {
    await reachStep(step, roles, lifecycle, cli)
    const limits = new RunLimits()
    const { mustBeOver, wasUnguarded } = limits
    const release = (): void => holder.holds.release(step.hook)
    await fault.happens({ ...roles, ttlMs, containers, mustBeOver, wasUnguarded, release })
    lifecycle.finish()
    const withinMs = ttlMs * ENDS_WITHIN_TTLS + TIMEOUT_MS
    let task: TaskDetailView | undefined
    const nodesEnded: string[] = []
    await becomes(async () => {
      nodesEnded.push(...(await mesh.restartEnded()))
      task = await taskAt(roles, cli.taskId)
      return task?.endedUnixMs !== undefined
    }, withinMs)
    cli.askForEnd()
    await becomes(() => cli.exitCode !== undefined, TIMEOUT_MS)
    return {
      step,
      fault,
      roles: { submitter: submitter.name, worker: worker.name, third: roles.third.name },
      taskId: cli.taskId,
      task,
      ...(await whatIsLeft(roles, cli.taskId, withinMs)),
      executions: lifecycle.executions(),
      output: await outputAt(roles, cli.taskId),
      cli: { exitCode: cli.exitCode, results: cli.results },
      nodesEnded,
      overdue: limits.overdue(lifecycle.executions(), task),
      isInContainer: containers !== undefined,
      tookMs: Math.round(performance.now() - startedAt),
    }
  } finally {
    cli.kill()
    lifecycle.finish()
  }
}

async function reachStep(
  step: Step,
  roles: Roles,
  lifecycle: TaskLifecycle,
  cli: SubmissionProcess,
): Promise<void> {
  if (step.cancels) {
    await until('the command runs', REACHED_WITHIN_MS, () => lifecycle.hasBegun && cli.taskId !== undefined)
    cli.cancel()
  }
  const { holds } = roles[step.at]
  await until(`step "${step.name}"`, REACHED_WITHIN_MS, () => holds.isReached(step.hook))
  await until('the task has a name', REACHED_WITHIN_MS, () => cli.taskId !== undefined)
}
