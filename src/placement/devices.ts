/**
 * Compares the GPUs of a machine with the needs of a task: which GPUs the task would get, or why it gets none.
 *
 * There are two kinds of reasons. A task does not wait if the hardware itself is not sufficient (too few GPUs, too little memory, no NVLink). It
 * waits if the GPUs are only in use. The choice here serves to rank nodes and to calculate the remaining GPUs. The worker itself assigns the GPUs.
 */
import {
  acceptsGpuKind,
  GPU_KINDS,
  type GpuKind,
  hasBuildFor,
  type Reason,
  type Resources,
} from '../base/index.ts'
import { guessGpuSpeed } from './gpu-speed.ts'
import { isTransientReason } from './passing.ts'
import { isVersionAtLeast } from './version.ts'

/** One GPU. The states are those of the field `gpus` in the node record. */
export interface PlacementGpu {
  readonly uuid: string
  readonly name: string
  /** The GPU's vendor. Defaults to `nvidia`. */
  readonly kind?: GpuKind | undefined
  readonly isSystemMemory?: boolean
  readonly memoryMib: number
  readonly computeCapability?: string | undefined
  /** The newest version of CUDA that its driver knows. */
  readonly cuda?: string | undefined
  /** The estimate of its node. Without one, `guessGpuSpeed` goes by the name. */
  readonly speed?: number | undefined
  /** `freeMib` of the empty GPU, if its driver keeps a known part for itself. */
  readonly usableMib?: number | undefined
  /** The GPU draws, and its machine has a larger one. */
  readonly isScreenCard?: boolean | undefined
  /** Its compute mode allows one process, so a task that would share it has it alone. */
  readonly isExclusive?: boolean | undefined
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

/** Cards are sold and listed with a size that is rounded up to this. */
const NOMINAL_STEP_MIB = 512
/** A card counts as empty if its driver and a desktop leave this part of it. */
const EMPTY_PART = 0.85

export const isLargeEnough = (device: PlacementGpu, { min_vram_mib: vram = 0 }: Resources): boolean =>
  vram <= Math.ceil(device.memoryMib / NOMINAL_STEP_MIB) * NOMINAL_STEP_MIB

/** A task that asks for all that a card has means an empty card of that size. */
function hasFreeMemory(device: PlacementGpu, resources: Resources): boolean {
  const { min_vram_mib: vram = 0 } = resources
  if (device.freeMib >= vram) return true
  const meansSize = vram >= readUsableMib(device) && isLargeEnough(device, resources)
  return meansSize && device.state !== 'shared' && device.freeMib >= EMPTY_PART * device.memoryMib
}

/** Whole words and numbers, so that `rtx3090` finds an RTX 3090, and `A10` no A100. */
const splitWords = (text: string): readonly string[] => text.toLowerCase().match(/[a-z]+|\d+/g) ?? [text]

function isWantedModel({ name, computeCapability }: PlacementGpu, resources: Resources): boolean {
  const { gpu_model: model, min_compute: minCompute } = resources
  const isInName = (word: string): boolean =>
    ` ${splitWords(name).join(' ')} `.includes(` ${splitWords(word).join(' ')} `)
  const isNamed = model?.split(',').some((one) => one.trim().split(/\s+/).every(isInName))
  return isNamed !== false && isVersionAtLeast(computeCapability, minCompute)
}

/** The GPUs of the kinds and models that the task accepts. */
export const filterAcceptedGpus = (
  resources: Resources,
  gpus: readonly PlacementGpu[],
): readonly PlacementGpu[] =>
  gpus.filter(
    (device) =>
      acceptsGpuKind(resources, readGpuKind(device)) &&
      isWantedModel(device, resources) &&
      hasBuildFor(resources.gpu_builds, device),
  )

/** The speed of a task on these GPUs: it waits for the slowest one, and takes turns with the tasks that share it. */
export const estimateTaskSpeed = (devices: readonly PlacementGpu[]): number =>
  Math.min(...devices.map((one) => (one.speed ?? guessGpuSpeed(one)) / (1 + countSharers(one))))

const countSharers = ({ state, heldBy = '' }: PlacementGpu): number =>
  state === 'shared' ? heldBy.split(' ').length : 0

export const hasGpuOnProbation = (devices: readonly PlacementGpu[]): boolean =>
  devices.some(({ state }) => state === 'probation')

/** A CUDA process that uses a MIG instance sees no other device. */
const listCombinable = (count: number, gpus: readonly PlacementGpu[]): readonly PlacementGpu[] =>
  count > 1 ? gpus.filter(({ uuid }) => !uuid.startsWith('MIG-')) : gpus

/** Chooses GPUs of one kind for a task; `undefined` when not enough are free. */
export function chooseGpusForTask(resources: Resources, gpus: readonly PlacementGpu[]): Fit | undefined {
  const { gpus: count = 0 } = resources
  const usable = filterAcceptedGpus(resources, listCombinable(count, gpus)).filter(
    (device) => whyNot(device, resources) === undefined,
  )
  // Use the smallest sufficient set of GPUs, so that larger sets stay available for larger tasks.
  const sets = linkedSets(usable, resources)
    .filter((set) => set.length >= count)
    .sort((one, other) => one.length - other.length)
  const devices = resources.smallest_gpu
    ? sets[0]?.toSorted(compareDevices).slice(0, count)
    : chooseFastest(sets, count)
  return devices && { devices, left: usable.length - count }
}

/** The GPUs that a task would get of a machine that runs nothing. */
export function chooseAmongIdleGpus(
  resources: Resources,
  gpus: readonly PlacementGpu[],
): readonly PlacementGpu[] {
  const idle = gpus.map((card) => ({ ...card, state: 'free' as const, freeMib: card.memoryMib }))
  return chooseGpusForTask(resources, idle)?.devices ?? []
}

function chooseFastest(
  sets: readonly (readonly PlacementGpu[])[],
  count: number,
): readonly PlacementGpu[] | undefined {
  const modelOf = ({ name }: PlacementGpu): string => name
  const isMixed = (devices: readonly PlacementGpu[]): boolean => new Set(devices.map(modelOf)).size > 1
  const compare = (one: readonly PlacementGpu[], other: readonly PlacementGpu[]): number =>
    Number(hasGpuOnProbation(one)) - Number(hasGpuOnProbation(other)) ||
    Number(isMixed(one)) - Number(isMixed(other)) ||
    estimateTaskSpeed(other) - estimateTaskSpeed(one)
  return sets
    .map((set) => set.toSorted((one, other) => compare([one], [other]) || compareDevices(one, other)))
    .flatMap((set) => [set, ...Map.groupBy(set, modelOf).values()])
    .flatMap((set) => (set.length < count ? [] : [set.slice(0, count)]))
    .sort(compare)[0]
}

/** The GPUs as they will be when a task has some of them. */
export function withGpusTaken(
  gpus: readonly PlacementGpu[],
  taken: readonly PlacementGpu[],
  taskId: string,
  { share_gpu, min_vram_mib: vram = 0 }: Resources,
): readonly PlacementGpu[] {
  return gpus.map((device) => {
    if (!taken.some(({ uuid }) => uuid === device.uuid)) return device
    if (share_gpu !== true || device.isExclusive) return { ...device, state: 'leased', freeMib: 0 }
    const heldBy = device.state === 'shared' ? `${device.heldBy} ${taskId}` : taskId
    return { ...device, state: 'shared', heldBy, freeMib: device.freeMib - vram }
  })
}

/** Lists why these GPUs cannot serve the task right now; empty if they can. Cheap checks come first, as this runs for every task and node. */
export function findGpuBlockers(resources: Resources, all: readonly PlacementGpu[]): readonly Reason[] {
  const { gpus: count = 0 } = resources
  if (count === 0) return []
  const gpus = listCombinable(count, all)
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

function objectionsToKind(resources: Resources, ofKind: readonly PlacementGpu[]): readonly Reason[] {
  const { gpus: count = 0 } = resources
  const ofModel = ofKind.filter((device) => isWantedModel(device, resources))
  if (ofModel.length < count) return ['gpu_model_missing']
  const gpus = ofModel.filter((device) => hasBuildFor(resources.gpu_builds, device))
  if (gpus.length < count) return ['gpu_build_missing']
  const isLarge = (device: PlacementGpu): boolean => isLargeEnough(device, resources)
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
function whyNot(device: PlacementGpu, resources: Resources): Reason | undefined {
  if (device.reason === 'gpu_serving' && device.state !== 'free') return device.reason
  switch (device.state) {
    case 'leased':
      return 'gpu_leased'
    case 'shared':
      if (resources.share_gpu !== true) return 'gpu_leased'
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
  return hasFreeMemory(device, resources) ? undefined : 'gpu_memory_taken'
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
