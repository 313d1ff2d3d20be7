/** Counts for how long a task has done nothing. */

import { LIMITS } from '../../../base/index.ts'

export const POLL_MS = 5000

/** What a process has used since its start. */
interface ProcessUsage {
  readonly cpuMs: number
  readonly diskBytes: number
}

export interface ActivitySample {
  /** Output or input since the last poll. */
  readonly isActive: boolean
  readonly hasGpuLoad?: boolean
  /** By pid. `undefined` if the task's work cannot be measured, which counts as load. */
  readonly processes: ReadonlyMap<number, ProcessUsage> | undefined
}

/** Time counts in polls, so that it stands still while the machine sleeps. */
export class IdleClock {
  /** Without load on a GPU. */
  unusedMs = 0
  /** Also without output and input. */
  silentMs = 0
  /** Also without load on the CPU and on disks. */
  idleMs = 0
  private processes: ActivitySample['processes']
  /** Summed over a window, because a waiting server has short bursts. */
  private used = { ms: 0, cpuMs: 0, diskBytes: 0 }

  poll({ isActive, hasGpuLoad, processes }: ActivitySample): void {
    const { used } = this
    used.ms += POLL_MS
    for (const [pid, { cpuMs, diskBytes }] of processes ?? []) {
      const before = this.processes?.get(pid)
      used.cpuMs += Math.max(0, cpuMs - (before?.cpuMs ?? 0))
      used.diskBytes += Math.max(0, diskBytes - (before?.diskBytes ?? 0))
    }
    const isMeasured = processes !== undefined && this.processes !== undefined
    const hasLoad =
      !isMeasured || used.cpuMs > LIMITS.idleCpuMsMax || used.diskBytes > LIMITS.idleDiskBytesMax
    if (hasLoad || used.ms >= LIMITS.idleTimeoutMsMin) this.used = { ms: 0, cpuMs: 0, diskBytes: 0 }
    this.processes = processes
    this.unusedMs = hasGpuLoad ? 0 : this.unusedMs + POLL_MS
    this.silentMs = isActive || hasGpuLoad ? 0 : this.silentMs + POLL_MS
    this.idleMs = isActive || hasGpuLoad || hasLoad ? 0 : this.idleMs + POLL_MS
  }
}
