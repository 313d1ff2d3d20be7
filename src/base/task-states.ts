/** The states of a task, in the order in which it passes through them. */

export const UNFINISHED_TASK_STATES = [
  'queued',
  'placing',
  'leasing',
  'offered',
  'running',
  'fallback',
] as const
export const TASK_STATES = [...UNFINISHED_TASK_STATES, 'completed', 'failed', 'cancelled'] as const
