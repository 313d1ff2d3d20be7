/** cli/render: text formatting shared by the web page and the CLI. It also runs in a browser, so it uses no Node.js APIs. */

export { eventSentence } from './event.ts'
export {
  formatCopySummary,
  formatDownloadRemarks,
  formatDownloadSummary,
  formatPathsKeptOnWorker,
  formatTruncatedList,
  formatUpload,
  formatUploadWarnings,
} from './files.ts'
export { formatActiveOrders, hasLinkProblem, linkText, shortenGpuName } from './node.ts'
export { orderText } from './order.ts'
export { type Colour, createPainter, type Paint, type Span } from './paint.ts'
export { formatTaskRequirements, limitsText } from './requirements.ts'
export { joinPrintableLines } from './switches.ts'
export { type Column, renderFields, renderTable } from './table.ts'
export {
  describeEarlierAttempt,
  type EarlierAttemptView,
  formatLeftoverProcesses,
  formatReasonSentence,
  formatTaskOutcome,
  formatUnreachableWorker,
  reasonText,
  refuseGroup,
  stateColour,
} from './task.ts'
export { capitalizeFirst, cutText, formatErrorSentences, joinWithAnd, printable, textWidth } from './text.ts'
export { ago, formatNodeClockSkews } from './time.ts'
