/** The sentences that the dashboard shares with `populi top`. They run in a browser, so they use nothing of Node.js. */
export {
  awayText,
  counted,
  type Gpu,
  gib,
  gpuWork,
  isThere,
  machineNotes,
  machineWork,
  memoryText,
  named,
  noGpu,
  OLD_MS,
  progress,
  shown,
  summaryOf,
  timeSince,
  waitingReasons,
} from './overview.ts'
export { type Meter, metersOf } from './usage.ts'
