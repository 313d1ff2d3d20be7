/**
 * Decides whether a task may wait. It waits if all reasons against a node can go away by themselves, for example because a machine comes back or a GPU
 * becomes free. If a person must change something first, such as the task, a setting or the hardware, the task fails at once and reports it.
 */
import type { Reason } from '../base/index.ts'

/** Reasons why a single GPU is not available now. */
export const GPU_HELD_REASONS: ReadonlySet<Reason> = new Set<Reason>([
  'gpu_leased',
  'gpu_foreign_use',
  'gpu_serving',
  'gpu_memory_taken',
  'gpu_quarantined',
  'gpu_not_quiet',
  'gpu_driver_silent',
  'gpu_cuda_failed',
  'gpu_lost',
  'gpu_unreadable',
])

const TRANSIENT_REASONS: ReadonlySet<Reason> = new Set<Reason>([
  'worker_tried_before',
  'maintenance',
  'worker_suspect',
  'worker_not_alive',
  'worker_asleep',
  'worker_not_woken',
  'worker_not_connected',
  'worker_outdated',
  'worker_unknown',
  'worker_full',
  'cores_taken',
  'memory_taken',
  'reserved_for_earlier',
  ...GPU_HELD_REASONS,
  'gpu_driver_updated',
  'engine_down',
])

export const isTransientReason = (reason: Reason): boolean => TRANSIENT_REASONS.has(reason)
