/** Metrics about how the mesh uses the GPUs of this machine. */

import { LIMITS, MiB } from '../../../base/index.ts'
import type { MetricFamily, MetricLabels, OfferedGpu } from '../../../node/index.ts'

const STATES = [
  'free',
  'shared',
  'leased',
  'foreign',
  'probation',
  'quarantined',
  'withheld',
] as const satisfies readonly OfferedGpu['state'][]

const labelsOf = ({ uuid, facts }: OfferedGpu): MetricLabels => ({ UUID: uuid, gpu: String(facts.index) })

/** @param tasksOn returns the tasks that use the GPU with this uuid. */
export function buildGpuMetrics(
  gpus: readonly OfferedGpu[],
  tasksOn: (uuid: string) => readonly string[],
): readonly MetricFamily[] {
  return [
    {
      name: 'populi_gpu_free_bytes',
      type: 'gauge',
      help: 'Memory that a new task could have.',
      samples: gpus.map((gpu) => ({ labels: labelsOf(gpu), value: gpu.freeMib * MiB })),
    },
    {
      name: 'populi_gpu_state',
      type: 'gauge',
      help: '1 for the state of the GPU, and 0 for all other states. `populi gpus` explains them.',
      samples: gpus.flatMap((gpu) =>
        STATES.map((state) => ({
          labels: { ...labelsOf(gpu), state },
          value: Number(gpu.state === state),
        })),
      ),
    },
    {
      name: 'populi_gpu_task_info',
      type: 'gauge',
      help: '1 for each task that has the GPU. Join it with other series by UUID.',
      samples: gpus.flatMap((gpu) =>
        tasksOn(gpu.uuid)
          .slice(0, LIMITS.metricsGpuTasksMax)
          .map((task) => ({ labels: { ...labelsOf(gpu), task }, value: 1 })),
      ),
    },
  ]
}
