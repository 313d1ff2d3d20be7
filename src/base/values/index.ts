/** base/values: one reader for each kind of value that people write. */
export { hostAndPort, isLoopback, isWildcard, listenKind } from './address.ts'
export { choiceKind } from './choice.ts'
export { durationKind, durationText, spanKind } from './duration.ts'
export { labelsKind, nameKind } from './labels.ts'
export { listKind, namedLines } from './list.ts'
export { nameAmong } from './name.ts'
export { nearest } from './nearest.ts'
export { decimalKind, wholeKind } from './number.ts'
export {
  PATH_VARIABLE_PREFIX,
  pathNameIn,
  pathNameKind,
  pathNamesKind,
  pathVariable,
  withPath,
} from './path-names.ts'
export { hasPlaceholder, withPlaceholders } from './placeholders.ts'
export {
  numbersOf,
  type Ranges,
  rangesKind,
  rangesOf,
  rangesText,
  sizeOfRanges,
  withNumber,
} from './ranges.ts'
export {
  olderNumber,
  olderOff,
  olderText,
  olderTrimmedNumber,
  type Setting,
  type Settings,
  type SettingsOwner,
  setting,
  type ValuesOf,
} from './setting.ts'
export { sizeKind } from './size.ts'
export { switchKind } from './switch.ts'
export { datedTimeKind, localIsoText, momentText, timeKind } from './time.ts'
export {
  acceptedBy,
  eitherKind,
  mapKind,
  Refused,
  shownText,
  textKind,
  type ValueKind,
  valueFrom,
  wordKind,
} from './value.ts'
