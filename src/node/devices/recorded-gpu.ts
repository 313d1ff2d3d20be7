/**
 * Translates a GPU into the form that its node writes into its record, and back into the form that people and placement
 * see.
 */
import { LIMITS } from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import type { GpuView } from '../control/views/gpu-view.ts'
import type { OfferedGpu } from './offered-gpus.ts'

type RecordedGpu = NonNullable<NodeRecord['gpus']>[number]

export function recordedGpu(gpu: OfferedGpu): RecordedGpu {
  const { uuid, name, memoryMib, state, reason, heldBy, nvlinkGroup, facts } = gpu
  return {
    uuid,
    name: name.slice(0, LIMITS.gpuNameCharsMax),
    memory_mib: memoryMib,
    state,
    ...(reason === undefined ? {} : { reason }),
    ...(heldBy === undefined ? {} : { held_by: heldBy.slice(0, LIMITS.gpuNameCharsMax) }),
    ...(gpu.isHolderSmall === true && { small_holder: true }),
    ...(nvlinkGroup === undefined ? {} : { nvlink_group: nvlinkGroup }),
    ...('value' in facts.computeCapability ? { compute: facts.computeCapability.value } : {}),
    ...(gpu.isSystemMemory ? { system_memory: true } : {}),
  }
}

/** Everything of the view except the metrics that only the GPU's own node knows. */
export function gpuOfRecord(gpu: RecordedGpu, freeMib: number) {
  return {
    uuid: gpu.uuid,
    name: gpu.name,
    memoryMib: gpu.memory_mib,
    freeMib,
    state: gpu.state,
    reason: gpu.reason ?? undefined,
    heldBy: gpu.held_by ?? undefined,
    ...(gpu.small_holder === true && { isHolderSmall: true }),
    nvlinkGroup: gpu.nvlink_group ?? undefined,
    computeCapability: gpu.compute ?? undefined,
    isSystemMemory: gpu.system_memory === true,
  } satisfies Omit<GpuView, 'now'>
}

export const gpusOfRecord = ({ gpus, gpu_free_mib: free }: Pick<NodeRecord, 'gpus' | 'gpu_free_mib'>) =>
  (gpus ?? []).map((gpu, at) => gpuOfRecord(gpu, free?.[at] ?? 0))
