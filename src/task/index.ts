/**
 * task: the lifecycle of a task at its submitter and at its worker. Each is a pure core. The messages between them and the
 * records of their journals are here too.
 */

export { buildTaskRowDeletions, decodeJournalTasks, encodeTaskRows } from './array-list.ts'
export {
  type AttemptIdFields,
  type AttemptName,
  attemptKey,
  attemptLabel,
  buildAttemptIdFields,
  copyAttemptIdFields,
  isSameAttempt,
  readAttemptName,
} from './attempt-name.ts'
export {
  isDiskError,
  isLastingContainerProblem,
  isMemberWithoutProgram,
  isRestartForbidden,
  RESTART_FORBIDDEN,
} from './beginning-again.ts'
export { BIND_CAUSES, type BindDecision, decideBindCause } from './binding.ts'
export { addTakenDataset, failForChangedDataset } from './dataset-states.ts'
export { mayBeRunning } from './earlier-attempts.ts'
export { buildCancelledOfferRecord, parseOfferEnvelope } from './envelope.ts'
export {
  computeLargerCardMib,
  type GpuPlan,
  learnsGpuMemory,
  readAttemptResources,
  suggestMinVramMib,
} from './gpu-memory.ts'
export { readGraceMs } from './grace.ts'
export {
  type GroupRendezvous,
  type RankStatusAnswer,
  rankStatusAnswerSchema,
  rankStatusRequestSchema,
} from './group-messages.ts'
export { describeTaskHold, isTaskOnHold, readTaskPriority } from './holds.ts'
export type { JournalRecord, JournalStore, JournalWrite } from './journal-store.ts'
export {
  type ClockReading,
  clockReadingSchema,
  type LeaseStart,
  type LeaseTerms,
} from './lease-start.ts'
export {
  type Advice,
  decodeTaskMessage,
  encodeTaskMessage,
  executionOutcomeSchema,
  type FilesProgress,
  type GpuShortage,
  type ImagePullProgress,
  isTaskEndingCause,
  NO_FILE_PROGRESS,
  type Outcome,
  pickAdvice,
  type ResultSummary,
  resultSummarySchema,
  type StepProgress,
  stepProgressSchema,
  type TaskMessage,
  type TaskOfferEnvelope,
  UNCOLLECTED_RESULTS,
} from './messages.ts'
export { needsNewPlacement } from './newest-attempt.ts'
export type { InterruptionExplainer, WorkerEffect, WorkerEvent } from './offer-events.ts'
export {
  decodeOfferRecord,
  decodeReattachState,
  encodeOfferRecord,
  encodeReattachState,
  type OfferRecord,
  type ReattachState,
  type WorkerTask,
} from './offer-record.ts'
export { OfferedTask } from './offered-task.ts'
export type { OutputLog, OutputLogs, OutputPiece } from './output-log.ts'
export { findPreemptedFiles, isPreemptible, movesOtherFiles } from './preemption.ts'
export { decodeReadableRecords } from './record-codec.ts'
export { cancelLatencyMs, computeRunDurationMs, type RunStateChange } from './run-states.ts'
export {
  hasSecrets,
  listPrivateInputs,
  listSecretValues,
  type PrivateFiles,
  redactSecretSources,
  type SecretValues,
  secretsToMask,
  withSecretValues,
} from './secrets.ts'
export {
  findSessionPredecessors,
  isPastPlacement,
  isReplacedByNewerTask,
  runsInSessionOrder,
} from './session-order.ts'
export { readShare, shareSchema } from './share.ts'
export type { StopCause } from './stop-causes.ts'
export { SubmittedTask } from './submitted-task.ts'
export type {
  GroupStartFailure,
  OrderedEffect,
  SubmitterEffect,
  SubmitterEvent,
  TaskTime,
  WorkerResourceShortage,
} from './submitter-events.ts'
export {
  arrayIndexAt,
  arrayMemberLabelAt,
  arrayMemberPosition,
  countArrayMembersByState,
  createTaskArrayState,
  deriveMemberTaskId,
  hasMembersToCreate,
  hasReachedMaxFailures,
  isArrayRunning,
  listIncompleteIndices,
} from './task-array.ts'
export {
  addInterruptedMember,
  addMemberDownload,
  buildDownloadState,
  buildFailedDownloadState,
  findInterruptedFiles,
  hasResultFiles,
  isDownloadExpected,
  listSharedAttempts,
  mayHaveFiles,
  mergeDownloadStates,
} from './task-folder.ts'
export { findRankBlocker, formatGroupMachines, hasActiveGroupRound, listGroupRanks } from './task-group.ts'
export { downloadsAfterCancel, isPlaceholder, kindOfTask, traitsOfTask, wasTaskEntered } from './task-kind.ts'
export {
  type Attempt,
  asksForResources,
  type DownloadState,
  decodeTaskRecord,
  type EarlierAttempt,
  encodeTaskRecord,
  type FallbackPolicy,
  hasEndlessAttempts,
  isFinal,
  isInInterruptGracePeriod,
  minJournalledOutputEnd,
  newTaskRecord,
  outputEndOf,
  pickArrayRequest,
  type TaskHistoryEntry,
  type TaskRecord,
  type TaskSpec,
} from './task-record.ts'
export {
  buildAttemptTraceparent,
  deriveAttemptSpanId,
  deriveSpanId,
  newTraceparent,
  parseTraceId,
  parseTraceparent,
  type TraceContext,
} from './trace.ts'
export {
  type Command,
  commandOf,
  type FunctionCall,
  functionCallOf,
  type GroupMember,
  type GroupRankInfo,
  hasTerminal,
  isGroupRankWork,
  isInteractive,
  isInteractiveOrNested,
  type PlaceholderTerms,
  readGroupRankInfo,
  serializedWorkBytes,
  timeoutMsOf,
  type UploadedFolder,
  uploadedFolderOf,
  type Work,
  withTimeout,
  workSchema,
} from './work.ts'
