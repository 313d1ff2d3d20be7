/**
 * task: the lifecycle of a task at its submitter and at its worker. Each is a pure core. The messages between them and the
 * records of their journals are here too.
 */

export { removalOf, rowsOf, tasksIn } from './array-list.ts'
export {
  type AttemptFields,
  type AttemptName,
  attemptFields,
  attemptKey,
  attemptLabel,
  attemptNameIn,
  sameAttempt,
} from './attempt-name.ts'
export { BIND_CAUSES, type Binding, bindCauseOf } from './binding.ts'
export { mayBeRunning, withUnfetchedFiles } from './earlier-attempts.ts'
export { deadlineLeftMs, offerFromCancel, offerFromEnvelope } from './envelope.ts'
export { type Meeting, type SeatAnswer, seatAnswerSchema, seatRequestSchema } from './group-messages.ts'
export { holdOf, isHeld } from './holds.ts'
export type { JournalRecord, JournalStore, JournalWrite } from './journal-store.ts'
export {
  type ClockReading,
  clockReadingSchema,
  type LeaseStart,
  type LeaseTerms,
} from './lease-start.ts'
export {
  decodeTaskMessage,
  type Envelope,
  encodeTaskMessage,
  type FilesProgress,
  isAboutTheTask,
  type Outcome,
  type Pull,
  type TaskMessage,
} from './messages.ts'
export { isPlacedAnew } from './newest-attempt.ts'
export type { WorkerEffect, WorkerEvent } from './offer-events.ts'
export { decodeOfferRecord, encodeOfferRecord, type OfferRecord } from './offer-record.ts'
export { OfferedTask } from './offered-task.ts'
export type { OutputLog, OutputLogs, OutputPiece } from './output-log.ts'
export { readableRecords } from './record-codec.ts'
export { cancelLatencyMs, type RunChange, ranMsOf } from './run-states.ts'
export { hasSecrets, namesOnly, type SecretValues, secretsIn, secretsToMask } from './secrets.ts'
export { hasPlace, heldBack, isReplaced, takesTurns } from './session-order.ts'
export type { StopCause } from './stop-causes.ts'
export { SubmittedTask } from './submitted-task.ts'
export type {
  OrderedEffect,
  RoundBlocker,
  Shortage,
  SubmitterEffect,
  SubmitterEvent,
} from './submitter-events.ts'
export {
  countsOf,
  indexAt,
  isArrayAtWork,
  labelAt,
  makesMore,
  memberId,
  newArray,
  notCompleted,
  positionOf,
} from './task-array.ts'
export { addMemberDownload, sumDownloads } from './task-folder.ts'
export { blockerOfMember, isInRound, machinesText, membersOf } from './task-group.ts'
export {
  type Attempt,
  asksForResources,
  type DownloadState,
  decodeTaskRecord,
  type EarlierAttempt,
  encodeTaskRecord,
  type Fallback,
  isFinal,
  knownOutputEndOf,
  maySave,
  newTaskRecord,
  outputEndOf,
  type TaskChange,
  type TaskRecord,
  type TaskSpec,
} from './task-record.ts'
export {
  newTraceparent,
  runSpanId,
  runTraceparent,
  spanIdOf,
  type TraceContext,
  traceContextOf,
  traceIdOf,
} from './trace.ts'
export {
  type Command,
  commandOf,
  type FunctionCall,
  filesOf,
  functionOf,
  type GroupMember,
  hasTerminal,
  isForNow,
  isMember,
  type Membership,
  membershipOf,
  timeoutMsOf,
  type UploadedFolder,
  type Work,
} from './work.ts'
