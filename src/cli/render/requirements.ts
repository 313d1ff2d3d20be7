/** Describes the hardware that a task needs, and its limits. */

import { type Demand, formatMemory, type Resources } from '../../base/index.ts'
import { printable } from './text.ts'

/** Such as `2 GPUs, 20 GiB free each, joined by NVLink; 8 cores`; `undefined` when the task has no special needs. */
export function formatTaskRequirements({ resources = {} }: Demand): string | undefined {
  const { cpus, cores, memory_mib: mib, labels = [], paths = [], image } = resources
  const needs = [
    image === undefined ? undefined : `image ${image}`,
    gpusText(resources),
    cores === undefined ? undefined : `${coresText(cores)} reserved`,
    mib === undefined ? undefined : `${formatMemory(mib)} of memory reserved`,
    cpus === undefined ? undefined : coresText(cpus),
    labels.length === 0 ? undefined : `${labels.length === 1 ? 'label' : 'labels'} ${labels.join(', ')}`,
    paths.length === 0 ? undefined : `${paths.length === 1 ? 'path' : 'paths'} ${paths.join(', ')}`,
  ].filter((need) => need !== undefined)
  return needs.length === 0 ? undefined : needs.join('; ')
}

function gpusText(resources: Resources): string | undefined {
  const { gpus = 0, min_vram_mib: vram, same_nvlink, share_gpu, min_driver, min_cuda } = resources
  if (gpus === 0) return undefined
  const { gpu_model: model, min_compute: minCompute } = resources
  return [
    `${gpus} ${gpus === 1 ? 'GPU' : 'GPUs'}${share_gpu === true ? ', shared' : ''}`,
    ...(resources.gpu_kind === undefined ? [] : [`kind ${resources.gpu_kind}`]),
    ...(model === undefined ? [] : [`model ${printable(model)}`]),
    ...(minCompute === undefined ? [] : [`compute capability ${printable(minCompute)}`]),
    ...(vram === undefined ? [] : [`${formatMemory(vram)} free${gpus === 1 ? '' : ' each'}`]),
    ...(same_nvlink === true ? ['joined by NVLink'] : []),
    ...(min_driver === undefined ? [] : [`driver ${min_driver}`]),
    ...(min_cuda === undefined ? [] : [`CUDA ${min_cuda}`]),
  ].join(', ')
}

/** Such as `8 GiB of memory, 4 cores`; `undefined` when the task has no limits. */
export function formatResourceLimits({ resources = {} }: Demand): string | undefined {
  const { max_memory_mib: mib, max_cores: cores } = resources
  const limits = [mib && `${formatMemory(mib)} of memory`, cores && coresText(cores)]
  return limits.filter((limit) => limit !== undefined).join(', ') || undefined
}

const coresText = (cores: number): string => `${cores} ${cores === 1 ? 'core' : 'cores'}`
