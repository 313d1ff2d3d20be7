/**
 * Tracks this machine's GPUs for task assignment, the node record and user views. Each driver probe updates the state (`observe`). A
 * device counts as taken as soon as it is assigned. Only `renewFor` waits for the driver, so a hung device makes the state stale but
 * delays no other caller.
 */

import {
  type BootMs,
  type Clock,
  type ExecutionId,
  encode,
  type GpuKind,
  invalidInput,
  LIMITS,
  type Logger,
  MiB,
  type NodeId,
  present,
  type Reason,
} from '../../base/index.ts'
import type { DeviceFile, ProcessOwner } from '../../exec/index.ts'
import {
  type CudaCheck,
  type DriverSample,
  findSystemGpus,
  type SampledGpu,
  type SystemGpu,
} from '../../gpu/index.ts'
import type { PlacementGpu } from '../../placement/index.ts'
import { loadSavedItems, type MetaStore } from '../../store/index.ts'
import type { GpuShortage, OfferRecord } from '../../task/index.ts'
import type { EventSink } from '../events/node-events.ts'
import { executionIdOf } from '../worker/execution-spec.ts'
import type { TaskGpuAllocator } from '../worker/worker-context.ts'
import type { GpuWithholdFinding } from './device-findings.ts'
import { ForeignGpuUseTracker } from './foreign-use.ts'
import { GpuAssignmentTable } from './gpu-assignments.ts'
import { GpuHealth, gpuHealthEntrySchema } from './gpu-health.ts'
import { GpuMetricsHistory } from './gpu-hours.ts'
import type { GpuUseMonitor } from './gpu-use-monitor.ts'
import type { GpuProcessRules } from './gpu-users.ts'
import { HostPidTracker } from './host-pids.ts'
import { IdleDrawingTracker } from './idle-drawing.ts'
import {
  buildAmdDeviceEnv,
  buildNvidiaDeviceEnv,
  type DeviceEnv,
  factValueOrUndefined,
  type Gpu,
  isNamedBy,
  isProhibited,
  listAssignableGpus,
  listProcessesOnGpu,
} from './inventory.ts'
import type { MachineGpuFacts } from './machine-record.ts'
import { buildOfferedGpu, type OfferedGpu, type UnloadableModelServers } from './offered-gpus.ts'
import type { WithheldDevice } from './withheld-devices.ts'

const KEY = 'gpu-health'
const REPORTED_REASONS: readonly (Reason | undefined)[] = [
  'gpu_foreign_use',
  'gpu_cuda_failed',
  'gpu_driver_updated',
]

interface GpusInit extends Omit<GpuProcessRules, 'isModelServer'> {
  readonly logger: Logger
  readonly clock: Clock
  readonly meta: MetaStore
  readonly events: EventSink
  readonly self: NodeId
  readonly withheld: () => readonly WithheldDevice[]
  readonly dismiss?: (uuid: string) => void
  /** Whether the node runs in a container that has no process with this pid. */
  readonly isHostPid?: (pid: number) => boolean
  /** Whether the machine has an NVIDIA driver, which may not have answered yet. */
  readonly hasDriver: () => boolean
  /** Whether integrated AMD GPUs are offered; `undefined`: only on a machine without a discrete GPU. */
  readonly offersIntegrated?: boolean | undefined
  /** The setting `gpu.lend`; empty: all GPUs. */
  readonly lent?: readonly string[]
  /** Probes the drivers. Settles when `observe` has received the results, or on a timeout. */
  readonly renew: () => Promise<void>
  readonly cuda?: Pick<CudaCheck, 'failure' | 'checkForTask' | 'checkIfDue' | 'forget'>
  readonly quarantineMs: number
  /** How long a task may keep a GPU that the owner's programs also use; `undefined`: until it finishes. */
  readonly yieldAfterMs: number | undefined
  /** Called when a store failed. */
  readonly failed: (thrown: unknown) => void
}

export class GpuManager implements TaskGpuAllocator {
  readonly hours = new GpuMetricsHistory()
  readonly lastXids = new LastXids()
  /** The model servers on this machine. Set only while the models feature is on. */
  models: UnloadableModelServers | undefined
  /** Called repeatedly for a command that has loaded CUDA, although the GPUs are hidden from it. */
  onHiddenUse: (execution: ExecutionId) => void = () => undefined
  /** Judges how commands use their GPUs. Set once the worker has started. */
  use: Pick<GpuUseMonitor, 'observe' | 'needsProbes'> | undefined
  private readonly init: GpusInit
  private readonly ledger = new GpuAssignmentTable()
  private readonly drawing = new IdleDrawingTracker()
  private readonly hostPids = new HostPidTracker((pid) => this.init.isHostPid?.(pid) === true)
  private readonly ownerOf = (pid: number): ProcessOwner =>
    this.hostPids.isTask(pid) ? 'task' : this.init.ownerOf(pid)
  private readonly health: GpuHealth
  private readonly foreign: ForeignGpuUseTracker
  private readonly samples: Partial<Record<GpuKind, DriverSample>> = {}
  /** Per driver, the devices from its last answered probe. */
  private readonly probed: Record<GpuKind, readonly Gpu[]> = { nvidia: [], amd: [] }
  /** The subset of `probed` that tasks may use. */
  private found: readonly Gpu[] = []
  private offered: readonly OfferedGpu[] = []
  private others: readonly SystemGpu[] = []
  private onChange: () => void = () => undefined
  private onYield: (execution: ExecutionId) => void = () => undefined

  /** Loads the saved health evidence from disk. */
  constructor(init: GpusInit) {
    this.init = init
    const entries = loadSavedItems(init.meta, KEY, gpuHealthEntrySchema, 'health of a device', init.logger)
    this.health = new GpuHealth(init.quarantineMs, entries)
    this.foreign = new ForeignGpuUseTracker({
      ...init,
      ownerOf: this.ownerOf,
      isModelServer: (process) => this.models?.isServer(process) === true,
    })
  }

  /** Scans once for GPUs that the OS lists but no driver probe covers. Their processes are unknown. */
  async start(root: string): Promise<void> {
    this.others = await findSystemGpus({ root })
    this.onChange()
  }

  get inventory(): readonly Gpu[] {
    return this.found
  }

  get facts(): MachineGpuFacts {
    const { offered: gpus, others } = this
    const { nvidia: sample, amd: amdSample } = this.samples
    const layer = this.init.lent?.length ? 'not-lent' : 'integrated'
    const spare = [...this.probed.nvidia, ...this.probed.amd]
      .filter((gpu) => !this.found.includes(gpu))
      .map(
        (gpu): SystemGpu => ({
          layer: isProhibited(gpu) ? 'prohibited' : layer,
          id: gpu.uuid,
          name: gpu.name,
          memoryMib: gpu.memoryMib,
        }),
      )
    // Omit NVIDIA devices found through procfs when the driver already lists them.
    const isOther = ({ layer }: SystemGpu): boolean => layer !== 'nvidia-proc' || sample?.state !== 'ready'
    return { gpus, sample, amdSample, others: [...others.filter(isOther), ...spare] }
  }

  /** `handler` is called when the availability of a device changes. */
  onChanged(handler: () => void): void {
    this.onChange = handler
  }

  /** Sets the handler for executions that must give up their GPU to the owner's programs. It is called on every probe until the execution ends. */
  onYielded(handler: (execution: ExecutionId) => void): void {
    this.onYield = handler
  }

  observe(sample: DriverSample, kind: GpuKind): void {
    const { clock } = this.init
    this.samples[kind] = sample
    if (sample.state === 'ready') {
      this.probed[kind] = listAssignableGpus(sample).map((gpu) =>
        this.drawing.annotate(gpu, this.isComputing(gpu), clock.now()),
      )
      this.hours.observe(this.probed[kind], clock.now())
      this.lastXids.observe(sample.devices)
      if (sample.devices.some(({ xids }) => factValueOrUndefined(xids)?.length)) this.cuda?.forget()
      if (this.health.observe(sample.devices, clock.wall())) this.save()
    } else if (sample.state !== 'silent') this.probed[kind] = []
    this.found = this.forTasks()
    void this.cuda?.checkIfDue()
    const now = clock.now()
    const isLeased = (uuid: string): boolean => this.ledger.holdersOf(uuid).length > 0
    this.hostPids.observe(this.found, isLeased)
    this.foreign.observe(this.found, isLeased, now)
    this.refresh()
    this.yieldDevices(now)
    if (sample.state === 'ready')
      this.use?.observe(this.probed[kind], factValueOrUndefined(sample.cudaVersion), now)
  }

  private isComputing({ uuid, computing = [] }: Gpu): boolean {
    return this.ledger.holdersOf(uuid).length > 0 || computing.some((one) => this.models?.isServer(one))
  }

  /** Called when a device is withheld, and with `undefined` when a withheld device is free again. */
  heldChanged(finding: GpuWithholdFinding | undefined): void {
    if (finding?.reason === 'gpu_not_quiet') {
      this.health.notTerminated(finding.uuid, finding.detail, this.init.clock.wall())
      this.save()
    }
    this.refresh()
    // A missing card is not among the offered ones, whose changes `refresh` reports.
    if (finding === undefined || finding.reason === 'gpu_lost') this.onChange()
  }

  renewFor({ resources }: OfferRecord): Promise<void> | undefined {
    const isReady = Object.values(this.samples).some(({ state }) => state === 'ready')
    return (resources?.gpus ?? 0) > 0 && isReady
      ? this.init.renew().then(() => this.cuda?.checkForTask())
      : undefined
  }

  private get cuda(): GpusInit['cuda'] {
    return this.samples.nvidia?.state === 'ready' ? this.init.cuda : undefined
  }

  list(): readonly OfferedGpu[] {
    return this.offered
  }

  take(record: OfferRecord, among: readonly PlacementGpu[] = this.offered): Reason | undefined {
    const { taskId, resources = {} } = record
    const reason = this.ledger.take(executionIdOf(record), String(taskId), resources, among)
    if (resources.gpus !== undefined) this.refresh()
    return reason
  }

  uuidsOf(execution: ExecutionId): readonly string[] {
    return this.ledger.devicesOf(execution)
  }

  namesOf(execution: ExecutionId): string[] {
    return this.uuidsOf(execution).map((uuid) =>
      (this.found.find((gpu) => gpu.uuid === uuid)?.name ?? uuid).slice(0, 64),
    )
  }

  /** Whether a card that the execution holds is missing. */
  hasLostGpu(execution: ExecutionId): boolean {
    const answers = (own: string): boolean =>
      this.found.some(({ uuid, problem }) => uuid === own && problem !== 'gpu_lost')
    return this.missing.length > 0 && !this.uuidsOf(execution).every(answers)
  }

  private get missing(): readonly WithheldDevice[] {
    return this.init.withheld().filter(({ reason }) => reason === 'gpu_lost')
  }

  describeShortage(execution: ExecutionId): GpuShortage | undefined {
    const own = this.found.filter(({ uuid }) => this.uuidsOf(execution).includes(uuid))
    if (own.length === 0) return undefined
    const cardMib = Math.min(...own.map(({ memoryMib }) => memoryMib))
    return { cardMib, wasShared: this.ledger.wasShared(execution) }
  }

  resume(record: OfferRecord, uuids: readonly string[]): void {
    this.ledger.assign(executionIdOf(record), String(record.taskId), record.resources ?? {}, uuids)
    // A probe before the task was resumed may have mistaken its command for one of the owner's programs, so clear that record.
    for (const uuid of uuids) this.foreign.forget(uuid)
    this.hostPids.forget(this.found.filter(({ uuid }) => uuids.includes(uuid)))
    this.refresh()
  }

  giveBack(execution: ExecutionId): void {
    if (this.ledger.giveBack(execution)) this.refresh()
  }

  /** The GPU memory of these processes at the last probe. */
  memoryMibOf(pids: ReadonlySet<number>): number {
    const own = this.found.flatMap(listProcessesOnGpu).filter(({ pid }) => pids.has(pid))
    return Math.ceil(own.reduce((sum, { usedBytes = 0 }) => sum + usedBytes, 0) / MiB)
  }

  /** The ids of the tasks that have the device. */
  tasksOn(uuid: string): readonly string[] {
    return this.ledger.holdersOf(uuid).map(({ taskId }) => taskId)
  }

  environmentOf(execution: ExecutionId, asked: DeviceEnv = {}): DeviceEnv {
    const amd = this.amdGpusOf(execution)
    const hasAmd = this.found.some(({ kind }) => kind === 'amd')
    const ofAmd = hasAmd ? buildAmdDeviceEnv(amd) : {}
    // Without NVIDIA GPUs, take care with an empty CUDA_VISIBLE_DEVICES: AMD's HIP obeys it too, so it would hide GPUs that this node does not manage.
    if (!this.mayHaveNvidia)
      return hasAmd && amd.length === 0 ? { CUDA_VISIBLE_DEVICES: '', ...ofAmd } : ofAmd
    const nvidia = amd.length > 0 ? [] : this.ledger.devicesOf(execution)
    return { ...buildNvidiaDeviceEnv(nvidia, this.found, asked), ...ofAmd }
  }

  deviceFilesOf(execution: ExecutionId): readonly DeviceFile[] {
    const files = this.amdGpusOf(execution).flatMap(({ facts }) => facts.amd?.files ?? [])
    return [...new Map(files.map((file) => [file.path, file])).values()]
  }

  private amdGpusOf(execution: ExecutionId): readonly Gpu[] {
    return this.ledger
      .devicesOf(execution)
      .flatMap((own) => this.probed.amd.filter(({ uuid }) => uuid === own))
  }

  private get mayHaveNvidia(): boolean {
    const state = this.samples.nvidia?.state ?? 'silent'
    return this.probed.nvidia.length > 0 || (state === 'silent' && this.init.hasDriver())
  }

  /** The GPUs offered to tasks. By default omits an integrated GPU beside a discrete one, because a task is better off waiting for that. */
  private forTasks(): readonly Gpu[] {
    const { nvidia, amd } = this.probed
    const isIntegrated = ({ facts }: Gpu): boolean => facts.amd?.isIntegrated === true
    const isBroken = this.samples.nvidia?.state === 'unusable' || this.samples.nvidia?.state === 'outdated'
    const offersIntegrated =
      this.init.offersIntegrated ?? (!this.mayHaveNvidia && !isBroken && amd.every(isIntegrated))
    const { lent = [] } = this.init
    const isOffered = (gpu: Gpu): boolean =>
      this.ledger.holdersOf(gpu.uuid).length > 0 ||
      (!isProhibited(gpu) &&
        (lent.length > 0
          ? lent.some((name) => isNamedBy(gpu, name))
          : offersIntegrated || !isIntegrated(gpu)))
    return [...nvidia, ...amd].filter(isOffered).slice(0, LIMITS.gpuDevicesMax)
  }

  /** Ends a device's quarantine or probation, or dismisses a missing card. @param start a unique prefix of its uuid. @throws CodedError `input.invalid` */
  release(start: string): OfferedGpu | WithheldDevice {
    const byUuid = new Map([...this.found, ...this.missing].map((one) => [one.uuid, one]))
    const [gpu, other] = [...byUuid.values()].filter(({ uuid }) => uuid.startsWith(start))
    if (gpu === undefined || other !== undefined)
      throw invalidInput(
        'GPU',
        start,
        'the uuid of one GPU that `populi gpus` lists on this node, or an unambiguous beginning of it',
      )
    if (!('device' in gpu)) {
      this.init.dismiss?.(gpu.uuid)
      return gpu
    }
    if (this.health.release(gpu.device, this.init.clock.wall())) this.save()
    this.refresh()
    const released = this.offered.find(({ uuid }) => uuid === gpu.uuid)
    return present(released, 'the device')
  }

  private yieldDevices(probedAt: BootMs): void {
    const { yieldAfterMs } = this.init
    if (yieldAfterMs === undefined) return
    const taken = this.found.filter(({ uuid }) => this.foreign.isOldOn(uuid, yieldAfterMs, probedAt))
    for (const { uuid } of taken)
      for (const { execution } of this.ledger.holdersOf(uuid)) this.onYield(execution)
  }

  /** Recomputes the state of each device, without probing the driver. */
  refresh(): void {
    const { clock, withheld } = this.init
    const before = new Map(this.offered.map((gpu) => [gpu.uuid, gpu]))
    const wall = clock.wall()
    const facts = {
      largestMib: Math.max(0, ...this.found.map((gpu) => (gpu.isSystemMemory ? 0 : gpu.memoryMib))),
      ledger: this.ledger,
      foreign: this.foreign,
      models: this.models,
      ownerOf: this.ownerOf,
      withheld: withheld(),
      cudaFailure: this.init.cuda?.failure,
      cuda:
        this.samples.nvidia?.state === 'ready'
          ? factValueOrUndefined(this.samples.nvidia.cudaVersion)
          : undefined,
      isSilent: (kind: GpuKind) => this.samples[kind]?.state === 'silent',
      healthOf: (device: string) => this.health.of(device, wall),
    }
    this.offered = this.found.map((gpu) => buildOfferedGpu(gpu, facts))
    for (const gpu of this.offered) this.report(before.get(gpu.uuid), gpu)
    const isOther = (gpu: OfferedGpu): boolean =>
      before.get(gpu.uuid)?.state !== gpu.state || before.get(gpu.uuid)?.reason !== gpu.reason
    if (before.size !== this.offered.length || this.offered.some(isOther)) this.onChange()
    this.models?.changed()
  }

  /** Records an event when foreign use, a CUDA failure or quarantine of a device begins or ends. `WithheldDevices` records its own events. */
  private report(before: OfferedGpu | undefined, now: OfferedGpu): void {
    const isBarred = (gpu: OfferedGpu | undefined): boolean =>
      gpu?.state === 'quarantined' || REPORTED_REASONS.includes(gpu?.reason)
    if (isBarred(before) === isBarred(now) && before?.reason === now.reason) return
    if ((!isBarred(before) && !isBarred(now)) || now.reason === 'gpu_lost') return
    const type = isBarred(now) ? 'gpu:withheld' : 'gpu:released'
    const { uuid, heldBy, evidence } = now
    this.init.events.record({
      kind: 'gpu',
      type,
      node: this.init.self,
      reason: isBarred(now) ? now.reason : before?.reason,
      detail: { uuid, detail: isBarred(now) ? (heldBy ?? evidence.at(-1)?.detail) : undefined },
    })
  }

  private save(): void {
    this.init.meta.put(KEY, encode(this.health.list())).catch(this.init.failed)
  }
}

/** Remembers each GPU's latest critical error (Xid) in memory, because a probe reports only errors since the previous one. */
class LastXids {
  private readonly last = new Map<string, number>()

  observe(devices: readonly SampledGpu[]): void {
    for (const { uuid, xids } of devices) {
      const xid = 'value' in xids ? xids.value.at(-1) : undefined
      if (xid !== undefined && 'value' in uuid) this.last.set(uuid.value, xid)
    }
  }

  /** The device's last Xid, or 0 if it had none. */
  of(uuid: string): number {
    return this.last.get(uuid) ?? 0
  }
}
