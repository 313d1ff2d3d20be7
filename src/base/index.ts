/**
 * base: code that every module may import, and that imports no other module. It has branded ids, the two clocks, seeded randomness,
 * invariants, the registries of errors, reasons and events, the codec, and the limits.
 */

export { type AgeMeter, type ClockSpan, clockSpanSchema, measureAge } from './ages.ts'
export {
  addAmounts,
  findInsufficientResource,
  isReservationShortage,
  isTakenByTasks,
  type ResourceAmount,
  reservationOf,
  subtractAmounts,
  ZERO_RESOURCES,
} from './amount.ts'
export { assert, InvariantError, present, unreachable } from './assert.ts'
export { backoffMs, withJitter } from './backoff.ts'
export { type Clock, type ClockSource, SystemClock } from './clock.ts'
export {
  bytesSchema,
  decode,
  decodeUnchecked,
  decodeZeroCopy,
  encode,
  encodeZeroCopy,
  validateDecoded,
} from './codec.ts'
export { collectGarbage } from './collect-garbage.ts'
export { findLimitBlockers, hasResourceLimits, isLimitBlocker, type LimitBlocker } from './command-limits.ts'
export { carryVariables, quoteForShell } from './command-line.ts'
export { isOrdinarySetting, looksLikeCredential } from './credential-variables.ts'
export {
  type CudaBuild,
  type CudaCard,
  type GpuBuilds,
  hasBuildFor,
  readCudaMajor,
  runsOnCard,
} from './cuda-builds.ts'
export {
  CodedError,
  checkLimit,
  type ErrorCode,
  type ErrorDetails,
  invalidInput,
  isConnectionError,
  isErrorCode,
  isErrorWithCode,
  isNetworkError,
  limitExceeded,
  listRegisteredErrors,
  namesCutOffNode,
  namesMissingPath,
  type SerializedError,
  toCodedError,
} from './errors.ts'
export { EVENT_KINDS, EVENT_TYPES, type EventKind, type EventKindOf, type EventType } from './event-types.ts'
export { EXIT_SIGNAL_BASE, hasExitedItself } from './exit-status.ts'
export { describeFileError } from './file-error.ts'
export { hasReverseProxyHeaders, isLocalHost } from './forwarded.ts'
export { CLUSTER_LAUNCHER_FIELDS, LAUNCHER_TOKEN_VARIABLE, pickLauncherFields } from './group-launcher.ts'
export * from './ids.ts'
export { inputDifferenceSchema } from './input-difference.ts'
export { isDataCacheName, listLeftFileNotices } from './left-file-notices.ts'
export { LIMITS } from './limits.ts'
export { formatLocale, LOCALE_NAMES, LOCALE_VARIABLE, parseLocale } from './locale.ts'
export { type LogFields, type Logger, silentLogger } from './logger.ts'
export {
  formatFirstFew,
  formatNoticeLines,
  fromWarnings,
  NAMED_MAX,
  NOTICE_RANKS,
  NOTICES,
  type Notice,
  type NoticeCode,
  notice,
  rankOf,
  toWarnings,
} from './notices.ts'
export { encodeOutputGapNotice, isOutputGapNotice } from './output-gap.ts'
export {
  isAtOrBelow,
  isOutsideEntry,
  needsMount,
  OUTSIDE_FOLDER,
  type OutsidePaths,
  readOutsidePaths,
  toUserPath,
  withOutsidePaths,
} from './outside-paths.ts'
export { countStreamedBytes } from './passing-buffers.ts'
export { findPathWords, type PathWord, resolvePathWord } from './path-words.ts'
export { findFirstDifference, isPlainData, requireEncodableData } from './plain-data.ts'
export { BUBBLEWRAP_HINTS, bundleNameOf, PROJECT_TOOLS } from './project-tools.ts'
export { FIRST_PROTOCOL_NUMBER, PROTOCOL_NUMBER } from './protocol.ts'
export {
  ACCELERATE_VARIABLES,
  COMPILER_VARIABLE,
  ENVIRONMENT_TOOLS,
  isBuildVariable,
  LAYER_MARKER,
  LOGIN_SHELL_SCRIPT,
  listAllIndexes,
  missedPathsSchema,
  PATH_WATCH_VARIABLE,
  type PythonEnvironment,
  pathWatchSchema,
  pythonEnvironmentSchema,
} from './python-environment.ts'
export { Random } from './random.ts'
export { formatAdvice, isStepWait, REASONS, type Reason, WAIT_RULE_REASONS } from './reasons.ts'
export {
  abridgeReceipt,
  type Conflict,
  combineReceipts,
  type DownloadState,
  downloadStateSchema,
  EMPTY_RECEIPT,
  isAbridged,
  isSavedOutcome,
  listOutcomes,
  type Outcome,
  type Receipt,
  receiptSchema,
  withUserPaths,
} from './receipt.ts'
export {
  acceptsGpuKind,
  type Demand,
  datasetStatesSchema,
  type FixedDataset,
  fixedDatasetsSchema,
  formatDatasetState,
  GPU_KIND_CHOICES,
  GPU_KINDS,
  type GpuKind,
  IMAGE_NAME_PATTERN,
  imageBuildSchema,
  imageCommandPlaceholder,
  isSameDatasetState,
  listDatasetOptions,
  needsNvidia,
  neverRestarts,
  QUEUE_MODES,
  type Resources,
  resourcesSchema,
  SERVER_KEY_PATTERN,
  taskRequirementsSchema,
  usesImageDefaults,
  WORK_TYPES,
  type WorkType,
  withDatasetOptions,
  workTypeOf,
} from './resources.ts'
export { ROLES, type Role } from './roles.ts'
export { buildStoredSource, readStoredName } from './secret-sources.ts'
export { exportedVariablesSchema, isNodeSecretVariable } from './secret-variables.ts'
export { isEndless, isServer, keepsCopy, serverKeyOf } from './server.ts'
export { raceStaggered } from './side-by-side.ts'
export { formatMemory, formatSize, SIZE_UNITS } from './size-text.ts'
export {
  CAUSED_BY_VARIABLE,
  isListed,
  isPlaceholderCommand,
  kindOfView,
  SELF_TEST_ENV,
  TASK_KINDS,
  type TaskKind,
  type TaskTraits,
  traitsOfView,
} from './task-kinds.ts'
export {
  includesTask,
  listTasksOfRanges,
  rangesOfDependencies,
  rangesOfTask,
  type TaskRanges,
} from './task-ranges.ts'
export { TASK_STATES, UNFINISHED_TASK_STATES } from './task-states.ts'
export { tryOrUndefined } from './try-or-undefined.ts'
export { DAY_MS, KiB, MINUTE_MS, MiB, SECOND_MS } from './units.ts'
export {
  dropCredentials,
  expandUrlVariables,
  hasCredential,
  hasPrivateUrl,
  isPrivateUrl,
  listUrlVariables,
  replaceUrlSecrets,
  VARIABLE_LOGIN,
} from './urls.ts'
