import { CodedError, type TaskId } from '../base/index.ts'
import type { TaskForecast } from '../node/control/index.ts'
import type { Cli } from './command.ts'

/** The expected starts and ends, in the order of the forecast. Empty after an error, because the callers have more to show. */
export async function readForecast(cli: Cli): Promise<ReadonlyMap<TaskId, TaskForecast>> {
  try {
    const view = await cli.features.find(({ forecast }) => forecast)?.forecast?.(cli)
    return new Map(view?.tasks.map((task) => [task.taskId, task]))
  } catch (thrown) {
    if (thrown instanceof CodedError) return new Map()
    throw thrown
  }
}
