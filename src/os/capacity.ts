/** The cores and memory that this process and its children can have: those of the machine, or less in a container. */
import { availableParallelism, totalmem } from 'node:os'
import { KiB } from '../base/index.ts'
import { readSwapKib } from './linux/out-of-memory.ts'
import { OwnCgroupLimits } from './linux/own-limits.ts'
import { readZfsReclaimableBytes } from './linux/zfs.ts'
import { hostAvailableMemoryBytes } from './macos/memory.ts'

let known: OwnCgroupLimits | undefined

function limits(): OwnCgroupLimits {
  known ??= new OwnCgroupLimits(totalmem())
  return known
}

/** The number of whole cores that this process can use, at least 1. Respects cgroup quotas and, through `availableParallelism`, cpusets. */
export const usableCores = (): number =>
  Math.max(1, Math.min(availableParallelism(), Math.floor(limits().cores)))

export const usableMemoryBytes = (): number => Math.min(totalmem(), limits().memoryBytes)

/** The amount of which `oom_score_adj` counts thousandths. */
export const oomTotalBytes = (): number => Math.min(totalmem() + readSwapKib() * KiB, limits().memoryBytes)

export const countOomKills = (): number => limits().countOomKills()

/** The memory that a new program can get. */
export const availableMemoryBytes = (): number =>
  Math.min(hostAvailableMemoryBytes() + readZfsReclaimableBytes(), limits().availableBytes())

/** The CPU time used and allowed under the cgroup quota. `undefined` without a quota, where the machine's CPU times apply. */
export function readCpuQuotaTimes(): { readonly busyMs: number; readonly totalMs: number } | undefined {
  const { cores } = limits()
  const busyMs = cores > availableParallelism() + 1 ? undefined : limits().usedCpuMs()
  return busyMs === undefined ? undefined : { busyMs, totalMs: performance.now() * cores }
}
