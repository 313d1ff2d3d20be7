/**
 * Compares the GPUs of a machine with the needs of a task: which GPUs the task would get, or why it gets none.
 *
 * There are two kinds of reasons. A task does not wait if the hardware itself is not sufficient (too few GPUs, too little memory, no NVLink). It
 * waits if the GPUs are only in use. The choice here serves to rank nodes and to calculate the remaining GPUs. The worker itself assigns the GPUs.
 */
import { acceptsGpuKind, GPU_KINDS, type GpuKind, type Reason, type Resources } from '../base/index.ts'
import { isTransientReason } from './passing.ts'

/** One GPU. The states are those of the field `gpus` in the node record. */
export interface PlacementGpu {
  readonly uuid: string
  readonly name: string
  /** The GPU's vendor. Defaults to `nvidia`. */
  readonly kind?: GpuKind | undefined
  readonly isSystemMemory?: boolean
  readonly memoryMib: number
  /** `freeMib` of the empty GPU, if its driver keeps a known part for itself. */
  readonly usableMib?: number | undefined
  /** The GPU draws, and its machine has a larger one. */
  readonly isScreenCard?: boolean | undefined
  /** Memory that a new task may use. */
  readonly freeMib: number
  readonly state: 'free' | 'probation' | 'leased' | 'shared' | 'foreign' | 'quarantined' | 'withheld'
  /** The reason why the GPU is withheld, or `gpu_serving` when a model holds it. */
  readonly reason: Reason | undefined
  /** The holder of the GPU: a task id, or a pid and program name such as `4242 blender`. */
  readonly heldBy: string | undefined
  /** GPUs with the same number are connected by NVLink. */
  readonly nvlinkGroup: number | undefined
}

/** The GPUs that a task would get, and how many other suitable ones would remain. */
interface Fit {
  readonly devices: readonly PlacementGpu[]
  readonly left: number
}

export const readGpuKind = ({ kind = 'nvidia' }: Pick<PlacementGpu, 'kind'>): GpuKind => kind

export const readUsableMib = ({ memoryMib, usableMib = memoryMib }: PlacementGpu): number => usableMib

/** The GPUs of the kinds that the task accepts. */
export const filterAcceptedGpus = (
  resources: Resources,
  gpus: readonly PlacementGpu[],
): readonly PlacementGpu[] => gpus.filter((device) => acceptsGpuKind(resources, readGpuKind(device)))

/** Chooses GPUs of one kind for a task; `undefined` when not enough are free. */
export function chooseGpusForTask(resources: Resources, gpus: readonly PlacementGpu[]): Fit | undefined {
  const { gpus: count = 0 } = resources
  const usable = filterAcceptedGpus(resources, gpus).filter(
    (device) => whyNot(device, resources) === undefined,
  )
  const sets = linkedSets(usable, resources).filter((set) => set.length >= count)
  // Use the smallest sufficient set of GPUs, so that larger sets stay available for larger tasks.
  const [best] = sets.toSorted((one, other) => one.length - other.length)
  if (best === undefined) return undefined
  return { devices: best.toSorted(compareDevices).slice(0, count), left: usable.length - count }
}

/** Lists why these GPUs cannot serve the task right now; empty if they can. Cheap checks come first, as this runs for every task and node. */
export function findGpuBlockers(resources: Resources, gpus: readonly PlacementGpu[]): readonly Reason[] {
  const { gpus: count = 0 } = resources
  if (count === 0) return []
  if (gpus.length < count) return ['gpu_missing']
  const each = GPU_KINDS.filter((kind) => acceptsGpuKind(resources, kind))
    .map((kind) => gpus.filter((device) => readGpuKind(device) === kind))
    .filter((set) => set.length >= count)
    .map((set) => objectionsToKind(resources, set))
  const [nearest] = each.toSorted((one, other) => distanceOf(one) - distanceOf(other))
  return nearest ?? ['gpu_kind_missing']
}

/** Ranks a GPU kind by its objections: none (0), only transient ones (1), or a permanent one (2). */
const distanceOf = (reasons: readonly Reason[]): number =>
  reasons.length === 0 ? 0 : reasons.every(isTransientReason) ? 1 : 2

function objectionsToKind(resources: Resources, gpus: readonly PlacementGpu[]): readonly Reason[] {
  const { gpus: count = 0, min_vram_mib: vram = 0 } = resources
  const isLarge = (device: PlacementGpu): boolean => readUsableMib(device) >= vram
  if (countOf(gpus, isLarge) < count) return ['gpu_too_small']
  const isFree = (device: PlacementGpu): boolean => whyNot(device, resources) === undefined
  const isLinked = resources.same_nvlink === true && count > 1
  if (!isLinked && countOf(gpus, isFree) >= count) return []
  const large = gpus.filter(isLarge)
  if (isLinked && !linkedSets(large, resources).some((set) => set.length >= count)) return ['gpu_not_linked']
  if (isLinked && chooseGpusForTask(resources, large) !== undefined) return []
  const open = large.filter(({ reason }) => reason !== 'gpu_no_access')
  if (open.length < count) return ['gpu_no_access']
  return [...new Set(open.flatMap((device) => whyNot(device, resources) ?? []))]
}

function countOf(gpus: readonly PlacementGpu[], has: (device: PlacementGpu) => boolean): number {
  let count = 0
  for (const device of gpus) if (has(device)) count += 1
  return count
}

/** The reason why a task cannot have this GPU now; `undefined` when it can. */
function whyNot(device: PlacementGpu, { min_vram_mib: vram = 0, share_gpu }: Resources): Reason | undefined {
  if (device.reason === 'gpu_serving' && device.state !== 'free') return device.reason
  switch (device.state) {
    case 'leased':
      return 'gpu_leased'
    case 'shared':
      if (share_gpu !== true) return 'gpu_leased'
      break
    case 'foreign':
      return 'gpu_foreign_use'
    case 'quarantined':
      return 'gpu_quarantined'
    case 'withheld':
      return device.reason ?? 'gpu_not_quiet'
    case 'free':
    case 'probation':
  }
  return device.freeMib < vram ? 'gpu_memory_taken' : undefined
}

/** Splits the GPUs into sets that a task can use together: by NVLink group if the task requires NVLink, otherwise by vendor. */
function linkedSets(
  gpus: readonly PlacementGpu[],
  resources: Resources,
): readonly (readonly PlacementGpu[])[] {
  const { gpus: count = 0, same_nvlink } = resources
  if (resources.gpu_kind === 'any' && same_nvlink !== true)
    return GPU_KINDS.map((kind) => gpus.filter((device) => readGpuKind(device) === kind))
  if (same_nvlink !== true || count < 2) return [gpus]
  const groups = Map.groupBy(gpus, ({ nvlinkGroup }) => nvlinkGroup)
  groups.delete(undefined)
  return [...groups.values()]
}

/** Whether the device is the screen's small card or an AMD APU, which are several times slower. NVIDIA's unified-memory compute devices do not count. */
export const isWeakGpu = (device: PlacementGpu): boolean =>
  device.isScreenCard === true || (device.isSystemMemory === true && readGpuKind(device) === 'amd')

/** Prefers shared GPUs, then those that are not weak, then small ones. GPUs on probation come last. */
function compareDevices(one: PlacementGpu, other: PlacementGpu): number {
  return (
    RANK[one.state] - RANK[other.state] ||
    Number(isWeakGpu(one)) - Number(isWeakGpu(other)) ||
    one.memoryMib - other.memoryMib ||
    (one.uuid < other.uuid ? -1 : 1)
  )
}

const RANK = { shared: 0, free: 1, leased: 1, foreign: 1, quarantined: 1, withheld: 1, probation: 2 } as const
