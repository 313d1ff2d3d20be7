/** Decides which GPUs their models must leave. A model stays unless a waiting task can start when it has left. */
import type { PeerId } from '../base/index.ts'
import { type Device, fitDevices } from './devices.ts'
import { choose } from './place.ts'
import type { Candidate, PlacementPolicy } from './plan.ts'
import { type Waiting, withTask } from './waiting.ts'

const isServing = ({ reason }: Device): boolean => reason === 'gpu_serving'

export const hasModelOnGpu = ({ machine }: Candidate): boolean => machine?.gpus.some(isServing) === true

/** @param waiting tasks that have found no place, in the order of their turns. @returns uuids of GPUs, by node. */
export function gpusToClear(
  waiting: readonly Pick<Waiting, 'task' | 'exclude'>[],
  candidates: readonly Candidate[],
  policy: Omit<PlacementPolicy, 'exclude'>,
): ReadonlyMap<PeerId, readonly string[]> {
  const nodes = candidates.map(withoutModels)
  const wanted = new Map<PeerId, readonly string[]>()
  for (const { task, exclude } of waiting) {
    const choice = choose(task, nodes, { ...policy, exclude })
    const at = nodes.findIndex(({ peer }) => choice.surface !== 'none' && peer === choice.peer)
    const node = nodes[at]
    if (node?.machine === undefined) continue
    const taken = new Set(fitDevices(task.resources, node.machine.gpus)?.devices.map(({ uuid }) => uuid))
    const uuids =
      candidates[at]?.machine?.gpus.flatMap((gpu) =>
        isServing(gpu) && taken.has(gpu.uuid) ? [gpu.uuid] : [],
      ) ?? []
    if (uuids.length > 0) wanted.set(node.peer, [...new Set([...(wanted.get(node.peer) ?? []), ...uuids])])
    nodes[at] = withTask(node, task)
  }
  return wanted
}

/** The cleared GPUs count as on probation, so that free ones are taken first. */
function withoutModels(node: Candidate): Candidate {
  const cleared = (gpu: Device): Device =>
    isServing(gpu) ? { ...gpu, state: 'probation', reason: undefined, freeMib: gpu.memoryMib } : gpu
  return { ...node, machine: node.machine && { ...node.machine, gpus: node.machine.gpus.map(cleared) } }
}
