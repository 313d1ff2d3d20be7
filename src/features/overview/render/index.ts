/** Text formatting shared by the dashboard and `populi top`. It also runs in a browser, so it uses no Node.js APIs. */

export { hasEnded, type ListedTask, listedTask, unaskedText } from './listed-task.ts'
export { type ModelsSummary, modelsSummary } from './models.ts'
export {
  awayText,
  counted,
  elsewhereText,
  type Gpu,
  gib,
  gpuWork,
  isThere,
  machineNotices,
  machineWork,
  memoryText,
  named,
  noGpu,
  OLD_MS,
  progress,
  shown,
  stopsAt,
  summaryOf,
  timeSince,
  waitingReasons,
} from './overview.ts'
export { NO_SCHEDULES, type RunSummary, type ScheduleSummary, scheduleSummary } from './schedules.ts'
export { type Meter, metersOf } from './usage.ts'
