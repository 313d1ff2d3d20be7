/** Cores and memory, as a task reserves them and a worker allocates them. Placement and the worker count by the same rules (ADR 0082). */

import type { Resources } from './resources.ts'

export interface ResourceAmount {
  readonly cores: number
  readonly memoryMib: number
}

export const ZERO_RESOURCES: ResourceAmount = { cores: 0, memoryMib: 0 }

/** Floating-point tolerance: ten reservations of 0.1 cores must fit into one core. */
const ROUNDING = 1e-6

/** The cores and memory that a task reserves; `undefined` if it reserves neither. */
export const reservationOf = ({ cores = 0, memory_mib = 0 }: Resources = {}): ResourceAmount | undefined =>
  cores === 0 && memory_mib === 0 ? undefined : { cores, memoryMib: memory_mib }

export const addAmounts = (one: ResourceAmount, other: ResourceAmount, times = 1): ResourceAmount => ({
  cores: one.cores + other.cores * times,
  memoryMib: one.memoryMib + other.memoryMib * times,
})

export const subtractAmounts = (one: ResourceAmount, other: ResourceAmount): ResourceAmount =>
  addAmounts(one, other, -1)

/** The first insufficient resource, or `undefined` if `need` fits. A resource that is not needed always fits, even if `free` is negative. */
export function findInsufficientResource(
  need: ResourceAmount,
  free: ResourceAmount,
): 'cores' | 'memory' | undefined {
  if (need.cores > 0 && need.cores > free.cores + ROUNDING) return 'cores'
  return need.memoryMib > 0 && need.memoryMib > free.memoryMib + ROUNDING ? 'memory' : undefined
}

/** Whether the reason means that the worker has enough cores and memory in total, but they are currently reserved. */
export const isReservationShortage = (reason: string | undefined): reason is 'cores_taken' | 'memory_taken' =>
  reason === 'cores_taken' || reason === 'memory_taken'

/** Whether other tasks have the worker's GPUs, cores or memory, or get them next. */
export const isTakenByTasks = (reason: string): boolean =>
  isReservationShortage(reason) || reason === 'gpu_leased' || reason === 'reserved_for_earlier'
