/** Measures this machine's CPU, memory and disk usage on demand, without a background timer. */

import { statfsSync } from 'node:fs'
import { cpus, loadavg } from 'node:os'
import { tryOrUndefined } from '../../../base/index.ts'
import { availableMemoryBytes, readCpuQuotaTimes, usableCores, usableMemoryBytes } from '../../../os/index.ts'
import type { UsageView } from '../spec.ts'

/** The minimum time between CPU samples. The kernel counts in 10 ms steps, so shorter intervals are too imprecise. */
const INTERVAL_MS_MIN = 500
/** If the previous CPU sample is older than this, the load average is used, since a long-term mean would not reflect current use. */
const INTERVAL_MS_MAX = 60_000

/** Cumulative CPU time since boot, summed over all cores. */
interface CpuSample {
  readonly busyMs: number
  readonly totalMs: number
  /** The one-minute load average, divided by the number of cores. */
  readonly load: number
}

export class UsageMeter {
  private readonly dataDir: string
  private readonly sampleCpu: () => CpuSample
  private last: (CpuSample & { readonly atMs: number; readonly percent: number }) | undefined

  constructor(dataDir: string, sampleCpu: () => CpuSample = sampleOfSystem) {
    this.dataDir = dataDir
    this.sampleCpu = sampleCpu
  }

  read(nowMs: number): UsageView {
    return {
      cores: usableCores(),
      cpuPercent: this.cpuPercent(nowMs),
      memory: { bytes: usableMemoryBytes(), freeBytes: availableMemoryBytes() },
      disk: diskOf(this.dataDir),
    }
  }

  private cpuPercent(nowMs: number): number {
    const { last } = this
    if (last !== undefined && nowMs - last.atMs < INTERVAL_MS_MIN) return last.percent
    const sample = this.sampleCpu()
    const share =
      last !== undefined && nowMs - last.atMs <= INTERVAL_MS_MAX && sample.totalMs > last.totalMs
        ? (sample.busyMs - last.busyMs) / (sample.totalMs - last.totalMs)
        : sample.load
    const percent = Math.round(100 * Math.max(0, Math.min(1, share)))
    this.last = { ...sample, atMs: nowMs, percent }
    return percent
  }
}

function sampleOfSystem(): CpuSample {
  const cores = cpus().map(({ times }) => times)
  const busyMs = cores.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0)
  const totalMs = cores.reduce((sum, { idle }) => sum + idle, busyMs)
  return { busyMs, totalMs, ...readCpuQuotaTimes(), load: (loadavg()[0] ?? 0) / (cores.length || 1) }
}

function diskOf(path: string): UsageView['disk'] {
  const disk = tryOrUndefined(() => statfsSync(path))
  return disk && { bytes: disk.blocks * disk.bsize, freeBytes: disk.bavail * disk.bsize }
}
