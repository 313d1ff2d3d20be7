import { randomBytes, randomUUID } from 'node:crypto'
import { type TaskId, taskId } from '../../base/index.ts'

const TASK_ID_BITS = 49

/** Makes the names of tasks. It is passed in, because a simulation must be able to repeat them. */
export interface TaskIds {
  newTaskId(): TaskId
  /** Chosen once per task, and the same for every attempt. */
  newIdempotencyKey(): string
}

/** Random names that cannot be guessed. */
export const unpredictableTaskIds: TaskIds = {
  /**
   * The most random bits that fit into 15 digits. Among a thousand unfinished tasks, two with the same id occur in one
   * of a billion meshes.
   */
  newTaskId() {
    const value = BigInt.asUintN(TASK_ID_BITS, randomBytes(8).readBigUInt64BE())
    return taskId(String(value === 0n ? 1n : value))
  },
  newIdempotencyKey: () => randomUUID().replaceAll('-', ''),
}
