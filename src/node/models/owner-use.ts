/**
 * The owner's programs that models give way to: those with more than `gpu.desktopMib` of a GPU's memory. Tasks give way
 * to every program that computes, but a model would then never answer beside a browser or an open notebook.
 */
import { MiB } from '../../base/index.ts'
import type { ProcessOwner } from '../../exec/index.ts'
import type { DeviceProcess } from '../../gpu/index.ts'
import { nameOf, QUIET_FOR_MS } from '../devices/foreign-use.ts'
import type { Gpu } from '../devices/inventory.ts'
import type { ModelsContext } from './context.ts'

export const processesOn = ({ computing = [], drawing = [] }: Gpu): readonly DeviceProcess[] => [
  ...computing,
  ...drawing,
]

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
  /** Finding an owner reads files, so it is done once for each look and not for each request. */
  private readonly owners = new WeakMap<DeviceProcess, ProcessOwner>()

  constructor(context: ModelsContext, isServer: (process: DeviceProcess) => boolean) {
    this.context = context
    this.isServer = isServer
  }

  observe(): void {
    const { gpus, config, scheduler } = this.context
    const at = scheduler.now()
    for (const gpu of gpus.inventory)
      for (const process of processesOn(gpu)) {
        if ((process.usedBytes ?? 0) <= config.gpuDesktopMib * MiB || this.ownerOf(process) !== 'foreign')
          continue
        const draws = gpu.drawing?.includes(process) === true
        this.sightings.set(`${gpu.uuid} ${process.pid}`, { uuid: gpu.uuid, process, draws, at })
      }
    for (const [key, sighting] of this.sightings)
      if (at - sighting.at >= QUIET_FOR_MS) this.sightings.delete(key)
  }

  /** Such as `4242 blender`. */
  programOn(gpu: Gpu, { onlyDrawing = false } = {}): string | undefined {
    for (const { uuid, process, draws } of this.sightings.values())
      if (uuid === gpu.uuid && (draws || !onlyDrawing) && !this.isServer(process)) return nameOf(process)
    return undefined
  }

  isTask(process: DeviceProcess): boolean {
    return this.ownerOf(process) === 'task'
  }

  private ownerOf(process: DeviceProcess): ProcessOwner {
    const owner = this.owners.get(process) ?? this.context.ownerOf(process.pid)
    this.owners.set(process, owner)
    return owner
  }
}
