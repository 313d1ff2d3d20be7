/**
 * The messages between node and guardian. They pass through the guardian's stdin and stdout, or through its socket for a later node.
 * That node may be newer, so this is a released format: a node must keep speaking every `GUARDIAN_PROTOCOL_VERSION` that was released. Only
 * `run`, `feed` and `guard-node` may change freely, because a node sends them only to a guardian that it has started.
 */

import { z } from 'zod'
import {
  type BootMs,
  bytesSchema,
  type ErrorCode,
  type ExecutionId,
  isErrorCode,
  LIMITS,
} from '../base/index.ts'

const EXECUTION_ID = /^[\x21-\x7e]{1,64}$/

export const executionIdSchema = z
  .string()
  .regex(EXECUTION_ID)
  .transform((value) => value as ExecutionId)
/** Never 0 or 1: `kill(-0)` signals the caller's own group, and `kill(-1)` every process on the machine. */
export const pidSchema = z.number().int().min(2)
/** A process's start time in clock ticks since boot. With the pid, it identifies the process even if pids are reused. */
export const startTicksSchema = z.number().int().min(0)

export const processIdentitiesSchema = z
  .array(z.strictObject({ pid: pidSchema, startTicks: startTicksSchema }))
  .max(LIMITS.execProcessesToldMax)

/** The schema of a message about one execution. */
const executionMessage = <Kind extends string, Fields extends z.ZodRawShape>(kind: Kind, fields: Fields) =>
  z.strictObject({ kind: z.literal(kind), executionId: executionIdSchema, ...fields })

const bootMsSchema = z.number().transform((value) => value as BootMs)
const deadlineSchema = z.strictObject({ termAt: bootMsSchema, killAt: bootMsSchema })

const windowSchema = z.strictObject({
  columns: z.number().int().min(0).max(LIMITS.terminalSideMax),
  rows: z.number().int().min(0).max(LIMITS.terminalSideMax),
})

export const GUARDIAN_PROTOCOL_VERSION = 1

const count = z.int().min(0)
const streamBytesSchema = z.strictObject({ stdout: count, stderr: count })

/** A run of the task's combined output that starts at `offset` and comes from `source`. `stdout` and `stderr` count each stream's earlier bytes. */
const spanSchema = streamBytesSchema.extend({ offset: count, source: z.enum(['stdout', 'stderr', 'node']) })
export type OutputSpan = z.output<typeof spanSchema>

const progressSchema = z.strictObject({
  /** How many bytes of the task's output are safely stored, and so need no replay after a node restart. */
  storedBytes: count,
  spans: z.array(spanSchema),
  /** The names of the secrets that were masked so far. */
  masked: z.array(z.string()),
})
export type OutputProgress = z.output<typeof progressSchema>

const runSchema = executionMessage('run', {
  argv: z.tuple([z.string()], z.string()),
  cwd: z.string().optional(),
  env: z.record(z.string(), z.string()),
  deadline: deadlineSchema,
  /** The command's stdin is a pipe that `feed` messages write to, instead of `/dev/null`. */
  fed: z.boolean(),
  /** The command's stdin is a pipe that `input` messages write to, and the guardian reports how much was read. */
  input: z.literal(true).optional(),
  terminal: windowSchema.extend({ streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])) }).optional(),
  lingers: z.literal(true).optional(),
  nice: z.int().optional(),
  oomScoreAdj: z.int().optional(),
  client: z
    .strictObject({ name: z.string().regex(/^[\w-]+$/), isOwn: z.boolean(), stopSignal: z.int().optional() })
    .optional(),
  hasWrappers: z.literal(true).optional(),
  /** Set if the command may outlive the node (see `RestartSurvivalOptions`). */
  survival: z
    .strictObject({ state: bytesSchema, endAt: bootMsSchema.optional(), overlapBytes: count, graceMs: count })
    .optional(),
  /** The command does not inherit the guardian's environment. */
  isIsolated: z.literal(true).optional(),
  limits: z
    .strictObject({ memoryMib: z.int().positive().optional(), cores: z.number().positive().optional() })
    .optional(),
})

export const commandSchema = z.discriminatedUnion('kind', [
  runSchema,
  executionMessage('extend', { deadline: deadlineSchema }),
  /**
   * Replaces the deadline and then writes to the command's input, so that the work it starts is covered by the new
   * deadline.
   */
  executionMessage('feed', { deadline: deadlineSchema, bytes: bytesSchema }),
  /** The next chunk of a command's standard input. A message without `bytes` means EOF. */
  executionMessage('input', { bytes: bytesSchema.optional() }),
  /** Keystrokes for the command's terminal, when its stdin is not that terminal. */
  executionMessage('keys', { bytes: bytesSchema }),
  /** Resizes the command's terminal. */
  executionMessage('window', windowSchema.shape),
  /** Like `end`, unless a process runs that was started after the first keystroke. */
  executionMessage('end-if-idle', { graceMs: z.number() }),
  /** Sets the time at which the guardian kills the node, replacing any earlier setting. Omitting `killAt` cancels it. */
  z.strictObject({
    kind: z.literal('guard-node'),
    killAt: bootMsSchema.optional(),
    /** Names the function call with this deadline. If the node is killed, it logs the label at its next start. */
    label: z.string(),
  }),
  executionMessage('end', { graceMs: z.number().int().min(0) }),
  /** Sends SIGINT. When the main process exits or `execInterruptMsMax` passes, the guardian continues as for `end` with `graceMs`. */
  executionMessage('interrupt', { graceMs: z.number().int().min(0) }),
  /** Returns flow-control credit after the node has consumed a chunk of output. */
  executionMessage('acknowledge', { credit: z.number().int().min(1) }),
  z.strictObject({ kind: z.literal('ping') }),
  /** Reports how much output is stored. `spans` replaces the guardian's spans from the first given offset on. */
  executionMessage('progress', progressSchema.shape),
  /** Reattaches to a command that survived a node restart: the guardian replays its buffered output, then sends new events. */
  executionMessage('resume', {}),
  executionMessage('release', {}),
  /** Replaces `endAt` of a command that may outlive the node. A guardian that lacks a message closes the connection at it. */
  executionMessage('end-at', { endAt: bootMsSchema }),
  /** Ends all commands, each with its grace period, and then the guardian. */
  z.strictObject({ kind: z.literal('shut-down') }),
])

export type GuardianCommand = z.output<typeof commandSchema>
export type RunCommand = z.output<typeof runSchema>

export const serializedErrorSchema = z.strictObject({
  code: z.custom<ErrorCode>((value) => typeof value === 'string' && isErrorCode(value), 'unknown code'),
  message: z.string(),
  hint: z.string(),
})

const endedSchema = executionMessage('ended', {
  exitCode: z.number().int().optional(),
  signal: z.string().optional(),
  cause: z.enum(['exited', 'killed-on-order', 'deadline', 'spawn-failed']),
  quiet: z.boolean(),
  /** The known processes of the execution. Absent if nothing was started. */
  processes: processIdentitiesSchema.optional(),
  /** The processes that the command left running and that were therefore killed. */
  left: z
    .array(z.strictObject({ pid: pidSchema, command: z.string() }))
    .max(LIMITS.leftProcessesMax)
    .optional(),
  /** If `quiet` is false: the processes that could not be killed. */
  remaining: z
    .array(z.strictObject({ pid: pidSchema, command: z.string(), isProtected: z.boolean() }))
    .max(LIMITS.leftProcessesMax)
    .optional(),
  error: serializedErrorSchema.optional(),
  shortage: z.enum(['limit', 'machine']).optional(),
  sawContainer: z.literal(true).optional(),
  termUnixMs: count.optional(),
  openAtSignal: z.array(z.strictObject({ path: z.string(), isRandomAccess: z.boolean() })).optional(),
  usage: z.strictObject({ cpuMs: z.int(), peakMemoryMib: z.int().optional() }).optional(),
})

const survivorSchema = executionMessage('survivor', {
  pid: pidSchema,
  startTicks: startTicksSchema,
  state: bytesSchema,
  deadline: deadlineSchema,
  endedAt: bootMsSchema.optional(),
  /** `replayFrom` is the offset in each stream at which the replay starts. The guardian has discarded the earlier bytes. */
  output: progressSchema.extend({ replayFrom: streamBytesSchema }),
  input: z.strictObject({ takenBytes: count, readBytes: count, isEnded: z.boolean() }),
})
export type SurvivorEvent = z.output<typeof survivorSchema>

export const eventSchema = z.discriminatedUnion('kind', [
  /** When a node connects, the guardian sends one `survivor` event per command that outlived the previous node, then `ready`. */
  survivorSchema,
  z.strictObject({
    kind: z.literal('ready'),
    protocol: z.literal(GUARDIAN_PROTOCOL_VERSION),
    delegated: z.string().optional(),
  }),
  executionMessage('started', { pid: pidSchema, startTicks: startTicksSchema }),
  executionMessage('output', { stream: z.enum(['stdout', 'stderr']), bytes: bytesSchema }),
  /** The total number of bytes that the command has read from stdin. */
  executionMessage('input-read', { bytes: z.number().int().min(1) }),
  /** The last event of an execution. */
  endedSchema,
  /** A warning for the node to write to its log. */
  z.strictObject({ kind: z.literal('warning'), message: z.string() }),
  z.strictObject({ kind: z.literal('pong') }),
])

export type GuardianEvent = z.output<typeof eventSchema>
export type EndedEvent = z.output<typeof endedSchema>

/** The flow-control credit that a chunk of output costs. The fixed overhead limits how many tiny chunks can be in flight. */
export function computeOutputCredit(piece: Uint8Array): number {
  return piece.length + PIECE_OVERHEAD_BYTES
}

const PIECE_OVERHEAD_BYTES = 512
