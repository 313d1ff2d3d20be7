/** Adds this node's own placements to the candidates, because the workers' records lag behind. */

import type { PeerId, TaskId } from '../../base/index.ts'
import {
  type Candidate,
  type PlacementGpu,
  type PlacementTask,
  withReservation,
  withTaskGpusTaken,
} from '../../placement/index.ts'
import { isPastPlacement, listGroupRanks, readGroupRankInfo, type TaskRecord } from '../../task/index.ts'

/** @param except a task to treat as not yet placed. */
export function applyOwnPlacements(
  candidates: readonly Candidate[],
  unfinished: readonly TaskRecord[],
  taskOf: (record: TaskRecord) => PlacementTask,
  except: TaskId | undefined,
): readonly Candidate[] {
  const nodes = new Map(candidates.map((node) => [node.peer, node]))
  const capacities = new Map(
    candidates.map(({ peer, capacity }) => [peer, capacity && { ...capacity, plainTasks: 0 }]),
  )
  for (const { record, times } of groupSimilarTasks(unfinished, except)) {
    const task = taskOf(record)
    const isExcepted =
      except === record.taskId || except === (readGroupRankInfo(record.work) ?? record).taskId
    for (const { peer, taskId } of placesOf(record, unfinished)) {
      const [node, capacity] = [nodes.get(peer), capacities.get(peer)]
      if (capacity !== undefined && !isExcepted) capacities.set(peer, withReservation(capacity, task, times))
      if (node === undefined || (task.resources.gpus ?? 0) === 0) continue
      if (isExcepted) nodes.set(peer, freedOf(node, taskId))
      else if (node.machine?.gpus.some((device) => isHeldBy(device, taskId)) !== true)
        nodes.set(peer, withTaskGpusTaken(node, task))
    }
  }
  return Array.from(nodes.values(), (node) => {
    const capacity = capacities.get(node.peer)
    if (capacity === undefined) return node
    // Take the maximum, not the sum: the worker's reported count may already include this node's tasks. Older workers also count array members in it.
    const recorded = (node.capacity?.plainTasks ?? 0) - (capacity.isCounted ? 0 : capacity.reservingTasks)
    return { ...node, capacity: { ...capacity, plainTasks: Math.max(capacity.plainTasks, recorded) } }
  })
}

interface SimilarTasks {
  readonly record: TaskRecord
  times: number
}

/** The placed tasks. Tasks with equal needs on the same machine are grouped, because there can be hundreds. */
function groupSimilarTasks(
  unfinished: readonly TaskRecord[],
  except: TaskId | undefined,
): readonly SimilarTasks[] {
  const singles: SimilarTasks[] = []
  const many: SimilarTasks[] = []
  for (const record of unfinished) {
    if (!isPastPlacement(record)) continue
    const { partOf, attempt, demand, taskId } = record
    const { gpus = 0, cores, memory_mib } = demand.resources ?? {}
    const isOneOfMany = attempt !== undefined && taskId !== except && gpus === 0
    const isSame = ({ record: other }: SimilarTasks): boolean =>
      other.attempt?.peer === attempt?.peer &&
      other.partOf === partOf &&
      other.demand.resources?.cores === cores &&
      other.demand.resources?.memory_mib === memory_mib
    const same = isOneOfMany ? many.find(isSame) : undefined
    if (same === undefined) (isOneOfMany ? many : singles).push({ record, times: 1 })
    else same.times += 1
  }
  return [...singles, ...many]
}

/** Lists the machines that a task occupies. A group that is still acquiring machines also occupies those of the ranks it has not created yet. */
function placesOf(
  record: TaskRecord,
  unfinished: readonly TaskRecord[],
): readonly { readonly peer: PeerId; readonly taskId: TaskId }[] {
  const { attempt, taskId, state } = record
  if (attempt !== undefined) return [{ peer: attempt.peer, taskId }]
  if (state !== 'leasing') return []
  return listGroupRanks(record).filter((member) => !unfinished.some((one) => one.taskId === member.taskId))
}

const isHeldBy = ({ state, heldBy }: PlacementGpu, taskId: TaskId): boolean =>
  (state === 'leased' || state === 'shared') && heldBy?.split(' ').includes(taskId) === true

/** Returns a copy of the node with the task's GPUs marked as free. */
function freedOf<Node extends Candidate>(node: Node, taskId: TaskId): Node {
  const { machine } = node
  const gpus = machine?.gpus.map((device) =>
    device.heldBy === taskId && isHeldBy(device, taskId)
      ? { ...device, state: 'free' as const, heldBy: undefined, freeMib: device.memoryMib }
      : device,
  )
  return { ...node, machine: machine && { ...machine, gpus: gpus ?? [] } }
}
