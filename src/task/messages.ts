/**
 * The messages between submitter and worker. The four types of the legacy contract (`remote_task_envelope`, `_ack`,
 * `_result`, `_cancel`) keep their names and fields; everything else is additive. Every message names its attempt by
 * the idempotency key of the task and the lease that it runs under (`attempt-name.ts`), so that messages of an earlier
 * attempt are recognized.
 */

import { z } from 'zod'
import {
  bytesSchema,
  datasetStatesSchema,
  decodeZeroCopy,
  encode,
  type LeaseId,
  LIMITS,
  missedPathsSchema,
  type NodeId,
  validateDecoded,
} from '../base/index.ts'
import { leaseStartSchema } from './lease-start.ts'
import { placeholderTermsSchema } from './work.ts'

const count = z.number().int().nonnegative()
const positive = z.number().int().positive()
const key = z.string().min(1).max(LIMITS.idBytesMax)
/** The id of the attempt's lease. Absent if the attempt began while the authority was unreachable. */
const lease = positive.transform((value) => value as LeaseId).optional()
const attempt = {
  idempotency_key: key,
  exec_lease_id: lease,
  /** Identifies a bound attempt that has no lease. Not in the legacy contract. */
  attempt_serial: positive.optional(),
}

const envelope = z.object({
  type: z.literal('remote_task_envelope'),
  ...attempt,
  task_id: positive,
  repository_id: z.string(),
  capability_requirements_json: z.string(),
  /** JSON text containing `task_description` and the command or function call. It is a string because the legacy contract says so. */
  payload: z.string().max(LIMITS.peerMessageBytesMax),
  populi_scope_id: z.string().optional(),
  submitted_unix_ms: z.number().int().optional(),
  /** The TTL that the worker requests when it renews the lease. Not in the legacy contract. */
  lease_ttl_ms: positive.optional(),
  /**
   * Additive: the start and initial TTL of the authority's lease. The submitter's lease counts from the same moment. A bound attempt must
   * start within this TTL, with or without a lease.
   */
  lease_start: leaseStartSchema.optional(),
  /**
   * Additive: the TTL of the second lease that an attached task holds, which its submitter grants (ADR 0013). Absent
   * for a detached task and for an execution at the submitter itself.
   */
  attached_ttl_ms: positive.optional(),
  /** Set if the attempt is bound to this worker and so needs no lease from the authority (`binding.ts`). Not in the legacy contract. */
  bound: z.literal(true).optional(),
  /** Additive: W3C Trace Context, `00-<32 hex>-<16 hex>-<2 hex>`; the command finds it in `TRACEPARENT`. */
  traceparent: z.string().max(LIMITS.idBytesMax).optional(),
  /** Additive: the deadline relative to the time of sending, because the wall clocks of two machines can be hours apart. */
  deadline_in_ms: count.optional(),
  /** The values of the secrets that the command uses, by name. Not in the legacy contract. */
  secrets: z.record(z.string(), z.string()).optional(),
  placeholders: placeholderTermsSchema.optional(),
})

const ack = z.object({
  type: z.literal('remote_task_ack'),
  ...attempt,
  /** Always false, because this message is sent only to refuse an offer. A worker accepts by sending `remote_task_started` or the result. */
  accepted: z.boolean(),
  /** The reason code of the refusal. */
  detail: z.string().nullable(),
})

const filesProgress = { files: count, filesTotal: count, bytes: count, bytesTotal: count }
export type FilesProgress = z.output<z.ZodObject<typeof filesProgress>>

/**
 * The worker of an attached task renews the submitter's lease every third of `attached_ttl_ms`. The worker counts the TTL from when it
 * sent the answered request, the submitter from when it answered (ADR 0013).
 */
const renew = z.object({ type: z.literal('remote_task_renew'), ...attempt, sequence: count })

/**
 * The answer to a renewal when the submitter still wants this attempt. Otherwise it answers with `remote_task_cancel`.
 */
const renewed = z.object({ type: z.literal('remote_task_renewed'), ...attempt, sequence: count })

export const adviceSchema = z.object({
  /** Additive: a reason code for what the worker has seen wrong in the command's use of GPUs, or in its Python environment. */
  advice: z.string().max(LIMITS.idBytesMax).optional(),
  /** Additive: its likely cause, and the fix. */
  adviceDetail: z.string().max(LIMITS.adviceDetailCharsMax).optional(),
})
export type Advice = z.output<typeof adviceSchema>

/** The first advice among these, without their other fields. */
export function pickAdvice(all: readonly (Advice | undefined)[]): Advice {
  const { advice, adviceDetail } = all.find((one) => one?.advice !== undefined) ?? {}
  return { ...(advice && { advice }), ...(adviceDetail && { adviceDetail }) }
}

const started = z.object({
  type: z.literal('remote_task_started'),
  ...attempt,
  pid: z.number().int(),
  /** Confirms that the worker knows the attempt is bound. Not in the legacy contract. */
  bound: z.literal(true).optional(),
  /** Additive: the worker cannot renew its lease, and asks the submitter to bind the attempt. */
  unrenewed: z.literal(true).optional(),
  /** Additive: somebody has worked inside the task. */
  entered: z.literal(true).optional(),
  /** Additive: what the worker sees wrong now. A later message without it takes it back. */
  advice: adviceSchema.optional(),
  /** How long ago the command started. Set only if this message is sent late. Not in the legacy contract. */
  started_ago_ms: count.optional(),
})

/** The submitter has bound the attempt after its offer. The worker confirms it with `started`. */
const bind = z.object({ type: z.literal('remote_task_bind'), ...attempt })

const output = z.object({
  type: z.literal('remote_task_output'),
  ...attempt,
  stream: z.enum(['stdout', 'stderr']),
  /** The chunk's offset in the combined stdout and stderr. Lets the submitter skip output that is resent after a reconnect. */
  offset: count,
  chunk: bytesSchema,
})

/** A piece of the command's standard input. It is sent again after a reconnect if the command had not read it. */
const input = z.object({
  type: z.literal('remote_task_input'),
  ...attempt,
  /** Bytes of input before this piece. */
  offset: count,
  chunk: bytesSchema,
  /** No more input follows. */
  end: z.boolean(),
})

/** Keystrokes for the terminal of a command whose standard input is a pipe or a file. */
const keys = z.object({ type: z.literal('remote_task_keys'), ...attempt, keys: bytesSchema })

/** The user's terminal window was resized. */
const terminalSize = z.object({
  type: z.literal('remote_task_window'),
  ...attempt,
  /** The window was closed, and has no size. The task ends unless something runs that was started in it. */
  is_closed: z.literal(true).optional(),
  columns: z.number().int().min(0).max(LIMITS.terminalSideMax),
  rows: z.number().int().min(0).max(LIMITS.terminalSideMax),
})

/** Reports the total number of standard input bytes that the command has read. */
const inputRead = z.object({ type: z.literal('remote_task_input_read'), ...attempt, bytes: positive })

/** Progress of an image pull on the worker. `line` is the container engine's latest output line. */
const pullSchema = z.object({
  image: z.string().max(LIMITS.imageNameCharsMax),
  engine: z.string().max(LIMITS.idBytesMax),
  line: z.string().max(LIMITS.engineLineCharsMax),
})
export type ImagePullProgress = z.output<typeof pullSchema>

export const NO_FILE_PROGRESS: FilesProgress = { files: 0, filesTotal: 0, bytes: 0, bytesTotal: 0 }

/** Progress of transferring the task's files or image to the worker. */
export const stepProgressSchema = z.object({
  ...filesProgress,
  pull: pullSchema.optional(),
  /** Additive: the reason for which the transfer has not begun. */
  waits: z.string().max(LIMITS.idBytesMax).optional(),
  /** Additive: says that the worker has no network path to the machine for which it waits. */
  missingPath: z.string().max(LIMITS.missingPathCharsMax).optional(),
})
export type StepProgress = z.output<typeof stepProgressSchema>

/** Sent periodically during the transfer. */
const filesGoing = z.object({ type: z.literal('remote_task_files'), ...attempt, ...stepProgressSchema.shape })

/** Flow control: the submitter has forwarded this many output bytes in total. The worker may send one window beyond that. */
const outputAck = z.object({ type: z.literal('remote_task_output_ack'), ...attempt, bytes: positive })

/**
 * How an execution ended. Only `exited`, `timeout`, `cancelled` and `spawn-failed` say something about the task itself.
 */
export const endCauseSchema = z.enum([
  'exited',
  'spawn-failed',
  'timeout',
  'cancelled',
  'lease-lost',
  'submitter-lost',
  'node-stopping',
  'quarantined',
  'closed',
  'drain-deadline',
  'worker-restarted',
  'guardian-lost',
  'files-missing',
])
export type EndCause = z.output<typeof endCauseSchema>

/** Whether the cause ends the task. The other causes end only the attempt. */
export function isTaskEndingCause(cause: EndCause): boolean {
  return cause === 'exited' || cause === 'spawn-failed' || cause === 'timeout' || cause === 'cancelled'
}

export const usageSchema = z.object({
  cpuMs: count,
  peakMemoryMib: count.optional(),
  peakGpuMemoryMib: count.optional(),
})
export type Usage = z.output<typeof usageSchema>

export const gpuShortageSchema = z.object({
  /** The memory of the smallest card that the command had. */
  cardMib: positive,
  /** Other tasks had the card too, and none that never ends. */
  wasShared: z.boolean(),
})
export type GpuShortage = z.output<typeof gpuShortageSchema>

export const resultSummarySchema = z.object({
  files: count,
  bytes: count,
  deleted: count,
  /** Additive: the worker could not collect the results yet, and the counts mean nothing. */
  isUncollected: z.literal(true).optional(),
  /** `folders`: the number of new empty folders. `stays`: paths that remain in the worker's copy, each with the reason. */
  folders: count.optional(),
  /** Additive: a command with `--checkpoint` has results outside that folder. `large` ones do not all move with it. */
  others: z.enum(['small', 'large']).optional(),
  /** The results have a git bundle. `head`: it moves the branch that was checked out. */
  commits: z.enum(['refs', 'head']).optional(),
  stays: z
    .array(
      z.object({
        path: z.string().max(LIMITS.copyPathCharsMax),
        because: z.string().max(LIMITS.idBytesMax),
      }),
    )
    .max(LIMITS.placedNamesMax)
    .optional(),
  missed: missedPathsSchema.optional(),
})
export type ResultSummary = z.output<typeof resultSummarySchema>

/** Counts one file, so that no reader takes it for an empty result. */
export const UNCOLLECTED_RESULTS: ResultSummary = { files: 1, bytes: 0, deleted: 0, isUncollected: true }

export const executionOutcomeSchema = z.object({
  cause: endCauseSchema,
  exitCode: z.number().int().optional(),
  signal: z.string().optional(),
  /** A human-readable error message. Absent only if the command exited by itself and left nothing behind. */
  error: z.string().max(LIMITS.errorTextBytesMax).optional(),
  /** The error registry code for `error`, if the command could not be started. Not in the legacy contract. */
  errorCode: z.string().max(LIMITS.idBytesMax).optional(),
  /** Set if an admin cancelled the task directly on its worker, without the submitter knowing. Not in the legacy contract. */
  isCancelledHere: z.literal(true).optional(),
  /** Additive: the machine from which that cancel came, unless the task was typed there. */
  cancelledBy: z
    .string()
    .max(LIMITS.idBytesMax)
    .transform((name) => name as NodeId)
    .optional(),
  /** Additive: the command was stopped because the owner of the worker uses its GPU. */
  isYielded: z.literal(true).optional(),
  /** Additive, with `isYielded`: it was not the owner, but a task with `--preempt`. `cancelledBy` is its share. */
  isPreempted: z.literal(true).optional(),
  /** Additive: the lease was lost because an admin has revoked it. */
  isRevoked: z.literal(true).optional(),
  /** Additive: somebody has worked inside the task, through a terminal, a connection, or any `exec` if it only waits. */
  wasEntered: z.literal(true).optional(),
  /** Additive: the kernel ended the command for lack of memory. */
  outOfMemory: z.literal(true).optional(),
  /** Additive: the command has failed, and its output says that it ran out of GPU memory. */
  gpuShortage: gpuShortageSchema.optional(),
  ...adviceSchema.shape,
  /** Additive: processes that were killed because the command left them running. */
  left: z
    .array(z.object({ pid: z.number().int(), command: z.string().max(LIMITS.leftCommandCharsMax) }))
    .max(LIMITS.leftProcessesMax)
    .optional(),
  /** Whether all processes of the execution were proven to have terminated when the worker reported the end. */
  quiet: z.boolean(),
  /** Additive: a human-readable reason why termination was not proven, if known. */
  unproven: z.string().max(LIMITS.errorTextBytesMax).optional(),
  /** The return value of a function as JSON text; absent for commands. */
  valueJson: z.string().max(LIMITS.envelopeBytesMax).optional(),
  outputBytes: count,
  /** Additive: how much of its standard input the command has read. */
  inputBytes: positive.optional(),
  /** Additive: how long the execution ran, by the clock of the worker. */
  ranMs: count.optional(),
  /** Additive: the command's CPU time and peak memory. A peak is missing when the command was too short to measure it. */
  usage: usageSchema.optional(),
  /** Additive: the models of its GPUs. */
  gpus: z.array(z.string().max(LIMITS.idBytesMax)).max(LIMITS.gpuDevicesMax).optional(),
  /** Additive: the data sets as the command had them. */
  datasets: datasetStatesSchema.optional(),
  /** How long the worker was suspended or frozen shortly before the execution ended. Not in the legacy contract. */
  sleptMs: positive.optional(),
  /** Additive: the files that the command created or changed in the uploaded folder. The worker keeps them for the submitter. */
  files: resultSummarySchema.optional(),
})
export type Outcome = z.output<typeof executionOutcomeSchema>

const result = z.object({
  type: z.literal('remote_task_result'),
  ...attempt,
  task_id: positive,
  success: z.boolean(),
  result: z.string().nullable(),
  error: z.string().nullable(),
  /** The details of how the execution ended. Not in the legacy contract. */
  outcome: executionOutcomeSchema,
  /** How many processes the worker started for this attempt: 0 or 1. */
  starts: count,
  /** How long ago the execution ended. Set only if this message is sent late. Not in the legacy contract. */
  ended_ago_ms: count.optional(),
})

const resultAck = z.object({ type: z.literal('remote_task_result_ack'), ...attempt })

const cancel = z.object({
  type: z.literal('remote_task_cancel'),
  ...attempt,
  task_id: positive,
  reason: z.string(),
  /** Additive: send INT first and allow a grace period. A later cancel without this field cuts the grace period short. */
  interrupt: z.literal(true).optional(),
})

const schemas = [
  envelope,
  ack,
  renew,
  renewed,
  started,
  bind,
  output,
  outputAck,
  input,
  inputRead,
  keys,
  terminalSize,
  filesGoing,
  result,
  resultAck,
  cancel,
] as const
const message = z.discriminatedUnion('type', schemas)
export type TaskMessage = z.output<typeof message>
export type TaskMessageOf<Type extends TaskMessage['type']> = Extract<TaskMessage, { type: Type }>
export type TaskOfferEnvelope = z.output<typeof envelope>

export const TASK_MESSAGE_TYPES: ReadonlySet<string> = new Set(
  schemas.map((schema) => schema.shape.type.value),
)

export const encodeTaskMessage = (value: TaskMessage): Uint8Array => encode(value)

/** @throws CodedError `wire.malformed` */
export function decodeTaskMessage(bytes: Uint8Array): TaskMessage {
  return validateDecoded(message, decodeZeroCopy(bytes, 'task message'), 'task message')
}
