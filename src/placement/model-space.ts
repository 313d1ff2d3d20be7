/** Decides which models to unload from a GPU or from memory. A model is unloaded only if that lets other work start. */
import type { PeerId } from '../base/index.ts'
import { chooseGpusForTask, type PlacementGpu } from './devices.ts'
import { choosePlacement } from './place.ts'
import type { Candidate, PlacementPolicy } from './plan.ts'
import { type TaskAwaitingPlacement, withTaskPlaced } from './waiting.ts'

const isServing = ({ reason }: PlacementGpu): boolean => reason === 'gpu_serving'

export const hasModelOnGpu = ({ machine }: Candidate): boolean => machine?.gpus.some(isServing) === true

/** @param waiting unplaced tasks, in scheduling order. @returns uuids of GPUs, by node. */
export function chooseGpusToUnload(
  waiting: readonly Pick<TaskAwaitingPlacement, 'task' | 'exclude'>[],
  candidates: readonly Candidate[],
  policy: Omit<PlacementPolicy, 'exclude'>,
): ReadonlyMap<PeerId, readonly string[]> {
  const nodes = candidates.map(withoutModels)
  const wanted = new Map<PeerId, readonly string[]>()
  for (const { task, exclude } of waiting) {
    const choice = choosePlacement(task, nodes, { ...policy, exclude })
    const at = nodes.findIndex(({ peer }) => choice.surface !== 'none' && peer === choice.peer)
    const node = nodes[at]
    if (node?.machine === undefined) continue
    const taken = new Set(
      chooseGpusForTask(task.resources, node.machine.gpus)?.devices.map(({ uuid }) => uuid),
    )
    const uuids =
      candidates[at]?.machine?.gpus.flatMap((gpu) =>
        isServing(gpu) && taken.has(gpu.uuid) ? [gpu.uuid] : [],
      ) ?? []
    if (uuids.length > 0) wanted.set(node.peer, [...new Set([...(wanted.get(node.peer) ?? []), ...uuids])])
    nodes[at] = withTaskPlaced(node, task)
  }
  return wanted
}

/** The node with all models unloaded. Their GPUs get the state `probation`, so that placement prefers GPUs that are already free. */
function withoutModels(node: Candidate): Candidate {
  const cleared = (gpu: PlacementGpu): PlacementGpu =>
    isServing(gpu) ? { ...gpu, state: 'probation', reason: undefined, freeMib: gpu.memoryMib } : gpu
  return { ...node, machine: node.machine && { ...node.machine, gpus: node.machine.gpus.map(cleared) } }
}

/** A model server that holds no GPU managed by the mesh. `mib` is infinite if its size is unknown. */
interface ServerInMemory {
  readonly mib: number
  readonly isLeaving: boolean
  readonly isBusy: boolean
  readonly usedAt: number
}

/**
 * The next server to stop so that a server needing `mib` can start. Busy and recently used servers stay if they fit the budget. Free
 * memory alone is misleading, because the kernel counts mapped weights as cache.
 */
export function chooseServerToStop<Server extends ServerInMemory>(
  mib: number,
  running: readonly Server[],
  memory: { readonly budgetMib: number; readonly freeMib: number },
): Server | undefined {
  const worth = ({ isLeaving, isBusy }: Server): number => (isLeaving ? 0 : isBusy ? 2 : 1)
  const bestFirst = running.toSorted((one, other) => worth(other) - worth(one) || other.usedAt - one.usedAt)
  let leftMib = memory.budgetMib - mib
  let last: Server | undefined
  for (const server of bestFirst) {
    if (server.mib <= leftMib) leftMib -= server.mib
    else last = server
  }
  return last ?? (mib > memory.freeMib ? bestFirst.at(-1) : undefined)
}
