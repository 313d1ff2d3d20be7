/** cli/render: text formatting shared by the web page and the CLI. It also runs in a browser, so it uses no Node.js APIs. */

export { eventSentence } from './event.ts'
export {
  copiedText,
  formatUpload,
  homeRemarks,
  homeText,
  namedText,
  sentWarnings,
  staysText,
} from './files.ts'
export { isTroubled, linkText, ordersOf, shortName } from './node.ts'
export { orderText } from './order.ts'
export { type Colour, type Paint, paintFor, type Span } from './paint.ts'
export { limitsText, needsText } from './requirements.ts'
export { lines } from './switches.ts'
export { type Column, renderFields, renderTable } from './table.ts'
export {
  awayText,
  type EarlierView,
  earlierText,
  leftText,
  outcome,
  reasonText,
  refuseGroup,
  sentenceOf,
  stateColour,
} from './task.ts'
export { capital, cutText, listed, printable, sentencesOf, textWidth } from './text.ts'
export { ago, clocksText } from './time.ts'
