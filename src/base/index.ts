/**
 * base: code that every module may import, and that imports no other module. It has branded ids, the two clocks, seeded randomness,
 * invariants, the registries of errors, reasons and events, the codec, and the limits.
 */
export { type Amount, isShortage, lackOf, minus, NO_AMOUNT, plus, reservationOf } from './amount.ts'
export { assert, InvariantError, present, unreachable } from './assert.ts'
export { type Clock, type ClockSource, SystemClock } from './clock.ts'
export {
  bytesSchema,
  conform,
  decode,
  decodeSharing,
  decodeUnchecked,
  encode,
  encodeSharing,
} from './codec.ts'
export { collectGarbage } from './collect-garbage.ts'
export { hasLimits, isLimitBlocker, type LimitBlocker, limitObjections } from './command-limits.ts'
export { commandLine } from './command-line.ts'
export {
  CodedError,
  type ErrorCode,
  type ErrorDetails,
  type ErrorShape,
  errorEntries,
  isErrorCode,
  toCodedError,
} from './errors.ts'
export { EVENT_KINDS, EVENT_TYPES, type EventKind, type EventType, type KindOf } from './event-types.ts'
export { optionFeature, PROTOCOL_FEATURES, type ProtocolFeature } from './features.ts'
export { describeFileError } from './file-error.ts'
export { isForwarded, isLocalHost } from './forwarded.ts'
export { LAUNCHER_FIELDS, LAUNCHER_TOKEN, pickLauncher } from './group-launcher.ts'
export * from './ids.ts'
export { LIMITS } from './limits.ts'
export { type LogFields, type Logger, silentLogger } from './logger.ts'
export { countPassingBytes } from './passing-buffers.ts'
export { firstDifference, isPlainData, refuseUnstorable } from './plain-data.ts'
export { Random } from './random.ts'
export { REASONS, type Reason } from './reasons.ts'
export {
  acceptsKind,
  type Demand,
  demandSchema,
  GPU_KIND_CHOICES,
  GPU_KINDS,
  type GpuKind,
  IMAGE_NAME,
  needsNvidia,
  QUEUE_MODES,
  type Resources,
  resourcesSchema,
  WORK_TYPES,
  type WorkType,
  workTypeOf,
} from './resources.ts'
export { ROLES, type Role } from './roles.ts'
export { isSecretVariable } from './secret-variables.ts'
export { trySideBySide } from './side-by-side.ts'
export { memoryText, SIZE_UNITS, sizeText } from './size-text.ts'
export { KiB, MiB } from './units.ts'
