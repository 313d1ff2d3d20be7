/**
 * The owner comes first: a GPU that the owner's programs use gets no new task. Two things count as foreign use:
 *
 * - A program of the owner (`gpu-users.ts`), however little it uses: a notebook that waits for its next cell keeps its memory there.
 *   So does a task that took a device without being given one.
 * - Memory that belongs to no listed program, while no task has the device. Under WSL2 the driver does not list Windows programs,
 *   and in a container it does not list the host's programs.
 *
 * The device is free again only after a cooldown, so that no task takes it between two levels of a game or two runs of a notebook.
 */
import { type BootMs, MiB } from '../../base/index.ts'
import type { DeviceProcess } from '../../gpu/index.ts'
import {
  type ClassifiedGpuProcess,
  classifyGpuProcesses,
  exceedsDesktopMemory,
  formatGpuProcess,
  type GpuProcessRules,
  isDesktopProcess,
} from './gpu-users.ts'
import type { Gpu } from './inventory.ts'

/** How long after its last use by a program outside the mesh a GPU accepts tasks again: three probes at the default interval. */
export const FOREIGN_USE_COOLDOWN_MS = 15_000

/** The fraction of memory that the driver itself uses: a few hundred MiB on a desktop GPU, up to 2 GiB on devices of 80 GiB and more. */
const DRIVERS_SHARE = 1 / 32
/** Without per-process memory data, the whole desktop may use this many times `desktopMib`. A Windows desktop typically uses 2.8 GiB. */
const PROGRAMS_OF_A_DESKTOP = 2

interface Use {
  /** The program that uses the GPU, or `undefined` if the used memory belongs to no process that the driver lists. */
  readonly process: DeviceProcess | undefined
  readonly isSmall?: boolean
  readonly since: BootMs
  readonly seenAt: BootMs
}

export class ForeignGpuUseTracker {
  private readonly rules: GpuProcessRules
  private readonly users = new Map<string, Use>()

  constructor(rules: GpuProcessRules) {
    this.rules = rules
  }

  /** Updates the tracker from a probe. @param isLeased whether a task holds the GPU; if so, memory that belongs to no listed process is ignored. */
  observe(gpus: readonly Gpu[], isLeased: (uuid: string) => boolean, now: BootMs): void {
    for (const gpu of gpus) {
      const use = this.useOf(gpu, isLeased(gpu.uuid))
      const since = this.users.get(gpu.uuid)?.since ?? now
      if (use !== undefined) this.users.set(gpu.uuid, { ...use, since, seenAt: now })
    }
    for (const [uuid, { seenAt }] of this.users)
      if (now - seenAt >= FOREIGN_USE_COOLDOWN_MS) this.users.delete(uuid)
  }

  /** The foreign program on the device, such as `4242 blender`, or `undefined` if there is none. */
  of(uuid: string): string | undefined {
    const use = this.users.get(uuid)
    return (
      use &&
      (use.process === undefined ? 'a program that the driver does not name' : formatGpuProcess(use.process))
    )
  }

  /** Whether the owner's largest program on the device uses no more than `desktopMib`. */
  isSmallOn(uuid: string): boolean {
    return this.users.get(uuid)?.isSmall === true
  }

  /** Whether a program outside the mesh has used the GPU for at least `ms` and still does. Pass the same `now` as to the last `observe`. */
  isOldOn(uuid: string, ms: number, now: BootMs): boolean {
    const use = this.users.get(uuid)
    return use?.seenAt === now && now - use.since >= ms
  }

  forget(uuid: string): void {
    this.users.delete(uuid)
  }

  private useOf(gpu: Gpu, isLeased: boolean): Pick<Use, 'process' | 'isSmall'> | undefined {
    const users = classifyGpuProcesses(gpu, this.rules)
    const [largest] = users
      .filter(
        ({ kind, process }) =>
          kind === 'owner' ||
          (kind === 'task' &&
            !isLeased &&
            !isDesktopProcess(process, gpu.drawing ?? [], this.rules.desktopMib)),
      )
      .toSorted((one, other) => (other.process.usedBytes ?? 0) - (one.process.usedBytes ?? 0))
    if (largest !== undefined) {
      const { process, kind } = largest
      const isSmall =
        kind === 'owner' &&
        process.usedBytes !== undefined &&
        !exceedsDesktopMemory(process, this.rules.desktopMib)
      return { process, isSmall }
    }
    return !isLeased && hasUnlistedUser(gpu, users, this.rules.desktopMib)
      ? { process: undefined }
      : undefined
  }
}

function hasUnlistedUser(gpu: Gpu, users: readonly ClassifiedGpuProcess[], desktopMib: number): boolean {
  const { usedMib, memoryMib, isSystemMemory } = gpu
  // If the GPU shares system memory, the memory in use says nothing about whether the GPU is in use.
  if (isSystemMemory) return false
  const unmeasured = users.filter(({ process }) => process.usedBytes === undefined)
  // A listed non-desktop process with unknown memory use could account for all the memory, so do not assume a hidden user.
  if (unmeasured.some(({ kind }) => kind !== 'desktop')) return false
  const limitMib = Math.max(desktopMib, memoryMib * DRIVERS_SHARE)
  if (unmeasured.length === users.length)
    return usedMib > Math.max(limitMib, Math.min(PROGRAMS_OF_A_DESKTOP * desktopMib, memoryMib / 2))
  const listedMib = users.reduce((sum, { process }) => sum + (process.usedBytes ?? 0) / MiB, 0)
  return usedMib - listedMib > limitMib
}
