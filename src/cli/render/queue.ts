/** Describes waiting tasks and arrays for people. */

import type { TaskState, TaskView } from '../../node/control/index.ts'
import { printable } from './text.ts'

/** An array is `queued` until it ends, but reads as running from the start of its first member, unless a hold has stopped it. */
export function readShownState({ state, array, isHeld }: TaskView): TaskState {
  if (state !== 'queued' || array === undefined) return state
  const { running = 0, away = 0, completed, failed } = array
  return running + away > 0 || (completed + failed > 0 && !isHeld) ? 'running' : state
}

/** Such as `is held (priority 128)`. */
export const formatQueueStatus = ({ waits = 'is queued', priority }: TaskView): string =>
  priority === undefined ? 'has left the queue' : `${waits} (priority ${priority})`

/** The line of `run` and `wait` that changes while other tasks are in the way. */
export const formatWaitingLine = (taskId: string, why: string): string =>
  `populi: task ${taskId} queued: ${printable(why)}`
