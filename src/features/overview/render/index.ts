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
  noGpu,
  OLD_MS,
  shown,
  summaryOf,
} from './overview.ts'
export { named, progress, timeSince, waitingReasons } from './overview-tasks.ts'
