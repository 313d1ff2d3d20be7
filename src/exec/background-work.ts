/**
 * Tells the work of a command that has exited from what it has merely left running (ADR 0159): `nohup python3 train.py &` as the last
 * line of a script from the `tensorboard &` before its training.
 */

import { LIMITS } from '../base/index.ts'
import { type ActivityFacts, type ProcessInfo, TICKS_PER_SECOND } from '../os/index.ts'

/** A server that has idled for most of its life stays below this share of a core, and a training on a loaded machine above it. */
const BUSY_SHARE_MIN = 0.1

type LeftProcess = ProcessInfo & ActivityFacts

interface ExitedCommand {
  readonly session: number
  /** When it exited, in the unit of `startTicks`. */
  readonly exitTicks: number
  /** Its own CPU time, with that of the processes that it has waited for. */
  readonly cpuMs: number
}

/** @returns the topmost process of each job that must be waited for. A daemon has left the command's session, and is none. */
export function listBackgroundWork(left: readonly LeftProcess[], command: ExitedCommand): LeftProcess[] {
  const byParent = Map.groupBy(left, ({ parent }) => parent)
  const pids = new Set(left.map(({ pid }) => pid))
  const isWork = (top: LeftProcess): boolean => {
    const job = new Set([top])
    // The set grows during this loop.
    for (const { pid } of job) for (const child of byParent.get(pid) ?? []) job.add(child)
    const cpuMs = job.values().reduce((sum, one) => sum + one.cpuMs, 0)
    const besideMs = ((command.exitTicks - top.startTicks) * 1000) / TICKS_PER_SECOND
    const isLastAct = besideMs < LIMITS.execLastActMsMax
    const isRunnable = job.values().some((one) => one.isRunnable)
    if (!top.ignoresHangUp) return isLastAct && (cpuMs > 0 || isRunnable)
    return isLastAct || cpuMs > command.cpuMs || (isRunnable && cpuMs > besideMs * BUSY_SHARE_MIN)
  }
  return left.filter((one) => !pids.has(one.parent) && one.session === command.session && isWork(one))
}
