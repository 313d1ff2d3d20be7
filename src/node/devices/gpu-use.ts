/**
 * Judges from the driver's probes whether a command uses the GPUs that it holds (ADR 0146). Whatever may be its use counts as such: the
 * driver lists no processes under WSL2, those of the host in a container, and a daemon may compute for the command.
 */
import { type BootMs, LIMITS, MiB } from '../../base/index.ts'
import { IDLE_PERCENT_MAX, LOAD_LAG_MS } from './idle-drawing.ts'
import { factValueOrUndefined, type Gpu, listProcessesOnGpu } from './inventory.ts'

/** Less than any CUDA context takes. */
const CONTEXT_MIB_MIN = 64
/** Opening a GPU or loading a model can show as load in a probe or two. */
const LOADED_PROBES_MIN = 3
/** After a longer gap between two probes, the minute begins again. */
const GAP_MS_MAX = LIMITS.unusedGpuMsMax / 2

/** Whether a process belongs to the command or to another task; `undefined` if that is not known. */
export type ProcessJudge = (pid: number) => 'own' | 'other' | undefined
type GpuUseVerdict = 'gpu_unused' | 'gpu_partly_used'

export class GpuUseJudge {
  /** It stays until the command opens a further GPU, or causes load on one. */
  verdict: GpuUseVerdict | undefined
  /** The GPUs that the command has opened, each with the number of probes that have found load since. */
  private readonly opened = new Map<string, number>()
  /** By GPU: the lowest memory use of unlisted programs, and the programs that drew before the command. */
  private readonly before = new Map<string, { unlistedMib: number; readonly drawing: readonly number[] }>()
  private quietSince: BootMs
  private probedAt: BootMs

  /** @param gpus its GPUs, from a probe before its start if there is one. */
  constructor(gpus: readonly Gpu[], now: BootMs, verdict?: GpuUseVerdict) {
    for (const gpu of gpus)
      this.before.set(gpu.uuid, {
        unlistedMib: unlistedMibOf(gpu),
        drawing: (gpu.drawing ?? []).map(({ pid }) => pid),
      })
    this.verdict = verdict
    this.quietSince = this.probedAt = now
  }

  get usesAll(): boolean {
    return this.usedCount === this.before.size
  }

  /** Whether it is on all of its GPUs, so that its packages are not the cause of a verdict. */
  get hasOpenedAll(): boolean {
    return this.opened.size === this.before.size
  }

  private get usedCount(): number {
    return [...this.opened.values()].filter((probes) => probes >= LOADED_PROBES_MIN).length
  }

  /** @param isPreparing whether its files, its environment or its setup still precede the command. */
  observe(gpus: readonly Gpu[], whose: ProcessJudge, isPreparing: boolean, now: BootMs): void {
    if (isPreparing || now - this.probedAt > GAP_MS_MAX) this.quietSince = now
    this.probedAt = now
    if (isPreparing) return
    for (const gpu of gpus) {
      if (gpu.problem !== undefined) this.quietSince = now
      else if (this.hasAdvanced(gpu, whose, now)) {
        this.verdict = undefined
        this.quietSince = now
      }
    }
    const quietMsMax = this.hasOpenedAll ? LIMITS.unloadedGpuMsMax : LIMITS.unusedGpuMsMax
    if (this.usesAll || now - this.quietSince < quietMsMax) return
    const count = this.hasOpenedAll ? this.usedCount : this.opened.size
    this.verdict = count === 0 ? 'gpu_unused' : 'gpu_partly_used'
  }

  /** Whether the command has opened the GPU just now, or has opened all and begins to load this one. Load that the driver cannot tell counts. */
  private hasAdvanced(gpu: Gpu, whose: ProcessJudge, now: BootMs): boolean {
    const probes = this.opened.get(gpu.uuid)
    const hasLoad = factValueOrUndefined(gpu.facts.utilization)?.gpuPercent !== 0
    if (probes === undefined ? !this.mayBeUsed(gpu, whose, now) : probes >= LOADED_PROBES_MIN || !hasLoad)
      return false
    this.opened.set(gpu.uuid, (probes ?? 0) + Number(hasLoad))
    return probes === undefined || this.hasOpenedAll
  }

  private mayBeUsed(gpu: Gpu, whose: ProcessJudge, now: BootMs): boolean {
    const before = this.before.get(gpu.uuid)
    const hasMemory = gpu.memoryMib > 0 && !gpu.isSystemMemory
    if (before === undefined || (gpu.computing === undefined && !hasMemory)) return true
    before.unlistedMib = Math.min(before.unlistedMib, unlistedMibOf(gpu))
    if (hasMemory && unlistedMibOf(gpu) - before.unlistedMib >= CONTEXT_MIB_MIN) return true
    const pids = listProcessesOnGpu(gpu).flatMap(({ pid, isProxy }) => (isProxy ? [] : pid))
    if (pids.some((pid) => whose(pid) === 'own')) return true
    const drawing = (gpu.drawing ?? []).map(({ pid }) => pid)
    const unknown = pids.filter((pid) => whose(pid) === undefined)
    if (unknown.some((pid) => !drawing.includes(pid))) return true
    // A desktop opens a window or plays a video sooner or later, which must not take back a verdict.
    if (drawing.length > 0 && this.verdict !== undefined) return false
    if (unknown.some((pid) => !before.drawing.includes(pid))) return true
    // Load shows the processes that begin and end between two probes, unless it may be another task's.
    const percent = factValueOrUndefined(gpu.facts.utilization)?.gpuPercent ?? 0
    const isOwnLoad = unknown.length === pids.length && now - this.quietSince >= LOAD_LAG_MS
    return isOwnLoad && percent > (drawing.length > 0 ? IDLE_PERCENT_MAX : 0)
  }
}

/** A program that only lists the GPUs can appear on each with a few MiB. */
export const computesOn = ({ computing = [] }: Gpu, whose: ProcessJudge): boolean =>
  computing.some(
    ({ pid, usedBytes = Number.POSITIVE_INFINITY }) =>
      whose(pid) === 'own' && usedBytes >= CONTEXT_MIB_MIN * MiB,
  )

const unlistedMibOf = (gpu: Gpu): number =>
  listProcessesOnGpu(gpu).reduce((rest, { usedBytes = 0 }) => rest - usedBytes / MiB, gpu.usedMib)
