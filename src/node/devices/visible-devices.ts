/** The variables with which a command sees its own GPUs and no others. */
import type { Gpu } from './inventory.ts'

export type Variables = Readonly<Record<string, string>>

/** In this order CUDA numbers the devices as NVML does. By default it puts the fastest one first. */
const BY_BUS = 'PCI_BUS_ID'

/**
 * Uuids cannot name the wrong device, so they are the default. CUDA reads a uuid without `GPU-`, as on a Jetson, as an
 * index. Programs that accept only indices, such as vLLM up to 0.20.1, ask for them with `CUDA_DEVICE_ORDER`.
 * @param asked the variables that the command would have otherwise.
 */
export function visibleDevices(uuids: readonly string[], gpus: readonly Gpu[], asked: Variables): Variables {
  // NVIDIA's container tools read `void` as "no device".
  if (uuids.length === 0) return { CUDA_VISIBLE_DEVICES: '', NVIDIA_VISIBLE_DEVICES: 'void' }
  const wantsIndices =
    asked['CUDA_DEVICE_ORDER'] === BY_BUS || uuids.some((uuid) => !/^(GPU|MIG)-/.test(uuid))
  // A MIG instance has no index.
  const indices = uuids.map((uuid) => gpus.find((gpu) => gpu.uuid === uuid && !gpu.isPart)?.facts.index)
  if (!wantsIndices || indices.includes(undefined))
    return { CUDA_VISIBLE_DEVICES: uuids.join(), NVIDIA_VISIBLE_DEVICES: uuids.join() }
  return {
    CUDA_VISIBLE_DEVICES: indices.join(),
    NVIDIA_VISIBLE_DEVICES: indices.join(),
    CUDA_DEVICE_ORDER: BY_BUS,
  }
}
