import { z } from 'zod'
import {
  type DownloadState,
  downloadStateSchema,
  fixedDatasetsSchema,
  isEndless,
  type LeaseId,
  missedPathsSchema,
  type NodeId,
  neverRestarts,
  type PeerId,
  type Reason,
  TASK_STATES,
  type TaskId,
  taskRequirementsSchema,
  type UnixMs,
} from '../base/index.ts'
import type { BindCause } from './binding.ts'
import { groupRendezvousSchema } from './group-messages.ts'
import { leaseStartSchema } from './lease-start.ts'
import {
  adviceSchema,
  endCauseSchema,
  executionOutcomeSchema,
  gpuShortageSchema,
  usageSchema,
} from './messages.ts'
import { decodeRecord, encodeRecord } from './record-codec.ts'
import { runStateChangeSchema } from './run-states.ts'
import { groupMembersSchema, workSchema } from './work.ts'

export type TaskState = (typeof TASK_STATES)[number]

const FALLBACKS = ['local', 'none', 'wait'] as const
export type FallbackPolicy = (typeof FALLBACKS)[number]

export function isFinal(state: TaskState): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled'
}

const branded = <Id extends string>() => z.string().transform((value) => value as Id)
const leaseId = z.number().transform((value) => value as LeaseId)
const unixMs = z.number().transform((value) => value as UnixMs)
const rangeSchema = z.tuple([z.number(), z.number()]).readonly()
const reason = branded<Reason>()

const attemptSchema = z.object({
  peer: branded<PeerId>(),
  nodeId: branded<NodeId>(),
  /** The attempt's number within its task, from 1. Absent until the attempt is offered. */
  number: z.number().optional(),
  leaseId: leaseId.optional(),
  /** The attempt's serial number, which identifies a bound attempt that has no lease id. */
  serial: z.number().optional(),
  ttlMs: z.number().optional(),
  leaseStart: leaseStartSchema.optional(),
  started: z.boolean(),
  /**
   * The attempt's output size so far (stdout plus stderr), including lost bytes. The task's log ends at `outputBase + outputBytes`. The
   * value in the journal is stale until the task ends.
   */
  outputBytes: z.number(),
  /** The bytes among them that the worker could not keep. */
  lostBytes: z.number().optional(),
  /** Where the first byte of this attempt's output lies in the task's log. */
  outputBase: z.number(),
  /** True from sending the offer until the execution is known to be over, from a report or a lease expiry. */
  mayExecute: z.boolean(),
  /** The task and its worker allow binding (`binding.ts`). */
  canBind: z.boolean().optional(),
  bound: branded<BindCause>().optional(),
  /** When the worker of a bound attempt became unreachable. Cleared when it reconnects. */
  awaySinceUnixMs: unixMs.optional(),
  /** An admin has revoked the attempt's lease. */
  isRevoked: z.boolean().optional(),
  /** True if the command is known never to have started. */
  isUnbegun: z.boolean().optional(),
  /** The worker reported the end late, which shows that it has since restarted or reconnected. */
  isReportedLate: z.boolean().optional(),
  /** The worker's advice while the command runs. */
  advice: adviceSchema.optional(),
  /** The outcome that the worker reported, if it ended only this attempt and not the task. */
  outcome: executionOutcomeSchema.optional(),
})

const changeSchema = z.object({
  atUnixMs: unixMs,
  state: z.enum(TASK_STATES),
  node: branded<NodeId>().optional(),
  leaseId: leaseId.optional(),
  reason: reason.optional(),
  detail: z.string().optional(),
})

export type { DownloadState }

/** An attempt that was given up (`earlier-attempts.ts`). `outputBytes` is the part of its output in the task's log. */
const earlierSchema = attemptSchema
  .pick({ peer: true, nodeId: true, leaseId: true, serial: true, outcome: true })
  .extend({
    number: z.number(),
    outputBase: z.number(),
    outputBytes: z.number(),
    home: downloadStateSchema.optional(),
  })
export type EarlierAttempt = Readonly<z.output<typeof earlierSchema>>

/** The folder that is uploaded with a task. */
const folderSchema = z.object({
  path: z.string(),
  /** Whether files that the command deletes on the worker are also deleted from the local folder. */
  deletes: z.boolean(),
  /** Paths that are uploaded despite the ignore rules. Stored for later scans of the folder. */
  also: z.array(z.string()).readonly().optional(),
  keep: z.array(z.string()).readonly().optional(),
  /** The ignored paths that are uploaded because the command names them. */
  named: z.array(z.string()).readonly().optional(),
  /** A few of the uploaded paths that only a trusted worker may get. */
  privatePaths: z.array(z.string()).readonly().optional(),
  /** Id ranges of the task's direct and indirect dependencies. Their result files are uploaded regardless of size. */
  after: z.array(rangeSchema).readonly().optional(),
  /** The folder's git commit at the time of the upload, and whether it had uncommitted changes. */
  git: z.object({ commit: z.string(), isDirty: z.boolean(), branch: z.string().optional() }).optional(),
  /** A digest of the programs and settings in the snapshot. Absent for a single task of `run`. */
  code: z.string().optional(),
  /** The newest checkpoint that this node has fetched. `home` is set once its files are written into the folder. */
  checkpoint: z
    .object({ path: z.string(), atUnixMs: unixMs, attempt: z.number(), home: downloadStateSchema.optional() })
    .optional(),
  /** Warnings for the user about unexpected differences in the files that the attempts used. */
  warnings: z.array(z.string()).readonly().optional(),
  warningCodes: z.array(z.string()).readonly().optional(),
  /** For an array: member results that are still on their workers. `expected` counts the members whose results will download automatically. */
  unfetched: z
    .object({
      node: branded<NodeId>(),
      files: z.number(),
      bytes: z.number(),
      expected: z.number(),
      isUncollected: z.boolean().optional(),
    })
    .optional(),
  /** The id of the folder snapshot to use. Set for a task that runs one process of a pool. */
  snapshot: branded<TaskId>().optional(),
  /** The snapshot has a repository with only the checked-out commit. */
  head: z.boolean().optional(),
  /** The paths that the members of an array have missed. */
  missed: missedPathsSchema.optional(),
  /** With `--follow-edits`, the folder is rescanned for each attempt and array member. */
  followsChanges: z.boolean().optional(),
  /** The download state of the result files. Absent until the download is first requested. */
  home: downloadStateSchema.optional(),
})

/** `dataset` is set once the task has ended, while its results in that data set are on their way to the source. */
const dependenciesSchema = z
  .array(z.object({ taskId: branded<TaskId>(), anyEnd: z.boolean(), dataset: z.string().optional() }))
  .readonly()
  .optional()

/** The immutable part of an array. A long list is journalled separately from the task record (`array-list.ts`). */
export const arrayInputsSchema = z.object({
  indices: z.array(rangeSchema).readonly(),
  /** The input lines of `--each`. The member with index `i` gets `lines[i - 1]`. */
  lines: z.array(z.string()).readonly().optional(),
  /** The names of `--grid`. Each line then has their values, separated by NUL. */
  columns: z.array(z.string()).readonly().optional(),
  /** The machines of `--everywhere`. The member with index `i` runs on `machines[i - 1]`. */
  machines: z.array(branded<NodeId>()).readonly().optional(),
})

const arrayRequestSchema = arrayInputsSchema.extend({
  /** The maximum number of members that run at once. Absent: as many as fit. */
  atOnce: z.number().optional(),
  /** No further member starts once this many have ended without success. */
  maxFailures: z.number().optional(),
})

/** The fields that an array's request and its record share, without those that are not set. */
export const pickArrayRequest = <Array extends z.output<typeof arrayRequestSchema>>(
  array: Array,
): Pick<Array, keyof typeof arrayRequestSchema.shape> =>
  Object.fromEntries(
    Object.entries(array).filter(([name, value]) => name in arrayRequestSchema.shape && value !== undefined),
  ) as Array

const arraySchema = arrayRequestSchema.extend({
  /** `open`: the positions of the unfinished members. `next`: the position of the next member to create. */
  open: z.array(z.number()),
  next: z.number(),
  /** The total CPU time and the highest memory peaks of the array members that have ended. */
  usage: usageSchema.optional(),
  /** The output of the members that their workers could not keep. */
  lostBytes: z.number().optional(),
  /** The advice of the first member that got one from its worker. */
  ...adviceSchema.shape,
  /** The highest `--min-vram` that would help a member that has run out of GPU memory. */
  suggestedVramMib: z.number().optional(),
  /** The index ranges of the array members that ended unsuccessfully. */
  failed: z.array(rangeSchema).readonly(),
})

const groupSchema = z.object({
  size: z.number(),
  /** The machines that the user asked for. */
  on: z.array(branded<NodeId>()).optional(),
  /** Every rank starts Ray, and only rank 0 runs the command. */
  ray: z.literal(true).optional(),
  rounds: z.number(),
  members: groupMembersSchema,
  /** The rendezvous address of rank 0. Set once all ranks have agreed to start. */
  meeting: groupRendezvousSchema.optional(),
})

const recordSchema = z.object({
  taskId: branded<TaskId>(),
  /** Identifies the task in messages between nodes. The same for all of its attempts. */
  idempotencyKey: z.string(),
  scope: z.string(),
  work: workSchema,
  /** The name that the user gave the task. */
  name: z.string().optional(),
  /** The array or group that this task belongs to. */
  partOf: branded<TaskId>().optional(),
  /** True for an array member that reserves one core by default, because the user did not ask for any. */
  isFiller: z.boolean().optional(),
  /** The machine on which the user submitted the task. Set only if that machine handed the task over to this node. */
  typedOn: branded<NodeId>().optional(),
  /** Set if the user chose to keep the task on this machine instead of handing it over. A retry inherits the choice. */
  keeper: z.literal('here').optional(),
  /** Set if the task is a run of a schedule. It then gets a lease only while that run is assigned to this machine. */
  schedule: z
    .object({
      name: z.string(),
      author: branded<PeerId>(),
      /** After this time, a run that was interrupted does not begin again. */
      lastChanceUnixMs: unixMs.optional(),
      /** Set for a timer-triggered run of a schedule pinned to this machine. `isOwn` means that it started without a leader, and so has no lease. */
      due: z.object({ version: z.number(), atUnixMs: unixMs, isOwn: z.boolean() }).optional(),
    })
    .optional(),
  /** Set if the node started this task to serve the named model, as its server or a helper. The node cancels it when it is no longer needed. */
  model: z.string().optional(),
  /** How the task was submitted. Set for tasks from a program that embeds the node. */
  channel: z.enum(['cli', 'program']).optional(),
  /** `failedOn`: the node of each failure so far. `atUnixMs`: when the current backoff ends, if there is one. */
  retries: z
    .object({ max: z.number(), failedOn: z.array(branded<PeerId>()), atUnixMs: unixMs.optional() })
    .optional(),
  /** For `--restart always`: the length of the last pause, its end while it lasts, and the outcome that caused it. */
  restartPause: z
    .object({ ms: z.number(), untilUnixMs: unixMs.optional(), after: executionOutcomeSchema.optional() })
    .optional(),
  /** The dependencies that have not ended yet. */
  after: dependenciesSchema,
  /** All tasks that `--after` has named, for this task or the one that it repeats. */
  submittedAfter: dependenciesSchema,
  /** The task that this one repeats. */
  retryOf: branded<TaskId>().optional(),
  /** The waiting task whose place this one has taken, and the task that has taken this one's. */
  replaces: branded<TaskId>().optional(),
  successor: branded<TaskId>().optional(),
  /** The time that counts for its place in the queue, if that is not its creation. */
  placeUnixMs: unixMs.optional(),
  /** Set by `populi queue --hold`: no attempt starts until the task is released. */
  isHeld: z.boolean().optional(),
  array: arraySchema.optional(),
  group: groupSchema.optional(),
  /** The node that the user asked for. */
  on: z.string().optional(),
  /** The node on which the task must resume after that node's restart interrupted it. Only with `--fallback wait`. */
  returnsTo: z.string().optional(),
  /** The node on which somebody has worked inside the task. The edits are there, so the task begins nowhere else. */
  enteredOn: branded<NodeId>().optional(),
  demand: taskRequirementsSchema,
  /** What the newest attempt asks for beyond `demand`, and the largest card that it could have had. */
  gpuPlan: z
    .object({ largestMib: z.number(), vramMib: z.number(), isAlone: z.boolean() })
    .partial()
    .optional(),
  /** The card on which an attempt last ran out of GPU memory. */
  gpuShortage: gpuShortageSchema.optional(),
  /**
   * An attached task has a client reading its output, and holds a lease from its submitter as well as the authority's. A detached task
   * continues while its submitter is offline.
   */
  attached: z.boolean(),
  /**
   * The policy for a task that its chosen node cannot finish: `local` runs it on the submitter, `none` fails it, `wait` waits for that
   * node.
   */
  fallback: z.enum(FALLBACKS),
  /** Whether attempts may be bound to their worker. True unless the user chose `--fallback local` or `--fallback none`. */
  mayBind: z.boolean().optional(),
  /** W3C Trace Context. */
  traceparent: z.string().optional(),
  /** Whether `traceparent` names a span of the caller. Otherwise the trace begins with this task. */
  continuesTrace: z.boolean().optional(),
  /** The task does not begin after this time, and is ended when it passes. */
  deadlineUnixMs: unixMs.optional(),
  createdUnixMs: unixMs,
  endedUnixMs: unixMs.optional(),
  state: z.enum(TASK_STATES),
  reason: reason.optional(),
  error: z.string().optional(),
  attempt: attemptSchema.optional(),
  earlier: z.array(earlierSchema).optional(),
  /** The task was ended without confirmation from its worker, which may still be running it. */
  isAbandoned: z.boolean().optional(),
  /** How many times the task was offered, including to the submitter itself. */
  attempts: z.number(),
  /** Attempts that do not count toward the attempt limit: refused offers after which the task kept waiting, yielded GPUs and shutdowns. */
  declined: z.number().optional(),
  /** The end cause of each attempt that the mesh itself stopped, such as a lost lease. Repeats of one cause prevent further restarts. */
  stops: z.array(endCauseSchema),
  /** The worker of each attempt that could not start because of a disk. */
  diskErrorsOn: z.array(branded<PeerId>()).optional(),
  /** Bytes of standard input that a command has read. Input cannot be replayed, so a task that has read any is not restarted. */
  inputRead: z.number().optional(),
  refusedBy: z.array(branded<PeerId>()),
  cancelRequested: z.boolean(),
  /** The machine from which a user has cancelled the task, unless the task was typed there. */
  cancelledBy: branded<NodeId>().optional(),
  /** The cancel began with Ctrl-C, so the command gets INT and time to save its work (ADR 0073). It is never reset. */
  isInterrupted: z.boolean().optional(),
  /** A plain cancel followed the interrupt and cut the grace period short. */
  isEscalated: z.boolean().optional(),
  /** The newer task of the same session that caused this task to be cancelled. */
  replacedBy: branded<TaskId>().optional(),
  /** The task's state changes. Capped at `LIMITS.taskHistoryMax` by keeping the first entry and the newest ones. */
  history: z.array(changeSchema),
  runs: z.array(runStateChangeSchema),
  folder: folderSchema.optional(),
  /** The states of its data sets, as far as they are fixed. Those of an array or group hold for its members. */
  datasets: fixedDatasetsSchema.optional(),
  outcome: executionOutcomeSchema.optional(),
  /** Processes started for this task, as far as the submitter knows. */
  starts: z.number(),
  /** The number of final results recorded: 0 until the task ends, then exactly 1. */
  finalResults: z.number(),
  /** Results that were refused because their attempt was no longer the newest. */
  refusedResults: z.number(),
})

/** Everything that the submitter knows of a task and keeps in its journal. */
export type TaskRecord = Readonly<z.output<typeof recordSchema>>
/** The submitter's record of one attempt to run a task on one worker, normally under one lease. */
export type Attempt = Readonly<z.output<typeof attemptSchema>>

/** Creates an attempt that has not been offered yet. @param outputBase the current end offset of the task's log. */
export function newAttempt(peer: PeerId, nodeId: NodeId, outputBase: number): Attempt {
  return {
    peer,
    nodeId,
    leaseId: undefined,
    ttlMs: undefined,
    leaseStart: undefined,
    started: false,
    outputBytes: 0,
    outputBase,
    mayExecute: false,
  }
}

/** The end offset of the task's log: all output received so far, across all attempts. */
export function outputEndOf({ attempt }: TaskRecord): number {
  return attempt === undefined ? 0 : attempt.outputBase + attempt.outputBytes
}

/** The minimum length of the task's log according to the journal. A shorter log on disk means that output was lost. */
export function minJournalledOutputEnd(record: TaskRecord): number {
  return isFinal(record.state) ? outputEndOf(record) : (record.attempt?.outputBase ?? 0)
}

/** Whether the task asks for resources. If so, its submitter is an ordinary placement candidate, not an automatic fallback. */
export function asksForResources({ demand }: Pick<TaskRecord, 'demand'>): boolean {
  // Any machine can serve these options, so they must not change where a task goes.
  const neutral = ['grace', 'idle_timeout', ...(neverRestarts(demand.resources) ? ['restart'] : [])]
  return Object.keys(demand.resources ?? {}).some((name) => !neutral.includes(name))
}

/** `--restart always` takes effect with the first start, so that a mistyped command fails at once. */
export const hasEndlessAttempts = ({ demand, starts }: TaskRecord): boolean =>
  starts > 0 && isEndless(demand.resources)

/** Whether the task was interrupted, and neither a plain cancel nor a revocation has followed. */
export const isInInterruptGracePeriod = ({ isInterrupted, isEscalated, attempt }: TaskRecord): boolean =>
  isInterrupted === true && isEscalated !== true && attempt?.isRevoked !== true

export type TaskHistoryEntry = TaskRecord['history'][number]

/** The fields of a task record that are set at submission. */
export type TaskSpec = Pick<
  TaskRecord,
  | 'work'
  | 'name'
  | 'partOf'
  | 'isFiller'
  | 'typedOn'
  | 'keeper'
  | 'channel'
  | 'on'
  | 'demand'
  | 'attached'
  | 'fallback'
  | 'mayBind'
  | 'traceparent'
  | 'deadlineUnixMs'
  | 'folder'
  | 'datasets'
  | 'schedule'
  | 'model'
  | 'retries'
  | 'after'
  | 'submittedAfter'
  | 'retryOf'
  | 'replaces'
  | 'placeUnixMs'
  | 'isHeld'
  | 'array'
  | 'group'
>

export function newTaskRecord(
  init: TaskSpec &
    Pick<TaskRecord, 'taskId' | 'idempotencyKey' | 'scope' | 'continuesTrace' | 'createdUnixMs'>,
): TaskRecord {
  return {
    ...init,
    state: 'queued',
    attempts: 0,
    stops: [],
    refusedBy: [],
    cancelRequested: false,
    history: [],
    runs: [],
    starts: 0,
    finalResults: 0,
    refusedResults: 0,
  }
}

export const encodeTaskRecord = (record: TaskRecord): Uint8Array => encodeRecord(record)
export const decodeTaskRecord = (bytes: Uint8Array): TaskRecord =>
  decodeRecord(recordSchema, bytes, 'task record')
