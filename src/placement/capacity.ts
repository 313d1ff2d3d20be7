/**
 * Compares a machine's cores and memory with a task's reservation. The worker makes the final decision, because this node's view of other
 * submitters' reservations lags.
 */

import {
  addAmounts,
  findInsufficientResource,
  formatMemory,
  LIMITS,
  type Reason,
  type ResourceAmount,
  reservationOf,
  subtractAmounts,
} from '../base/index.ts'
import type { PlacementGpu } from './devices.ts'
import type { Candidate, Capacity, PlacementTask } from './plan.ts'

/** The cores and memory that are still available for new reservations. */
const unreserved = ({ total, otherUse, reserved }: Capacity): ResourceAmount =>
  subtractAmounts({ cores: total.cores, memoryMib: total.memoryMib - otherUse.memoryMib }, reserved)

/** The number of cores that are neither used nor reserved. Negative if the machine is overloaded. */
export const idleCores = ({ total, otherUse, reserved, overbooked, plainTasks }: Capacity): number =>
  total.cores - otherUse.cores - reserved.cores - overbooked.cores - plainTasks

const isHeldFor = ({ id, rankOf = id }: PlacementTask, { capacity }: Candidate): boolean =>
  capacity?.heldFor?.includes(rankOf) === true

/** The GPUs of a node that are not held for other tasks. Those that it has set aside for this one are free, whatever its older record says. */
export function listGpusFor(
  { id, rankOf = id }: PlacementTask,
  { machine, gpuLine }: Candidate,
): readonly PlacementGpu[] {
  const { gpus = [] } = machine ?? {}
  const own = gpuLine?.ready[rankOf]
  if (own === undefined)
    return gpuLine?.held.length ? gpus.filter(({ uuid }) => !gpuLine.held.includes(uuid)) : gpus
  return gpus
    .filter(({ uuid }) => own.includes(uuid))
    .map((gpu) => ({ ...gpu, state: 'free', reason: undefined, freeMib: gpu.memoryMib }))
}

/** Whether the node has reached its task limit. Tasks with and without reserved cores have separate limits. */
export function isAtTaskLimit(
  { resources, isBackground }: PlacementTask,
  { capacity, runningTasks }: Candidate,
): boolean {
  const plainMax = LIMITS.workerTasksMax - (isBackground ? LIMITS.foregroundSlots : 0)
  if (capacity === undefined) return runningTasks >= plainMax
  return resources.cores === undefined
    ? capacity.plainTasks >= plainMax
    : capacity.reservingTasks >= LIMITS.workerReservationsMax
}

export function findCapacityShortage(task: PlacementTask, candidate: Candidate): Reason | undefined {
  const need = reservationOf(task.resources)
  if (need === undefined) return undefined
  const { capacity } = candidate
  if (capacity === undefined) return need.cores > 0 ? 'cores_missing' : 'memory_missing'
  const missing = findInsufficientResource(need, capacity.total)
  if (missing !== undefined) return `${missing}_missing`
  if (isHeldFor(task, candidate)) return undefined
  const free = unreserved(capacity)
  const lack =
    findInsufficientResource(need, free) ??
    findInsufficientResource(shareOf(task, need, capacity), subtractAmounts(free, capacity.overbooked))
  return lack === undefined ? capacity.shortage : `${lack}_taken`
}

/**
 * The resources to count for one task: its reservation divided by `overbooking`. No overbooking where
 * other submitters would have to queue behind them.
 */
function shareOf(
  { overbooking = 1 }: PlacementTask,
  need: ResourceAmount,
  capacity: Capacity,
): ResourceAmount {
  if (overbooking === 1 || capacity.isContested) return need
  return { cores: need.cores / overbooking, memoryMib: need.memoryMib / overbooking }
}

/** The machine's capacity after adding the task `times` times. */
export function withReservation(capacity: Capacity, task: PlacementTask, times = 1): Capacity {
  const need = reservationOf(task.resources)
  const count = task.resources.cores === undefined ? 'plainTasks' : 'reservingTasks'
  const counted = { ...capacity, [count]: capacity[count] + times }
  if (need === undefined) return counted
  const share = shareOf(task, need, capacity)
  return share === need
    ? { ...counted, reserved: addAmounts(capacity.reserved, need, times) }
    : { ...counted, overbooked: addAmounts(capacity.overbooked, share, times) }
}

const coresText = (cores: number): string => `${Number(cores.toFixed(2))} ${cores === 1 ? 'core' : 'cores'}`

/** Maps each kind of core or memory shortage to a message that compares the task's needs with the machine. */
export function describeCapacityShortages(
  { resources }: PlacementTask,
  { nodeId: node, capacity, machine }: Candidate,
): Partial<Record<Reason, string>> {
  const { cores = 0, cpus = 0, memory_mib: mib = 0 } = resources
  const isAboutCpus = cpus > (machine?.cpus ?? 0)
  const has = (isAboutCpus ? machine?.cpus : capacity?.total.cores) ?? 'an unknown number'
  const missing = `the task needs ${coresText(isAboutCpus ? cpus : cores)}, but ${node} has ${has}`
  if (capacity === undefined) return { cores_missing: missing }
  const { total, otherUse, overbooked, shortage } = capacity
  const free = subtractAmounts(unreserved(capacity), overbooked)
  const freeCores = shortage === 'cores_taken' ? 0 : Number(Math.max(0, free.cores).toFixed(2))
  const freeText =
    shortage === 'memory_taken' ? 'less' : formatMemory(Math.max(0, Math.floor(free.memoryMib)))
  return {
    cores_missing: missing,
    memory_missing: `the task needs ${formatMemory(mib)} of memory, but ${node} has ${formatMemory(total.memoryMib)}`,
    cores_taken: `the task needs ${coresText(cores)}, but ${node} has ${freeCores} of ${total.cores} free`,
    memory_taken: `the task needs ${formatMemory(mib)} of memory, but ${node} has ${freeText} of ${formatMemory(total.memoryMib)} free, while programs without a reservation use ${formatMemory(otherUse.memoryMib)}`,
  }
}

/** Names the machine with the most cores or memory, for a task that no machine is large enough for. */
export function describeLargestMachine(
  task: PlacementTask,
  candidates: readonly Candidate[],
): string | undefined {
  const need = reservationOf(task.resources)
  const asked = candidates.filter(({ nodeId }) => nodeId === (task.on ?? nodeId))
  const totals = asked.flatMap(({ nodeId, capacity }) => (capacity ? { nodeId, ...capacity.total } : []))
  const lacks = totals.map((total) => need && findInsufficientResource(need, total))
  if (need === undefined || totals.length === 0 || lacks.includes(undefined)) return undefined
  const part = lacks.includes('memory') ? 'memoryMib' : 'cores'
  const largest = totals.reduce((most, one) => (one[part] > most[part] ? one : most))
  const text = ({ cores, memoryMib }: ResourceAmount): string =>
    [need.cores > 0 && coresText(cores), need.memoryMib > 0 && `${formatMemory(memoryMib)} of memory`]
      .filter(Boolean)
      .join(' and ')
  const name = task.on ?? `the largest machine, ${largest.nodeId},`
  return `the task needs ${text(need)}, but ${name} has ${text(largest)}`
}
