/** cli/render: the sentences that the page shares with the command line. They run in a browser, so they use nothing of Node.js. */
export { eventSentence } from './event.ts'
export { isTroubled, linkText } from './node.ts'
export { orderText } from './order.ts'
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
  shortName,
  shown,
  summaryOf,
} from '../../features/overview/render/overview.ts'
export { named, progress, timeSince, waitingReasons } from '../../features/overview/render/overview-tasks.ts'
export type { Span } from './paint.ts'
export { sentenceOf, stateColour } from './task.ts'
export { capital, sentencesOf } from './text.ts'
export { ago } from './time.ts'
