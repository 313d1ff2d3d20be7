/** Text formatting shared by the dashboard and `populi top`. It also runs in a browser, so it uses no Node.js APIs. */

export { formatMissingTasksNotice, hasEnded, type ListedTask, toListedTask } from './listed-task.ts'
export { type ModelsSummary, modelsSummary } from './models.ts'
export {
  counted,
  describeGpuWork,
  describeMachineWork,
  filterOverview,
  findCancelNode,
  formatGpuMemory,
  formatMibAsGib,
  formatNoGpuLabel,
  formatOfflineStatus,
  formatRemoteTaskHint,
  formatTaskProgress,
  type Gpu,
  isMachineOnline,
  METRICS_STALE_MS,
  machineNotices,
  replaceIdsWithNames,
  summarizeOverview,
  timeSince,
  waitingReasons,
} from './overview.ts'
export { NO_SCHEDULES, type RunSummary, type ScheduleSummary, scheduleSummary } from './schedules.ts'
export { buildUsageMeters, type Meter } from './usage.ts'
