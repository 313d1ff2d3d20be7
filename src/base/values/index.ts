/** base/values: one reader for each kind of value that people write. */
export { isLoopback, isWildcard, listenKind, splitHostPort } from './address.ts'
export { choiceKind } from './choice.ts'
export { DURATION_UNITS, durationKind, durationMsKind, formatDuration } from './duration.ts'
export { labelsKind, nameKind } from './labels.ts'
export { listKind, parseNameValueLines } from './list.ts'
export { findMatchingName } from './name.ts'
export { findClosestWord } from './nearest.ts'
export { decimalKind, integerKind } from './number.ts'
export {
  expandNamedPath,
  PATH_VARIABLE_PREFIX,
  parsePathReference,
  pathNameKind,
  pathNamesKind,
  pathVariableName,
} from './path-names.ts'
export { expandPlaceholders, hasPlaceholder } from './placeholders.ts'
export {
  addToRanges,
  collapseToRanges,
  expandRanges,
  formatRanges,
  type Ranges,
  rangesKind,
  sizeOfRanges,
} from './ranges.ts'
export {
  parseLegacyNumber,
  parseLegacyOff,
  parseLegacyText,
  parseLegacyTrimmedNumber,
  type Setting,
  type Settings,
  type SettingsOwner,
  type SettingValues,
  setting,
} from './setting.ts'
export { sizeKind } from './size.ts'
export { switchKind } from './switch.ts'
export { datedTimeKind, formatLocalIso, formatLocalTime, timeKind } from './time.ts'
export {
  describeAcceptedValues,
  eitherKind,
  formatValueForError,
  mapKind,
  parseValueOrThrow,
  Refused,
  textKind,
  type ValueKind,
  wordKind,
} from './value.ts'
