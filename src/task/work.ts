/** The work of a task: a command, or a call of a function that a program registered at its node. */
import { z } from 'zod'
import { LIMITS, type NodeId, type PeerId, type TaskId } from '../base/index.ts'

const side = z.number().int().min(0).max(LIMITS.terminalSideMax)

/** A folder of the submitter that is uploaded with the command. Files that the command makes or changes in it are downloaded. */
const filesSchema = z.object({
  /** The same for every command from the same folder, so that its copy at the worker is used again. */
  workspace: z.string().min(1).max(LIMITS.idBytesMax),
  /** From a keeper: the machine whose folder it is. Commands from there and from its keepers use the same copy. */
  owner: z
    .string()
    .regex(/^\w{1,128}$/)
    .transform((value) => value as PeerId)
    .optional(),
  /** The name of the folder, which its copy has as well. */
  name: z.string().min(1).max(LIMITS.fileNameBytesMax),
  /** The size of its files, for the choice of a node with enough space. */
  bytes: z.number().int().nonnegative().optional(),
  /** Where in the folder the command starts. Absent: in the folder itself. */
  inside: z.string().min(1).optional(),
  /** Prepares the copy, such as `uv sync`. It runs before the command when it or one of these files has changed. */
  setup: z.object({ run: z.string().min(1), when: z.array(z.string()) }).optional(),
  /** Where in the folder the command keeps its checkpoints. The next attempt finds the newest ones there. */
  checkpoint: z.string().min(1).optional(),
  /** Commands with the same value use one copy at the same time. */
  shared: z.string().min(1).max(LIMITS.idBytesMax).optional(),
})
export type UploadedFolder = z.output<typeof filesSchema>

const id = <Id extends string>() =>
  z
    .string()
    .min(1)
    .max(LIMITS.idBytesMax)
    .transform((value) => value as Id)

/** By rank. */
export const groupMembersSchema = z
  .array(z.object({ taskId: id<TaskId>(), peer: id<PeerId>(), nodeId: id<NodeId>() }))
  .max(LIMITS.groupMachinesMax)
  .readonly()
export type GroupMember = z.output<typeof groupMembersSchema>[number]

/** `taskId` is that of the group. */
const membershipSchema = z.object({
  taskId: id<TaskId>(),
  rank: z.number().int().nonnegative(),
  members: groupMembersSchema,
})
export type Membership = z.output<typeof membershipSchema>

const commandSchema = z.object({
  argv: z.tuple([z.string().min(1)], z.string()),
  cwd: z.string().min(1).optional(),
  /**
   * Without `cwd`, the command starts in the home folder of the worker's account. Version 0.1 does not write this, and
   * its tasks start in the folder in which the worker was started, as they always did.
   */
  at_home: z.boolean().optional(),
  env: z.record(z.string(), z.string()),
  /**
   * Further variables, whose values are in no record (`secrets.ts`). Each name has the source of its value for a retry: `shell`,
   * `store`, the path of an env file, or an empty text if it cannot be read again. Older workers are never asked for this.
   */
  secrets: z.record(z.string(), z.string()).optional(),
  /** Wall time after which the command is ended. */
  timeout_ms: z.number().int().positive().optional(),
  /** The command starts only when all members of its group have agreed. Older workers are never asked for this. */
  group: membershipSchema.optional(),
  /** The submitter sends standard input. Without it, and on older workers, the command reads from `/dev/null`. */
  input: z.literal(true).optional(),
  /** The command gets a terminal of this size. Older workers are never asked for one. */
  terminal: z
    .object({
      columns: side,
      rows: side,
      /** Those of its streams that are on the terminal. */
      streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])).min(1),
    })
    .optional(),
  /**
   * The execution in whose folder and environment the command runs, with the GPUs of that one. It ends with it. Older workers are never asked for
   * this.
   */
  inside: z.string().min(1).max(LIMITS.idBytesMax).optional(),
  /** Older workers are never asked for this. */
  files: filesSchema.optional(),
})
export type Command = z.output<typeof commandSchema>

const functionCallSchema = z.object({
  /** The registered name. It decides which nodes can run the call. */
  name: z.string().min(1).max(LIMITS.idBytesMax),
  /** The argument as JSON text. */
  input_json: z.string().max(LIMITS.envelopeBytesMax),
  /** Wall time after which the call is ended. */
  timeout_ms: z.number().int().positive().optional(),
})
export type FunctionCall = z.output<typeof functionCallSchema>

/** Exactly one of the two. Both keys are those of the envelope's payload. */
export const workSchema = z.union([
  z.object({ command: commandSchema }),
  z.object({ function: functionCallSchema }),
])
export type Work = z.output<typeof workSchema>

export function commandOf(work: Work): Command | undefined {
  return 'command' in work ? work.command : undefined
}

export const hasTerminal = (work: Work): boolean => commandOf(work)?.terminal !== undefined

/** A terminal is for a person who looks at it now, and a command inside a task belongs to that attempt. Neither begins a second time. */
export const isForNow = (work: Work): boolean => hasTerminal(work) || commandOf(work)?.inside !== undefined

export const filesOf = (work: Work): UploadedFolder | undefined => commandOf(work)?.files

export const membershipOf = (work: Work): Membership | undefined => commandOf(work)?.group

export const isMember = (work: Work): boolean => membershipOf(work) !== undefined

export function functionOf(work: Work): FunctionCall | undefined {
  return 'function' in work ? work.function : undefined
}

const DESCRIPTION_CHARS_MAX = 200

/** One line for people: `task_description` of the contract. The envelope has the whole command besides. */
export function describeWork(work: Work): string {
  if ('function' in work) return work.function.name
  // Half of a surrogate pair at the end has no UTF-8.
  return work.command.argv.join(' ').slice(0, DESCRIPTION_CHARS_MAX).toWellFormed()
}

export function timeoutMsOf(work: Work): number | undefined {
  return ('command' in work ? work.command : work.function).timeout_ms
}
