/** The nodes as the queue knows them. Their records lag behind their replies, their refusals and this node's own placements. */

import { LIMITS, type PeerId, type TaskId } from '../base/index.ts'
import {
  type Candidate,
  type GpuLine,
  type PlacementGpu,
  withReservation,
  withTaskGpusTaken,
} from '../placement/index.ts'
import { isPastPlacement, listGroupRanks, readGroupRankInfo, type TaskRecord } from '../task/index.ts'
import { type ClaimAnswer, NO_ANSWER } from './messages.ts'
import { buildPlacementTask } from './placement-task.ts'
import { isInForce } from './refusals.ts'
import { type QueueView, readWorker } from './state.ts'

const toTaskId = (id: number): TaskId => String(id) as TaskId

/** All nodes with their reservations. @param except a task to treat as not yet placed. */
export function listCandidates(view: QueueView, except?: TaskId): readonly Candidate[] {
  const nodes = view.members.map(({ capacity, ...node }) => {
    const { shortage, line } = readWorker(view.state, node.peer)
    const refusal = isInForce(view, node.peer, shortage) ? shortage?.reason : undefined
    const recorded = node.sleep === undefined ? view.findNodeRecord(node.peer)?.gpus_held : undefined
    // A refusal shows that the record is out of date.
    const isStale = refusal === 'reserved_for_earlier'
    const held = node.machine?.gpus.flatMap(({ uuid }, at) => (isStale || recorded?.includes(at) ? uuid : []))
    const updates = { shortage: isStale ? undefined : refusal, heldFor: line?.answer.ready.map(toTaskId) }
    return {
      ...node,
      gpuLine: recorded && held ? describeGpuLine(line?.answer ?? NO_ANSWER, held) : undefined,
      capacity: capacity && { ...capacity, ...updates },
    }
  })
  return applyOwnPlacements(view, nodes, except)
}

/** @param recorded the GPUs that the worker is known to hold back. */
function describeGpuLine({ ready, held, open }: ClaimAnswer, recorded: readonly string[]): GpuLine {
  return {
    held: [...recorded.filter((uuid) => !open?.includes(uuid)), ...held.flatMap(({ uuids }) => uuids)],
    ready: Object.fromEntries(
      held.flatMap(({ taskId, uuids }) => (ready.includes(taskId) ? [[taskId, uuids]] : [])),
    ),
    draining: held.flatMap(({ taskId }) => (ready.includes(taskId) ? [] : toTaskId(taskId))),
  }
}

function applyOwnPlacements(
  { tasks: unfinished, readOverbooking }: QueueView,
  candidates: readonly Candidate[],
  except: TaskId | undefined,
): readonly Candidate[] {
  const nodes = new Map(candidates.map((node) => [node.peer, node]))
  const capacities = new Map(
    candidates.map(({ peer, capacity }) => [peer, capacity && { ...capacity, plainTasks: 0 }]),
  )
  for (const { record, times } of groupSimilarTasks(unfinished, except)) {
    const task = {
      ...buildPlacementTask(record),
      overbooking: record.partOf && readOverbooking(record.partOf),
    }
    const isExcepted =
      except === record.taskId || except === (readGroupRankInfo(record.work) ?? record).taskId
    for (const { peer, taskId } of placesOf(record, unfinished)) {
      const [node, capacity] = [nodes.get(peer), capacities.get(peer)]
      if (capacity !== undefined && !isExcepted) capacities.set(peer, withReservation(capacity, task, times))
      if (node === undefined || (task.resources.gpus ?? 0) === 0) continue
      if (isExcepted) nodes.set(peer, freedOf(node, taskId))
      else if (
        node.machine?.gpus.some((device) => isHeldBy(device, taskId) || mayOmit(device, record)) !== true
      )
        nodes.set(peer, withTaskGpusTaken(node, task))
    }
  }
  return Array.from(nodes.values(), (node) => {
    const capacity = capacities.get(node.peer)
    if (capacity === undefined) return node
    // Take the maximum, not the sum: the worker's reported count may already include this node's tasks.
    const recorded = node.capacity?.plainTasks ?? 0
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

/** A node's record names only the first tasks that share a GPU. Its free memory counts all that run. */
const mayOmit = ({ state, heldBy = '' }: PlacementGpu, record: TaskRecord): boolean =>
  state === 'shared' && heldBy.length >= LIMITS.gpuNameCharsMax && record.state === 'running'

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
