/** Cores and memory, as a task reserves them and a worker gives them out. Placement and the worker count by the same rules (ADR 0082). */

import type { Resources } from './resources.ts'

export interface Amount {
  readonly cores: number
  readonly memoryMib: number
}

export const NO_AMOUNT: Amount = { cores: 0, memoryMib: 0 }

/** Ten times 0.1 cores must fit into one. */
const ROUNDING = 1e-6

/** `undefined` for a task that reserves nothing. */
export const reservationOf = ({ cores = 0, memory_mib = 0 }: Resources = {}): Amount | undefined =>
  cores === 0 && memory_mib === 0 ? undefined : { cores, memoryMib: memory_mib }

export const plus = (one: Amount, other: Amount, times = 1): Amount => ({
  cores: one.cores + other.cores * times,
  memoryMib: one.memoryMib + other.memoryMib * times,
})

export const minus = (one: Amount, other: Amount): Amount => plus(one, other, -1)

/** The first resource that lacks, or `undefined` when the need fits. A part that is not needed never lacks, even if `free` is negative. */
export function lackOf(need: Amount, free: Amount): 'cores' | 'memory' | undefined {
  if (need.cores > 0 && need.cores > free.cores + ROUNDING) return 'cores'
  return need.memoryMib > 0 && need.memoryMib > free.memoryMib + ROUNDING ? 'memory' : undefined
}

/** The reasons of a worker that has enough cores and memory for a task, but not now. */
export const isShortage = (reason: string | undefined): reason is 'cores_taken' | 'memory_taken' =>
  reason === 'cores_taken' || reason === 'memory_taken'
