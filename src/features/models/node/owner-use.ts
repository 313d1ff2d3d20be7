/**
 * The owner's programs that models give way to: those with more than `gpu.desktopMib` of a GPU's memory. Tasks give way
 * to every program that computes, but a model would then never answer beside a browser or an open notebook.
 */

import type { DeviceProcess } from '../../../gpu/index.ts'
import { type Gpu, type GpuUser, isLarge, nameOf, QUIET_FOR_MS, usersOf } from '../../../node/index.ts'
import type { ModelsContext } from './context.ts'

interface Sighting {
  readonly uuid: string
  readonly process: DeviceProcess
  readonly draws: boolean
  readonly at: number
}

export class OwnerUse {
  private readonly context: ModelsContext
  private readonly isServer: (process: DeviceProcess) => boolean
  private readonly sightings = new Map<string, Sighting>()
  /** Finding an owner reads files, so it is done once for each poll of the driver and not for each request. */
  private readonly users = new WeakMap<Gpu, readonly GpuUser[]>()

  constructor(context: ModelsContext, isServer: (process: DeviceProcess) => boolean) {
    this.context = context
    this.isServer = isServer
  }

  observe(): void {
    const { gpus, config, scheduler } = this.context
    const at = scheduler.now()
    for (const gpu of gpus.inventory)
      for (const { process, kind, draws } of this.usersOn(gpu))
        if (kind === 'owner' && isLarge(process, config.gpuDesktopMib))
          this.sightings.set(`${gpu.uuid} ${process.pid}`, { uuid: gpu.uuid, process, draws, at })
    for (const [key, sighting] of this.sightings)
      if (at - sighting.at >= QUIET_FOR_MS) this.sightings.delete(key)
  }

  /** Such as `4242 blender`. */
  programOn(gpu: Gpu, { onlyDrawing = false } = {}): string | undefined {
    for (const { uuid, process, draws } of this.sightings.values())
      if (uuid === gpu.uuid && (draws || !onlyDrawing) && !this.isServer(process)) return nameOf(process)
    return undefined
  }

  isTask(gpu: Gpu, { pid }: DeviceProcess): boolean {
    return this.usersOn(gpu).some(({ process, kind }) => process.pid === pid && kind === 'task')
  }

  private usersOn(gpu: Gpu): readonly GpuUser[] {
    const { ownerOf, config } = this.context
    const users =
      this.users.get(gpu) ??
      usersOf(gpu, {
        ownerOf,
        desktopMib: config.gpuDesktopMib,
        ignoredPrograms: config.gpuIgnorePrograms,
        // A server may be recognised only after its process was seen, so `programOn` asks.
        isModelServer: () => false,
      })
    this.users.set(gpu, users)
    return users
  }
}
