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

/** How long a device must be free of foreign use before it gets tasks again: three probes at the default interval. */
export const FOREIGN_USE_COOLDOWN_MS = 15_000

/** The fraction of memory that the driver itself uses: a few hundred MiB on a desktop GPU, up to 2 GiB on devices of 80 GiB and more. */
const DRIVERS_SHARE = 1 / 32
/** Multiplier of `desktopMib` when the driver reports no per-process memory: a whole Windows desktop typically uses 2.8 GiB. */
const PROGRAMS_OF_A_DESKTOP = 2

interface Use {
  /** `undefined` for memory that belongs to no listed program. */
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

  /** @param isLeased whether a task holds the device. If so, unattributed memory does not count as foreign use. */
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

  /** Whether a foreign program has used the device for at least `ms` and still does. `now` must be that of the last `observe`. */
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
  // With memory shared with the system, the amount in use does not show whether the GPU is used.
  if (isSystemMemory) return false
  const unmeasured = users.filter(({ process }) => process.usedBytes === undefined)
  // The memory may all belong to a listed program whose usage the driver does not report.
  if (unmeasured.some(({ kind }) => kind !== 'desktop')) return false
  const limitMib = Math.max(desktopMib, memoryMib * DRIVERS_SHARE)
  if (unmeasured.length === users.length)
    return usedMib > Math.max(limitMib, Math.min(PROGRAMS_OF_A_DESKTOP * desktopMib, memoryMib / 2))
  const listedMib = users.reduce((sum, { process }) => sum + (process.usedBytes ?? 0) / MiB, 0)
  return usedMib - listedMib > limitMib
}
