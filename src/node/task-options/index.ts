/** task-options: the table of the options that a task can have. */

import { CORE_TASK_OPTIONS } from './core-options.ts'
import type { TaskOption } from './task-option.ts'

export {
  type ArrayIndices,
  type Dependencies,
  type GridAxis,
  parseSecretName,
  SESSION_NAME_KIND,
  TASK_NAME_KIND,
} from './parsers.ts'
export {
  entryAcceptsOption,
  optionName,
  type TaskEntryPoint,
  type TaskOption,
  writeOptionField,
} from './task-option.ts'

export interface TaskOptionsProvider {
  readonly taskOptions?: readonly TaskOption[]
}

export const allTaskOptions = (features: readonly TaskOptionsProvider[]): readonly TaskOption[] => [
  ...CORE_TASK_OPTIONS,
  ...features.flatMap(({ taskOptions = [] }) => taskOptions),
]
export { buildPerLineCommand, checkGrid } from './array-commands.ts'
export { readOptionField } from './task-option.ts'
