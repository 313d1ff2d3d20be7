/** Text formatting shared by the dashboard and `populi top`. It also runs in a browser, so it uses no Node.js APIs. */

export { formatMissingTasksNotice, hasEnded, type ListedTask, listedTask } from './listed-task.ts'
export { type ModelsSummary, modelsSummary } from './models.ts'
export {
  counted,
  filterOverview,
  findCancelNode,
  formatNoGpuLabel,
  formatOfflineStatus,
  formatRemoteTaskHint,
  formatTaskProgress,
  type Gpu,
  gib,
  gpuWork,
  isMachineOnline,
  METRICS_STALE_MS,
  machineNotices,
  machineWork,
  memoryText,
  replaceIdsWithNames,
  summaryOf,
  timeSince,
  waitingReasons,
} from './overview.ts'
export { NO_SCHEDULES, type RunSummary, type ScheduleSummary, scheduleSummary } from './schedules.ts'
export { type Meter, metersOf } from './usage.ts'
