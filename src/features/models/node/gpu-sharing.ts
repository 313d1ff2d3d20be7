/**
 * Shares this machine's GPUs among its owner, tasks and models, in that order of priority. A server that must vacate a GPU gets no new
 * requests, finishes its open ones, and unloads. The driver then shows when the GPU is free.
 */

import { REASONS, type Reason, type Resources } from '../../../base/index.ts'
import type { DeviceProcess } from '../../../gpu/index.ts'
import {
  type ClassifiedGpuProcess,
  classifyGpuProcesses,
  exceedsDesktopMemory,
  FOREIGN_USE_COOLDOWN_MS,
  formatGpuProcess,
  type Gpu,
  listProcessesOnGpu,
  type StopTimer,
  sleep,
  type UnloadableModelServers,
} from '../../../node/index.ts'
import { findGpuBlockers } from '../../../placement/index.ts'
import type { ServerModel } from '../http/index.ts'
import type { ModelsContext } from './context.ts'
import type { LocalModelServer, ModelUnavailableReason } from './own-server.ts'

/** How long a request to vacate a GPU stays in effect. The waiting task's node repeats it every second. */
const WANTED_MS = 3000
/** The GPU poll interval after an unload, so that a waiting task need not wait for the next regular poll. */
const FREED_CHECK_MS = 100
const FREED_CHECKS_MAX = 50

export class GpuSharing implements UnloadableModelServers {
  private readonly context: ModelsContext
  private readonly servers: readonly LocalModelServer[]
  private readonly onChange: () => void
  private readonly owner: OwnerUse
  /** GPUs that models must vacate, by uuid, each with the tasks that were using it at the time of the request. */
  private readonly wanted = new Map<string, { readonly tasks: readonly string[]; readonly stop: StopTimer }>()
  private readonly unloading = new Set<LocalModelServer>()
  /** Servers that already unloaded once to free the GPU for the machine's owner. A model loaded after that is the owner's choice, and stays. */
  private readonly yielded = new Set<LocalModelServer>()
  private readonly besideTask = new Set<LocalModelServer>()
  private pids = ''

  constructor(context: ModelsContext, servers: readonly LocalModelServer[], onChange: () => void) {
    this.context = context
    this.servers = servers
    this.onChange = onChange
    this.owner = new OwnerUse(context, (process) => servers.some((server) => server.owns(process)))
  }

  /** Whether other work is waiting for a GPU that a model occupies or has just vacated. */
  get isClearing(): boolean {
    return this.wanted.size > 0
  }

  isServer(process: DeviceProcess): boolean {
    return this.servers.some((server) => server.canUnload && server.owns(process))
  }

  isServerTask(taskId: string): boolean {
    return this.servers.some(({ task }) => task?.id === taskId)
  }

  holderOf(gpu: Gpu): string | undefined {
    for (const server of this.servers.filter(({ canUnload }) => canUnload)) {
      const process = this.processOf(server, gpu)
      if (process !== undefined) return formatGpuProcess(process)
      // A server that is loading counts as holding every GPU, because the driver does not show yet which one it will use.
      if (server.isLoading) return server.kind
    }
    return undefined
  }

  changed(): void {
    const { gpus } = this.context
    this.owner.observe()
    const pids = gpus.inventory.flatMap(({ computing = [] }) => computing.map(({ pid }) => pid)).join()
    // Poll the servers when the GPU processes change: another client may have loaded or unloaded a model.
    if (pids !== this.pids) for (const server of this.servers) if (server.canUnload) void server.renew()
    this.pids = pids
    for (const [uuid, { tasks }] of this.wanted)
      if (gpus.tasksOn(uuid).some((task) => !tasks.includes(task))) this.unwant(uuid)
    for (const server of this.servers) this.giveWay(server)
    this.onChange()
  }

  /** Unloads the models from these GPUs, and prevents new loads for `WANTED_MS`. */
  clear(uuids: readonly string[]): void {
    const { gpus, scheduler } = this.context
    const movable = this.servers.filter(
      (server) => server.canUnload && (server.hasModel || this.unloading.has(server)),
    )
    for (const { uuid } of movable.flatMap((server) => this.gpusOf(server))) {
      if (!uuids.includes(uuid)) continue
      this.unwant(uuid)
      const stop = scheduler.after(WANTED_MS, () => {
        this.unwant(uuid)
        this.onChange()
      })
      this.wanted.set(uuid, { tasks: gpus.tasksOn(uuid), stop })
    }
    this.changed()
  }

  /** Frees a GPU for a user-run server, which cannot queue for one, by evicting a server that the node started. @returns whether it must wait. */
  clearFor(server: LocalModelServer): boolean {
    const { gpus } = this.context
    const usable = gpus.inventory.filter((gpu) => !this.isTaken(gpu))
    const [first] = usable
    if (
      server.task !== undefined ||
      first === undefined ||
      usable.some(({ uuid }) => gpus.tasksOn(uuid).length === 0)
    )
      return false
    this.clear([first.uuid])
    return true
  }

  /** Returns why this model cannot take requests at the moment, or `undefined` if it can. */
  objectionTo(server: LocalModelServer, { isLoaded }: ServerModel): ModelUnavailableReason | undefined {
    const { inventory } = this.context.gpus
    if (server.objection !== undefined) return server.objection
    if (server.task?.needs.gpus === 0) return undefined
    const isLeaving =
      !isLoaded || this.unloading.has(server)
        ? this.wanted.size > 0
        : server.canUnload && this.isWanted(server)
    if (isLeaving) return { reason: 'gpu_wanted', text: 'the GPU is being cleared for other work' }
    if (server.task !== undefined && !server.hasModel) return this.objectionToStart(server.task.needs)
    // A server chooses the GPU with the most free memory, so one free GPU is enough.
    const [task] = isLoaded ? [] : inventory.flatMap((gpu) => this.tasksOn(gpu))
    if (task !== undefined && inventory.every((gpu) => this.isTaken(gpu)))
      return { reason: 'gpu_leased', text: `task ${task} has the GPU` }
    const program = this.ownerBeside(server)
    return program === undefined
      ? undefined
      : { reason: 'gpu_foreign_use', text: `the owner uses the GPU (${program})`, sparesOwner: true }
  }

  /** Unloads the server if it must vacate its GPU and has no open request. */
  giveWay(server: LocalModelServer): void {
    if (!server.canUnload) return
    this.reportBesideTask(server)
    const hasOwner = this.ownerBeside(server) !== undefined
    if (!hasOwner && !server.isLoading) this.yielded.delete(server)
    if (!server.isIdle || this.unloading.has(server)) return
    const reason =
      hasOwner && !this.yielded.has(server) ? 'gpu_foreign_use' : this.isWanted(server) && 'gpu_wanted'
    if (hasOwner) this.yielded.add(server)
    if (reason !== false && server.hasModel) void this.unload(server, reason)
  }

  stop(): void {
    for (const uuid of this.wanted.keys()) this.unwant(uuid)
    this.unloading.clear()
  }

  /** Why no GPU is available to start a server. Other loaded models do not count, because they would be unloaded for it. */
  private objectionToStart(needs: Resources): ModelUnavailableReason | undefined {
    const reasons = findGpuBlockers(needs, this.context.gpus.facts.gpus)
    const [reason] = reasons.includes('gpu_serving') ? [] : reasons
    return reason && { reason, text: REASONS[reason].sentence }
  }

  private async unload(server: LocalModelServer, reason: Reason): Promise<void> {
    const { events, self, scheduler, pollGpus } = this.context
    this.unloading.add(server)
    events.record({
      kind: 'gpu',
      type: 'gpu:model_leaves',
      node: self,
      reason,
      detail: { server: server.kind },
    })
    await server.unload()
    for (let checks = 0; checks < FREED_CHECKS_MAX && this.unloading.has(server); checks++) {
      await Promise.all([pollGpus(), server.hasModel && server.renew()])
      if (!server.hasModel && this.gpusOf(server).length === 0) break
      await sleep(scheduler, FREED_CHECK_MS)
    }
    this.unloading.delete(server)
  }

  private reportBesideTask(server: LocalModelServer): void {
    const { gpus, events, self } = this.context
    const gpu = gpus.inventory.find(
      (one) => this.tasksOn(one).length > 0 && this.processOf(server, one) !== undefined,
    )
    if (gpu === undefined) this.besideTask.delete(server)
    else if (!this.besideTask.has(server)) {
      this.besideTask.add(server)
      events.record({
        kind: 'gpu',
        type: 'gpu:model_beside_task',
        node: self,
        detail: { uuid: gpu.uuid, server: server.kind },
      })
    }
  }

  /** Finds a program of the machine's owner that competes with the server for a GPU. If the server has no GPU yet, all must be in such use. */
  private ownerBeside(server: LocalModelServer): string | undefined {
    const { inventory } = this.context.gpus
    const own = inventory.filter((gpu) => this.isSeenOn(server, gpu))
    if (own.length > 0) return own.flatMap((gpu) => this.owner.programOn(gpu) ?? [])[0]
    if (server.task !== undefined) return undefined
    // With a model loaded, only graphics programs count, because any compute process could be this server under another name.
    const programs = inventory.map((gpu) => this.owner.programOn(gpu, { onlyDrawing: server.hasModel }))
    return programs.includes(undefined) ? undefined : programs[0]
  }

  private isTaken(gpu: Gpu): boolean {
    return this.tasksOn(gpu).length > 0 || this.owner.programOn(gpu) !== undefined
  }

  private isWanted(server: LocalModelServer): boolean {
    return this.wanted.size > 0 && this.gpusOf(server).some(({ uuid }) => this.wanted.has(uuid))
  }

  private unwant(uuid: string): void {
    this.wanted.get(uuid)?.stop()
    this.wanted.delete(uuid)
  }

  private gpusOf(server: LocalModelServer): readonly Gpu[] {
    return this.context.gpus.inventory.filter((gpu) => server.isLoading || this.isSeenOn(server, gpu))
  }

  private isSeenOn(server: LocalModelServer, gpu: Gpu): boolean {
    const id = server.task?.id
    return id === undefined
      ? this.processOf(server, gpu) !== undefined
      : this.context.gpus.tasksOn(gpu.uuid).includes(id)
  }

  /** Finds the server's process on a GPU. A server without a model is ignored while it uses no more than `gpu.desktopMib`. */
  private processOf(server: LocalModelServer, gpu: Gpu): DeviceProcess | undefined {
    const { gpuDesktopMib } = this.context.config
    return listProcessesOnGpu(gpu).find(
      (process) =>
        server.owns(process) &&
        !this.owner.isTask(gpu, process) &&
        (server.hasModel || exceedsDesktopMemory(process, gpuDesktopMib)),
    )
  }

  /** The tasks on a GPU, except those that are model servers. */
  private tasksOn({ uuid }: Gpu): readonly string[] {
    return this.context.gpus.tasksOn(uuid).filter((task) => !this.isServerTask(task))
  }
}

interface Sighting {
  readonly uuid: string
  readonly process: DeviceProcess
  readonly draws: boolean
  readonly at: number
}

/**
 * Tracks the owner's programs that use more than `gpu.desktopMib` of GPU memory; models unload for those. Tasks yield to any compute
 * process, but with that rule a browser or idle notebook would block models forever.
 */
class OwnerUse {
  private readonly context: ModelsContext
  private readonly isServer: (process: DeviceProcess) => boolean
  private readonly sightings = new Map<string, Sighting>()
  /** Cached for each poll of the driver, because finding a process's owner reads files, which is too slow for every request. */
  private readonly users = new WeakMap<Gpu, readonly ClassifiedGpuProcess[]>()

  constructor(context: ModelsContext, isServer: (process: DeviceProcess) => boolean) {
    this.context = context
    this.isServer = isServer
  }

  observe(): void {
    const { gpus, config, scheduler } = this.context
    const at = scheduler.now()
    for (const gpu of gpus.inventory)
      for (const { process, kind, draws } of this.usersOn(gpu))
        if (kind === 'owner' && exceedsDesktopMemory(process, config.gpuDesktopMib))
          this.sightings.set(`${gpu.uuid} ${process.pid}`, { uuid: gpu.uuid, process, draws, at })
    for (const [key, sighting] of this.sightings)
      if (at - sighting.at >= FOREIGN_USE_COOLDOWN_MS) this.sightings.delete(key)
  }

  /** Returns the pid and name of an owner's program on this GPU, such as `4242 blender`. */
  programOn(gpu: Gpu, { onlyDrawing = false } = {}): string | undefined {
    for (const { uuid, process, draws } of this.sightings.values())
      if (uuid === gpu.uuid && (draws || !onlyDrawing) && !this.isServer(process))
        return formatGpuProcess(process)
    return undefined
  }

  isTask(gpu: Gpu, { pid }: DeviceProcess): boolean {
    return this.usersOn(gpu).some(({ process, kind }) => process.pid === pid && kind === 'task')
  }

  private usersOn(gpu: Gpu): readonly ClassifiedGpuProcess[] {
    const { ownerOf, config } = this.context
    const users =
      this.users.get(gpu) ??
      classifyGpuProcesses(gpu, {
        ownerOf,
        desktopMib: config.gpuDesktopMib,
        ignoredPrograms: config.gpuIgnorePrograms,
        // Model servers are filtered out later, in `programOn`, because one may be recognised only after its process was seen.
        isModelServer: () => false,
      })
    this.users.set(gpu, users)
    return users
  }
}
