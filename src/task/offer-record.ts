import { z } from 'zod'
import { bootMs, type LeaseId, type PeerId, resourcesSchema, type UnixMs } from '../base/index.ts'
import { leaseStartSchema } from './lease-start.ts'
import { adviceSchema, executionOutcomeSchema } from './messages.ts'
import { decodeRecord, encodeRecord } from './record-codec.ts'
import { runStateChangeSchema } from './run-states.ts'
import { withoutSecretValues } from './secrets.ts'
import { sharedTaskMetadataSchema } from './shared-facts.ts'
import { STOP_CAUSE_OUTCOMES, type StopCause } from './stop-causes.ts'
import { workSchema } from './work.ts'

const OFFER_STATES = ['new', 'starting', 'running', 'ending', 'ended', 'finished'] as const

const unixMs = z.number().transform((value) => value as UnixMs)

const recordSchema = z.object({
  idempotencyKey: z.string(),
  taskId: z.number(),
  submitter: z.string().transform((value) => value as PeerId),
  leaseId: z
    .number()
    .transform((value) => value as LeaseId)
    .optional(),
  /** The attempt's serial number, which identifies a bound attempt that has no lease id. */
  serial: z.number().optional(),
  /** If true, the attempt keeps running when its lease expires. That is safe because the submitter starts no other attempt until this one reports its end. */
  isBound: z.boolean().optional(),
  ttlMs: z.number().optional(),
  leaseStart: leaseStartSchema.optional(),
  /** TTL of the submitter's own lease. Absent for a detached task, which continues while its submitter is away. */
  attachedTtlMs: z.number().optional(),
  /** True for a detached task that runs on its own submitter. Needed because `attachedTtlMs` is absent for all local tasks. */
  isDetachedAtHome: z.boolean().optional(),
  traceparent: z.string().optional(),
  /** The task's deadline on this machine's boot clock. It need not survive a reboot, since a reboot ends the attempt. */
  deadlineAt: z.number().transform(bootMs).optional(),
  /** The command or function call to run. Absent for a finished attempt, and for one whose cancel arrived before its offer. */
  work: workSchema.optional(),
  /** The resources of this machine that the task needs. */
  resources: resourcesSchema.optional(),
  /** The task's priority in the worker's queue. */
  priority: z.number().optional(),
  /** The share of a task with GPUs (`share.ts`). */
  share: z.string().optional(),
  /** Its submitter lets it be stopped for an urgent task. */
  isPreemptible: z.boolean().optional(),
  shared: sharedTaskMetadataSchema.optional(),
  /** Somebody has worked inside the task. */
  wasEntered: z.literal(true).optional(),
  /** The event `task:silent` was recorded for the attempt. */
  wasSilent: z.literal(true).optional(),
  /** What is wrong in the running command's use of GPUs. */
  advice: adviceSchema.optional(),
  state: z.enum(OFFER_STATES),
  stopCause: z.enum(Object.keys(STOP_CAUSE_OUTCOMES) as [StopCause, ...StopCause[]]).optional(),
  cancelledBy: executionOutcomeSchema.shape.cancelledBy,
  outcome: executionOutcomeSchema.optional(),
  starts: z.number(),
  /** The process id of the command's first process at the worker. */
  pid: z.number().optional(),
  runs: z.array(runStateChangeSchema),
  /** Numbers this worker's attempts in the order in which they ended. Results are sent in this order. */
  endNumber: z.number().optional(),
  finishedUnixMs: unixMs.optional(),
  /** The attempt finished without proof that all its processes have terminated. */
  mayBeLeft: z.boolean().optional(),
  /** A rank of a group has succeeded. The other ranks may ask about it after this node has restarted. */
  isCompletedRank: z.boolean().optional(),
})

/** The worker's record of one attempt. Once the submitter has acknowledged the result, only a tombstone remains. */
export type OfferRecord = Readonly<z.output<typeof recordSchema>>

/** The fields that a worker has of every task. A preparation has no more, because it is neither offered nor journalled. */
export type WorkerTask = Pick<
  OfferRecord,
  'taskId' | 'submitter' | 'idempotencyKey' | 'leaseId' | 'serial' | 'traceparent' | 'work' | 'resources'
>

/** Encodes the record for the journal without its secret values, which must stay off the disk. After a restart the guardian supplies them. */
export const encodeOfferRecord = (record: OfferRecord): Uint8Array =>
  encodeRecord(record.work ? { ...record, work: withoutSecretValues(record.work) } : record)
export const decodeOfferRecord = (bytes: Uint8Array): OfferRecord =>
  decodeRecord(recordSchema, bytes, 'offer record')

const reattachSchema = z.object({
  /** The record at the command's start, with the values of its secrets. */
  record: recordSchema,
  startedAt: z.number().transform(bootMs),
  gpus: z.array(z.string()).readonly(),
  /** Its guardian takes no new time limit. */
  hasFixedLimit: z.literal(true).optional(),
  /** The location and git state of the worker's copy of the task's folder. */
  copy: z
    .object({
      folder: z.string(),
      git: z.object({ commit: z.string(), isDirty: z.boolean() }).optional(),
      beganUnixMs: z.number().optional(),
    })
    .optional(),
  /** The paths at which the command sees its copy and the paths outside it, as JSON. */
  paths: z.string().optional(),
  /** How the command has got its Python environment, as JSON. */
  environment: z.string().optional(),
  /** The data sets that the command has, as JSON. */
  datasets: z.string().optional(),
  /** The data sets that the command reads at their source, as JSON. */
  originals: z.string().optional(),
  /** Lines that precede the command's output. */
  notices: z.string(),
})

/** The state that the guardian keeps so that a restarted worker can reattach to a command. */
export type ReattachState = Readonly<z.output<typeof reattachSchema>>

/** A guardian can outlast an upgrade, so a state has its own format number. The migrations convert the earlier ones. */
const REATTACH_FORMAT = 2
const storedStateSchema = reattachSchema.extend({ format: z.literal(REATTACH_FORMAT) })

export const encodeReattachState = (state: ReattachState): Uint8Array =>
  encodeRecord({ ...state, format: REATTACH_FORMAT })

export const decodeReattachState = (bytes: Uint8Array): ReattachState =>
  decodeRecord(storedStateSchema, bytes, 'state of a running task')
