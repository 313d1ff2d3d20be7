/** The times after which the executions of a cell must not run any more, by the boot clock. It is made just before the fault. */
import { uptime } from 'node:os'
import type { TaskDetailView } from '../../src/node/control/index.ts'
import type { ExecutionLifecycle } from './task-lifecycle.ts'

/** Covers the resolution of the clock, and the time between two lines of an execution. */
const BEAT_MS = 100

const now = (): number => uptime() * 1000

export class RunLimits {
  private readonly faultAtMs = now()
  private overAtMs = Number.POSITIVE_INFINITY
  private guardedSinceMs = 0

  readonly mustBeOver = (): void => {
    this.overAtMs = now() - BEAT_MS
  }

  readonly wasUnguarded = (): void => {
    this.guardedSinceMs = now()
  }

  /** @returns the pids of the executions that ran when they had to be over, or when the submitter had said so. */
  overdue(executions: readonly ExecutionLifecycle[], task: TaskDetailView | undefined): readonly number[] {
    const end = task?.endedUnixMs === undefined || task.mayBeRunning ? undefined : task.history.at(-1)
    const saidAtMs =
      end === undefined ? Number.POSITIVE_INFINITY : end.atUnixMs - Date.now() + now() + BEAT_MS
    return executions
      .filter(
        ({ startMs, lastMs }) =>
          (startMs < this.faultAtMs && lastMs > this.overAtMs) ||
          lastMs > Math.max(saidAtMs, this.guardedSinceMs),
      )
      .map(({ pid }) => pid)
  }
}
