/** `populi retry`: the request for a new array with the command and options of one that has ended. */
import { CodedError } from '../../base/index.ts'
import { numbersOf, rangesOf } from '../../base/values/index.ts'
import { commandOf, notCompleted, type TaskRecord } from '../../task/index.ts'
import type { RetryRequest, RunRequest } from '../control/views/task-view.ts'

/**
 * The deadline and the dependencies are left out, because they would end the new array as they have ended the old one.
 * @throws CodedError `task.no_retry`
 */
export function repeatedArray(record: TaskRecord, { onlyFailed }: RetryRequest): RunRequest {
  const { taskId, array, name, on, demand, fallback, retries, folder } = record
  const refused = (why: string): CodedError => new CodedError('task.no_retry', { taskId, why })
  const command = commandOf(record.work)
  if (array === undefined || command === undefined) throw refused('it is not an array')
  if (record.endedUnixMs === undefined) throw refused('it has not ended')
  const numbers = onlyFailed ? notCompleted(array) : numbersOf(array.indices)
  if (numbers.length === 0) throw refused('all its members have completed')
  const { argv, cwd, env, timeout_ms: timeoutMs, files } = command
  const { inside, setup, checkpoint } = files ?? {}
  return {
    ...{ argv, cwd, env, timeoutMs, name, on, demand, fallback },
    retries: retries?.max,
    array: { indices: rangesOf(numbers), atOnce: array.atOnce },
    folder: folder && {
      path: folder.path,
      also: folder.also ?? [],
      deletes: folder.deletes,
      inside,
      setup,
      checkpoint,
    },
  }
}
