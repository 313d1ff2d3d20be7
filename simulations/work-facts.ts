/**
 * Facts about tasks: what runs where, what the journals of submitters and workers contain, the messages between them,
 * and what users are told. They are part of `Observation`, whose rules apply.
 *
 * Simulated commands print lines that contain their own name (`world/printed.ts`). So each piece of output shows which
 * command wrote it, and at which position of that command's output it belongs.
 */
import type { LeaseId, PeerId, ScopeKey, TaskId } from '../src/base/index.ts'
import type { AttemptName } from '../src/task/index.ts'

/** Names an attempt: its lease, its negated serial number if it is bound and has none, or 0 if it has neither. */
export type LeaseOrNone = LeaseId | 0

export const leaseOrNone = ({ leaseId, serial }: AttemptName = {}): LeaseOrNone =>
  leaseId ?? (serial === undefined ? 0 : (-serial as LeaseId))

// ── machines: what really runs ───────────────────────────────────────────────────────────────────────────────────────

/** An execution for the key has begun on the node. */
interface ExecutionStarted {
  readonly type: 'execution-started'
  readonly gpus?: readonly string[]
  readonly node: PeerId
  /** Unique in the run. */
  readonly execution: string
  readonly key: ScopeKey
  readonly leaseId: LeaseOrNone
}

/** Nothing of the execution runs any more. */
interface ExecutionEnded {
  readonly type: 'execution-ended'
  readonly node: PeerId
  readonly execution: string
}

/** A process was started for an attempt. Sleep may interrupt its execution, which is then reported in several parts. */
interface CommandSpawned {
  readonly type: 'command-spawned'
  readonly node: PeerId
  readonly key: ScopeKey
  readonly leaseId: LeaseOrNone
  /** Set for a run of a schedule. */
  readonly due?: { readonly schedule: string; readonly time: string }
  /** The mark in its output. */
  readonly mark: string
}

/** The command ended by itself, and the node has read all of its output. */
interface CommandExited {
  readonly type: 'command-exited'
  readonly node: PeerId
  readonly key: ScopeKey
  readonly leaseId: LeaseOrNone
  readonly exitCode: number
  readonly printedBytes: number
}

/** The process of an attempt does not exist any more. */
interface CommandGone {
  readonly type: 'command-gone'
  readonly node: PeerId
  readonly key: ScopeKey
  readonly leaseId: LeaseOrNone
  /** It was ended because one of its leases could not be kept. */
  readonly isLeaseOver: boolean
  /** The reason of the order that ended it, or else the guardian's cause. */
  readonly reason: string
  /** The time until the latest deadline that a lease has given it. */
  readonly leaseLeftMs: number
  /** The time since the timeout or deadline of a detached task. */
  readonly overdueMs: number
}

/** A node crashes or begins to stop, or its machine loses power. Reported only where commands can outlive their node. */
interface NodeLeaving {
  readonly type: 'node-leaving'
  readonly node: PeerId
  readonly keepsTasks: boolean
}

/** A fault strikes the machine or one of its paths. */
interface Disturbed {
  readonly type: 'disturbed'
  readonly node: PeerId
  readonly forMs: number
}

/** A copy of the machine is about to start. */
interface Doubled {
  readonly type: 'doubled'
  readonly node: PeerId
}

// ── disks ────────────────────────────────────────────────────────────────────────────────────────────────────────────

/** A process has read its journal and found records under these keys. */
interface JournalLoaded {
  readonly type: 'journal-loaded'
  readonly node: PeerId
  readonly of: 'submitter' | 'worker'
  readonly keys: readonly string[]
}

/** The submitter's disk contains this state of a task. */
interface TaskRecorded {
  readonly type: 'task-recorded'
  readonly node: PeerId
  readonly task: TaskId
  readonly state: string
  readonly attached: boolean
  /** The worker of the newest attempt. */
  readonly worker: PeerId | undefined
  readonly isBound?: boolean
  readonly leaseId: LeaseOrNone
}

/** The worker's disk contains this state of an attempt. */
interface OfferRecorded {
  readonly type: 'offer-recorded'
  readonly node: PeerId
  /** Key of the record in the journal. */
  readonly key: string
  readonly task: TaskId
  readonly submitter: PeerId
  readonly leaseId: LeaseOrNone
  readonly state: string
  readonly outcome: string | undefined
}

/** The record was deleted from the worker's disk. */
interface OfferForgotten {
  readonly type: 'offer-forgotten'
  readonly node: PeerId
  readonly key: string
}

/** Consecutive output of one command. Offsets are bytes in the output of that command. */
export interface Printed {
  readonly mark: string
  readonly from: number
  readonly to: number
}

/** Output of a task was appended to the log on the submitter's disk. */
interface OutputLogged extends Printed {
  readonly type: 'output-logged'
  /** It went to the log of this earlier attempt instead. */
  readonly earlier?: LeaseOrNone | undefined
  readonly node: PeerId
  readonly task: TaskId
}

/** A process has opened the output log of one of its tasks, and found this in it. */
interface OutputFound {
  readonly type: 'output-found'
  readonly node: PeerId
  readonly task: TaskId
  readonly begin: number
  readonly end: number
  readonly pieces: readonly Printed[]
}

/** A process has opened the log for the late output of an earlier attempt. Its offsets are those of the command. */
interface LateOutputFound {
  readonly type: 'late-output-found'
  readonly node: PeerId
  readonly task: TaskId
  readonly leaseId: LeaseOrNone
  readonly end: number
}

/** The disk was replaced, or has left with its machine. Nothing on it can be read any more. */
interface JournalLost {
  readonly type: 'journal-lost'
  readonly node: PeerId
}

// ── what submitter and worker say to each other ──────────────────────────────────────────────────────────────────────

/** A message about an attempt left the node. */
interface TaskSaid {
  readonly type: 'task-said'
  readonly node: PeerId
  readonly to: PeerId
  readonly task: TaskId
  readonly leaseId: LeaseOrNone
  readonly word: TaskWord
}

export type TaskWord =
  | {
      readonly kind: 'offer'
      /** The span of the submitter's own lease. Absent for a detached task. */
      readonly attachedTtlMs: number | undefined
      /** The reading of the worker's boot clock from which the leases count. */
      readonly readingMs?: number | undefined
      readonly isBound?: boolean
    }
  | { readonly kind: 'accept' | 'refuse' | 'started' | 'bind' | 'cancel' | 'result-ack' | 'window' }
  | { readonly kind: 'renew' | 'renewed'; readonly sequence: number }
  | { readonly kind: 'output'; readonly from: number; readonly to: number }
  | { readonly kind: 'output-ack'; readonly bytes: number }
  | { readonly kind: 'input'; readonly from: number; readonly to: number }
  | { readonly kind: 'input-read'; readonly bytes: number }
  | { readonly kind: 'files' }
  | {
      readonly kind: 'result'
      readonly outcome: string
      readonly cause?: string
      readonly outputBytes?: number
    }

/** A result with a token reached a submitter. `accepted` means that it changed the task. */
interface ResultJudged {
  readonly type: 'result-judged'
  readonly node: PeerId
  readonly key: ScopeKey
  readonly leaseId: LeaseId
  readonly accepted: boolean
  /** The newest token under which the task had been offered; 0 if there was none. */
  readonly known: LeaseId | 0
}

// ── what users are told ──────────────────────────────────────────────────────────────────────────────────────────────

/** A user has submitted a task that may be bound. */
interface TaskWished {
  readonly type: 'task-wished'
  readonly node: PeerId
  readonly task: TaskId
  readonly on: PeerId | undefined
  readonly attached: boolean
  /** `--fallback wait` */
  readonly waits: boolean
  readonly leaseTtlMs: number
}

/** The submitter has journalled a task and acknowledged it to its user. */
interface TaskAccepted {
  readonly type: 'task-accepted'
  readonly node: PeerId
  readonly task: TaskId
}

/** The user was told of a change. */
interface TaskTold {
  readonly type: 'task-told'
  readonly node: PeerId
  readonly task: TaskId
  readonly state: string
  readonly leaseId: LeaseOrNone
  readonly reason: string | undefined
  readonly detail: string | undefined
}

/** The user received output of a command. */
interface OutputTold extends Printed {
  readonly type: 'output-told'
  readonly node: PeerId
  readonly task: TaskId
}

/** The outcome of a task, in addition to the digest in `task-finished`, which is emitted together with it. */
interface TaskSettled {
  readonly type: 'task-settled'
  readonly node: PeerId
  readonly task: TaskId
  readonly state: string
  readonly reason: string | undefined
  /** The lease of the attempt that the result came from. */
  readonly leaseId: LeaseOrNone
  /** How that execution ended; absent if there was none. */
  readonly cause: string | undefined
  readonly exitCode: number | undefined
  /** The user was told that the command may still run. */
  readonly mayBeRunning?: boolean
  /** Number of processes started for the task, as far as its submitter knows. */
  readonly starts: number
}

/** A task has its final result at its submitter. */
interface TaskFinished {
  readonly type: 'task-finished'
  readonly node: PeerId
  readonly task: TaskId
  /** Digest of the result. */
  readonly result: string
}

export type WorkFact =
  | ExecutionStarted
  | ExecutionEnded
  | CommandSpawned
  | CommandExited
  | CommandGone
  | NodeLeaving
  | Disturbed
  | Doubled
  | TaskWished
  | JournalLoaded
  | TaskRecorded
  | OfferRecorded
  | OfferForgotten
  | JournalLost
  | OutputLogged
  | OutputFound
  | LateOutputFound
  | TaskSaid
  | ResultJudged
  | TaskAccepted
  | TaskTold
  | OutputTold
  | TaskSettled
  | TaskFinished
