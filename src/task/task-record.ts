import { z } from 'zod'
import {
  type LeaseId,
  type NodeId,
  type PeerId,
  type Reason,
  restartsAlways,
  TASK_STATES,
  type TaskId,
  taskRequirementsSchema,
  type UnixMs,
} from '../base/index.ts'
import type { Ranges } from '../base/values/index.ts'
import { collapseToRanges } from '../base/values/index.ts'
import type { BindCause } from './binding.ts'
import { groupRendezvousSchema } from './group-messages.ts'
import { leaseStartSchema } from './lease-start.ts'
import { endCauseSchema, outcomeSchema, usageSchema } from './messages.ts'
import { decodeRecord, encodeRecord } from './record-codec.ts'
import { runChangeSchema } from './run-states.ts'
import { groupMembersSchema, workSchema } from './work.ts'

export type TaskState = (typeof TASK_STATES)[number]

const FALLBACKS = ['local', 'none', 'wait'] as const
export type Fallback = (typeof FALLBACKS)[number]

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
  /** Names a bound attempt that has no lease. */
  serial: z.number().optional(),
  ttlMs: z.number().optional(),
  leaseStart: leaseStartSchema.optional(),
  started: z.boolean(),
  /**
   * Bytes of output received or missing, both streams together, as the worker counts them. The task's log ends at
   * `outputBase + outputBytes`. The journalled value is out of date until the task has ended.
   */
  outputBytes: z.number(),
  /** Where the first byte of this attempt's output lies in the task's log. */
  outputBase: z.number().default(0),
  /** True from sending the offer until the execution is known to be over, from a report or a lease expiry. */
  mayExecute: z.boolean().default(true),
  /** The task and its worker allow binding (`binding.ts`). */
  canBind: z.boolean().optional(),
  bound: branded<BindCause>().optional(),
  /** Set while the worker of a bound attempt is out of reach. */
  awaySinceUnixMs: unixMs.optional(),
  /** An admin has revoked the attempt's lease. */
  isRevoked: z.boolean().optional(),
  /** It is certain that the command was never started. */
  isUnbegun: z.boolean().optional(),
  /** The worker reported the end late, which shows that it has since restarted or reconnected. */
  isReportedLate: z.boolean().optional(),
  /** The outcome that the worker reported, if it ended only this attempt and not the task. */
  outcome: outcomeSchema.optional(),
})

const changeSchema = z.object({
  atUnixMs: unixMs,
  state: z.enum(TASK_STATES),
  node: branded<NodeId>().optional(),
  leaseId: leaseId.optional(),
  reason: reason.optional(),
  detail: z.string().optional(),
})

/** The download state of the files that a task created or changed. */
const downloadStateSchema = z.object({
  /** `home`: downloaded. `kept`: the files stay on the worker until a user fetches them. */
  state: z.enum(['home', 'kept', 'waiting']),
  files: z.number().default(0),
  bytes: z.number().default(0),
  /** The names of the largest files. */
  names: z.array(z.string()).default([]),
  /** Conflicts: files that also changed locally, each with the name under which the result was saved instead. */
  beside: z
    .array(
      z.object({
        path: z.string(),
        as: z.string(),
        because: z.string().optional(),
        isCollision: z.boolean().optional(),
      }),
    )
    .default([]),
  /** Text files in which lines appended by several writers were merged. */
  merged: z.array(z.string()).optional(),
  /** The number of conflicts that `beside` omits. */
  moreBeside: z.number().optional(),
  /** Result files that were not allowed to be written to their destination. */
  refused: z.array(z.string()).optional(),
  /** Files that the command deleted on the worker, but that were kept in the local folder. */
  stayed: z.array(z.string()).default([]),
  atUnixMs: unixMs.optional(),
  /** Why the files have not been downloaded yet. */
  error: z.object({ code: z.string(), message: z.string(), hint: z.string() }).optional(),
})
export type DownloadState = z.output<typeof downloadStateSchema>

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
  /** Whether files that the command deleted are deleted here as well. */
  deletes: z.boolean(),
  /** Paths that are uploaded despite the ignore rules. Stored for later scans of the folder. */
  also: z.array(z.string()).readonly().optional(),
  keep: z.array(z.string()).readonly().optional(),
  /** Id ranges of the task's direct and indirect dependencies. Their result files are uploaded regardless of size. */
  after: z.array(rangeSchema).readonly().optional(),
  /** The commit with which the folder was uploaded. */
  git: z.object({ commit: z.string(), isDirty: z.boolean() }).optional(),
  /** The newest checkpoint that this node has fetched. `home` is set once its files are written into the folder. */
  checkpoint: z
    .object({ path: z.string(), atUnixMs: unixMs, attempt: z.number(), home: downloadStateSchema.optional() })
    .optional(),
  /** Warnings for the user about unexpected differences in the files that the attempts used. */
  warnings: z.array(z.string()).readonly().optional(),
  /** For an array: member results that are still on their workers. `expected` counts the members whose results will download automatically. */
  unfetched: z
    .object({ node: branded<NodeId>(), files: z.number(), bytes: z.number(), expected: z.number() })
    .optional(),
  /** For a pool process: the id of the folder snapshot that it uses. */
  snapshot: branded<TaskId>().optional(),
  /** The user explicitly asked for `followsChanges`, so `populi retry` keeps it. */
  followsEdits: z.boolean().optional(),
  /** Each attempt and member uploads the folder's current state. Versions up to 0.3 set this for all tasks with retries, members or `--after`. */
  followsChanges: z.boolean().optional(),
  /** The download state of the result files. Absent until the download is first requested. */
  home: downloadStateSchema.optional(),
})

/** The immutable part of an array. A long list is journalled separately from the task record (`array-list.ts`). */
export const arrayListSchema = z.object({
  indices: z.array(rangeSchema).readonly(),
  /** For each index from 1, the line of `--each`. */
  lines: z.array(z.string()).readonly().optional(),
  /** For each index from 1, the machine of `--everywhere`. */
  machines: z.array(branded<NodeId>()).readonly().optional(),
})

const arraySchema = arrayListSchema.extend({
  /** The maximum number of members that run at once. Absent: as many as fit. */
  atOnce: z.number().optional(),
  /** `open`: the positions of the unfinished members. `next`: the position of the next member to create. */
  open: z.array(z.number()),
  next: z.number(),
  /** The CPU time of all members that have ended, and the highest peaks among them. */
  usage: usageSchema.optional(),
  /** The indices of the members that have ended without success. Version 0.2 wrote them one by one. */
  failed: z
    .array(z.union([z.number(), rangeSchema]))
    .transform(
      (all): Ranges =>
        all.every((one) => typeof one === 'number') ? collapseToRanges(all) : (all as Ranges),
    ),
})

const groupSchema = z.object({
  size: z.number(),
  /** The machines that the user asked for. */
  on: z.array(branded<NodeId>()).optional(),
  /** Every rank starts Ray, and only rank 0 runs the command. */
  ray: z.literal(true).optional(),
  rounds: z.number(),
  members: groupMembersSchema,
  /** Set when all ranks have agreed to start. */
  meeting: groupRendezvousSchema.optional(),
})

const recordSchema = z.object({
  taskId: branded<TaskId>(),
  /** Chosen once and kept over all attempts. */
  idempotencyKey: z.string(),
  scope: z.string(),
  work: workSchema,
  /** The name that the user gave the task. */
  name: z.string().optional(),
  /** The array or group that this task belongs to. */
  partOf: branded<TaskId>().optional(),
  /** An array member that counts as one core although the user reserved none. */
  isFiller: z.boolean().optional(),
  /** The machine on which the user submitted the task, if it handed the task to this node as its keeper. */
  typedOn: branded<NodeId>().optional(),
  /** The user chose this machine as the task's keeper, which also applies to a retry. */
  keeper: z.literal('here').optional(),
  /** The task is a run of this schedule, and gets a lease only while this machine owns that run. */
  schedule: z
    .object({
      name: z.string(),
      author: branded<PeerId>(),
      /** After this time, a run that was interrupted does not begin again. */
      lastChanceUnixMs: unixMs.optional(),
      /** Set for a timed run of a schedule pinned to this machine. `isOwn`: the run began without a leader, so it gets no lease. */
      due: z.object({ version: z.number(), atUnixMs: unixMs, isOwn: z.boolean() }).optional(),
    })
    .optional(),
  /** The node has started the task as the server or a helper of this model, and cancels it when it is not needed. */
  model: z.string().optional(),
  /** Set for a task of the program that embeds the node. */
  channel: z.enum(['cli', 'program']).optional(),
  /** `failedOn`: the node of each failure so far. `atUnixMs`: when the current backoff ends, if there is one. */
  retries: z
    .object({ max: z.number(), failedOn: z.array(branded<PeerId>()), atUnixMs: unixMs.optional() })
    .optional(),
  /** For `--restart always`: the length of the last pause, and its end while it lasts. */
  restartPause: z.object({ ms: z.number(), untilUnixMs: unixMs.optional() }).optional(),
  /** The dependencies that have not ended yet. */
  after: z
    .array(z.object({ taskId: branded<TaskId>(), anyEnd: z.boolean() }))
    .readonly()
    .optional(),
  array: arraySchema.optional(),
  group: groupSchema.optional(),
  /** The node that the user asked for. */
  on: z.string().optional(),
  /** With `--fallback wait`: the node that had to stop the task, and for which it waits. */
  returnsTo: z.string().optional(),
  demand: taskRequirementsSchema.default({}),
  /**
   * An attached task has a client reading its output, and holds a lease from its submitter as well as the authority's. A detached task
   * continues while its submitter is offline.
   */
  attached: z.boolean().default(true),
  /**
   * The policy for a task that its chosen node cannot finish: `local` runs it on the submitter, `none` fails it, `wait` waits for that
   * node.
   */
  fallback: z.enum(FALLBACKS).default('local'),
  /** The user has asked for neither `local` nor `none`, so attempts may be bound. */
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
  attempts: z.number().default(0),
  /** Attempts that do not count toward the attempt limit: refused offers after which the task kept waiting, yielded GPUs and shutdowns. */
  declined: z.number().optional(),
  /** The causes for which the mesh itself ended attempts. */
  stops: z.array(endCauseSchema).default([]),
  /** Bytes of standard input that a command has read. Input cannot be replayed, so a task that has read any is not restarted. */
  inputRead: z.number().optional(),
  refusedBy: z.array(branded<PeerId>()),
  cancelRequested: z.boolean(),
  /** The cancel began with Ctrl-C, so the command gets INT and time to save its work (ADR 0073). It is never reset. */
  isInterrupted: z.boolean().optional(),
  /** A plain cancel followed the interrupt and cut the grace period short. */
  isEscalated: z.boolean().optional(),
  /** The newer task of the same session that caused this task to be cancelled. */
  replacedBy: branded<TaskId>().optional(),
  /** The first change and the newest ones, `LIMITS.taskHistoryMax` in all. */
  history: z.array(changeSchema),
  runs: z.array(runChangeSchema).default([]),
  folder: folderSchema.optional(),
  outcome: outcomeSchema.optional(),
  /** Processes started for this task, as far as the submitter knows. */
  starts: z.number(),
  /** 0 or 1: a task has exactly one final result. */
  finalResults: z.number(),
  /** Results that were refused because their attempt was no longer the newest. */
  refusedResults: z.number(),
})

/** Everything that the submitter knows of a task and keeps in its journal. */
export type TaskRecord = Readonly<z.output<typeof recordSchema>>
/** One lease for one worker. */
export type Attempt = Readonly<z.output<typeof attemptSchema>>

/** @param outputBase where the log of the task ends. */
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

/** Where the output of all attempts ends, as far as it was received. */
export function outputEndOf({ attempt }: TaskRecord): number {
  return attempt === undefined ? 0 : attempt.outputBase + attempt.outputBytes
}

/** The offset that the journal guarantees: the log on disk ends there or later, unless the disk has lost data. */
export function knownOutputEndOf(record: TaskRecord): number {
  return isFinal(record.state) ? outputEndOf(record) : (record.attempt?.outputBase ?? 0)
}

/** Whether the task asks for resources. If so, its submitter is an ordinary placement candidate, not an automatic fallback. */
export function asksForResources({ demand }: Pick<TaskRecord, 'demand'>): boolean {
  const { extra, ...declared } = demand.resources ?? {}
  // Any machine can give a grace period, so it must not change where a lost task goes.
  return Object.keys({ ...declared, ...extra }).some((name) => name !== 'grace')
}

/** `--restart always` takes effect with the first start, so that a mistyped command fails at once. */
export const hasEndlessAttempts = ({ demand, starts }: TaskRecord): boolean =>
  starts > 0 && restartsAlways(demand.resources)

/** Whether the task was interrupted, and neither a plain cancel nor a revocation has followed. */
export const isInInterruptGracePeriod = ({ isInterrupted, isEscalated, attempt }: TaskRecord): boolean =>
  isInterrupted === true && isEscalated !== true && attempt?.isRevoked !== true

export type TaskChange = TaskRecord['history'][number]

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
  | 'schedule'
  | 'model'
  | 'retries'
  | 'after'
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
