/** Counts the GPUs of tasks that have a place, also before their workers have reported them. */
import type { PeerId, TaskId } from '../../base/index.ts'
import { type Candidate, type Device, withTask } from '../../placement/index.ts'
import { hasPlace, membershipOf, membersOf, type TaskRecord } from '../../task/index.ts'
import { placementTaskOf } from './placing.ts'

/** @param except the task to judge as if it had no place yet. */
export function withPlacedTasks(
  candidates: readonly Candidate[],
  unfinished: readonly TaskRecord[],
  except: TaskId | undefined,
): readonly Candidate[] {
  const nodes = new Map(candidates.map((node) => [node.peer, node]))
  for (const record of unfinished) {
    if (!hasPlace(record) || (record.demand.resources?.gpus ?? 0) === 0) continue
    const isExcepted = except === record.taskId || except === (membershipOf(record.work) ?? record).taskId
    for (const { peer, taskId } of placesOf(record, unfinished)) {
      const node = nodes.get(peer)
      if (node === undefined) continue
      if (isExcepted) nodes.set(peer, freedOf(node, taskId))
      else if (node.machine?.gpus.some((device) => isHeldBy(device, taskId)) !== true)
        nodes.set(peer, withTask(node, placementTaskOf(record)))
    }
  }
  return [...nodes.values()]
}

/** A group that gathers its machines stands in for the members that it has not made yet. */
function placesOf(
  record: TaskRecord,
  unfinished: readonly TaskRecord[],
): readonly { readonly peer: PeerId; readonly taskId: TaskId }[] {
  const { attempt, taskId, state } = record
  if (attempt !== undefined) return [{ peer: attempt.peer, taskId }]
  if (state !== 'leasing') return []
  return membersOf(record).filter((member) => !unfinished.some((one) => one.taskId === member.taskId))
}

const isHeldBy = ({ state, heldBy }: Device, taskId: TaskId): boolean =>
  (state === 'leased' || state === 'shared') && heldBy?.split(' ').includes(taskId) === true

/** The node as it would be without the task. */
function freedOf<Node extends Candidate>(node: Node, taskId: TaskId): Node {
  const { machine } = node
  const gpus = machine?.gpus.map((device) =>
    device.heldBy === taskId && isHeldBy(device, taskId)
      ? { ...device, state: 'free' as const, heldBy: undefined, freeMib: device.memoryMib }
      : device,
  )
  return { ...node, machine: machine && { ...machine, gpus: gpus ?? [] } }
}
