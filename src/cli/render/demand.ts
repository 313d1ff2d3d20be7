/** Describes the hardware that a task needs. */
import type { Demand, Resources } from '../../base/index.ts'

/** Such as `2 GPUs, 20 GiB free each, joined by NVLink; 8 cores`; `undefined` when the task has no special needs. */
export function needsText({ resources = {} }: Demand): string | undefined {
  const { cpus, labels = [], paths = [] } = resources
  const needs = [
    gpusText(resources),
    cpus === undefined ? undefined : `${cpus} ${cpus === 1 ? 'core' : 'cores'}`,
    labels.length === 0 ? undefined : `${labels.length === 1 ? 'label' : 'labels'} ${labels.join(', ')}`,
    paths.length === 0 ? undefined : `${paths.length === 1 ? 'path' : 'paths'} ${paths.join(', ')}`,
  ].filter((need) => need !== undefined)
  return needs.length === 0 ? undefined : needs.join('; ')
}

function gpusText(resources: Resources): string | undefined {
  const { gpus = 0, min_vram_mib: vram, same_nvlink, share_gpu, min_driver, min_cuda } = resources
  if (gpus === 0) return undefined
  return [
    `${gpus} ${gpus === 1 ? 'GPU' : 'GPUs'}${share_gpu === true ? ', shared' : ''}`,
    ...(vram === undefined ? [] : [`${memoryText(vram)} free${gpus === 1 ? '' : ' each'}`]),
    ...(same_nvlink === true ? ['joined by NVLink'] : []),
    ...(min_driver === undefined ? [] : [`driver ${min_driver}`]),
    ...(min_cuda === undefined ? [] : [`CUDA ${min_cuda}`]),
  ].join(', ')
}

const memoryText = (mib: number): string =>
  mib < 1024 ? `${mib} MiB` : `${Number((mib / 1024).toFixed(1))} GiB`
