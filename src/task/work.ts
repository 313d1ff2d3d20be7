/** The work of a task: a command, or a call of a function that a program registered at its node. */
import { z } from 'zod'
import {
  exportedVariablesSchema,
  imageBuildSchema,
  LIMITS,
  type NodeId,
  type PeerId,
  pathWatchSchema,
  pythonEnvironmentSchema,
  type TaskId,
} from '../base/index.ts'

const side = z.number().int().min(0).max(LIMITS.terminalSideMax)

/** A folder of the submitter that is uploaded with the command. Files that the command makes or changes in it are downloaded. */
const filesSchema = z.object({
  /** A stable id of the submitter's folder, so that later commands from that folder reuse the worker's copy. Messages and records call it `workspace`, and the code `folderId`. */
  workspace: z.string().min(1).max(LIMITS.idBytesMax),
  /** The machine that owns the folder, set when another machine (a keeper) submits on its behalf. Both then use the same copy on the worker. */
  owner: z
    .string()
    .regex(/^\w{1,128}$/)
    .transform((value) => value as PeerId)
    .optional(),
  /** The name of the folder, which its copy has as well. */
  name: z.string().min(1).max(LIMITS.fileNameBytesMax),
  /** The folder's path on the machine where the task was submitted. Absent with `--no-same-path`. */
  origin: z.string().min(1).max(LIMITS.copyPathCharsMax).optional(),
  /** Another spelling of `origin`, through a link. */
  alias: z.string().min(1).max(LIMITS.copyPathCharsMax).optional(),
  /** The total size of the folder's files, so that placement can choose a node with enough free space. */
  bytes: z.number().int().nonnegative().optional(),
  /** The command's working directory, relative to the folder. Defaults to the folder itself. */
  inside: z.string().min(1).optional(),
  /** A command that prepares the copy, such as `uv sync`. It runs first whenever `run` or a file in `when` has changed. Without `gpus` it can run ahead. */
  setup: z
    .object({
      run: z.string().min(1),
      when: z.array(z.string()),
      gpus: z.boolean().optional(),
      /** It installs `node_modules` or `uv.lock` unasked, so the command also runs if it fails. */
      isAutomatic: z.boolean().optional(),
    })
    .optional(),
  /** The subfolder in which the command saves checkpoints. A later attempt starts with the newest ones there. */
  checkpoint: z.string().min(1).optional(),
  /** Python logs the paths that it misses. */
  watch: pathWatchSchema.optional(),
  /** A sharing key: commands with the same key run concurrently in a single copy of the folder. */
  shared: z.string().min(1).max(LIMITS.idBytesMax).optional(),
})
export type UploadedFolder = z.output<typeof filesSchema>

const id = <Id extends string>() =>
  z
    .string()
    .min(1)
    .max(LIMITS.idBytesMax)
    .transform((value) => value as Id)

/** The member tasks of a group and their machines, ordered by rank. */
export const groupMembersSchema = z
  .array(z.object({ taskId: id<TaskId>(), peer: id<PeerId>(), nodeId: id<NodeId>() }))
  .max(LIMITS.groupMachinesMax)
  .readonly()
export type GroupMember = z.output<typeof groupMembersSchema>[number]

/** A command's place in a multi-machine group. `taskId` is the id of the group task, not of this rank. */
const membershipSchema = z.object({
  taskId: id<TaskId>(),
  rank: z.number().int().nonnegative(),
  members: groupMembersSchema,
})
export type GroupRankInfo = z.output<typeof membershipSchema>

/** Asks the worker to mask these secrets reversibly in standard output, with placeholders derived from `key` (ADR 0086). */
export const placeholderTermsSchema = z.object({
  key: z.string().max(LIMITS.idBytesMax),
  names: z.array(z.string()),
  /** For `exec`: the tags of those secrets of the enclosing task that the submitter can restore. */
  inheritedTags: z.array(z.string()).optional(),
})
export type PlaceholderTerms = z.output<typeof placeholderTermsSchema>

const commandSchema = z.object({
  argv: z.tuple([z.string().min(1)], z.string()),
  /** Without it, the command starts in `commands.cwd` of its worker, or else in the home folder. */
  cwd: z.string().min(1).optional(),
  env: z.record(z.string(), z.string()),
  /**
   * Secret variables, whose values are never stored in records (`secrets.ts`). Maps each name to its source, for retries: `shell`,
   * `store`, `store:NAME`, the path of an env file, or empty if it cannot be read again.
   */
  secrets: z.record(z.string(), z.string()).optional(),
  /** Only at the submitter. */
  exported: exportedVariablesSchema.optional(),
  /** Only at the worker: the entries of `env` that were exported. They stay in its memory, and its own variables override them. */
  exported_names: z.array(z.string()).optional(),
  /** Only in the worker's memory, like the values of secrets. */
  placeholders: placeholderTermsSchema.optional(),
  /** Wall time after which the command is ended. */
  timeout_ms: z.number().int().positive().optional(),
  /** The command starts only when all ranks of its group have agreed. */
  group: membershipSchema.optional(),
  /** The submitter sends standard input. Without it, the command reads from `/dev/null`. */
  input: z.literal(true).optional(),
  /** Its standard input and output are a connection, and what it starts in the background keeps the task running. */
  connection: z.literal(true).optional(),
  /** The command gets a terminal of this size. */
  terminal: z
    .object({
      columns: side,
      rows: side,
      /** The command's streams that are connected to the terminal. */
      streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])).min(1),
    })
    .optional(),
  /** The id of a running execution to run inside. The command shares its folder, environment and GPUs, and ends with it. */
  inside: z.string().min(1).max(LIMITS.idBytesMax).optional(),
  image_build: imageBuildSchema.optional(),
  environment: pythonEnvironmentSchema.optional(),
  /** The folder that is uploaded with the command. */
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

/** Either a command or a function call. The keys match those in the envelope's payload. */
export const workSchema = z.union([
  z.object({ command: commandSchema }),
  z.object({ function: functionCallSchema }),
])
export type Work = z.output<typeof workSchema>

export function commandOf(work: Work): Command | undefined {
  return 'command' in work ? work.command : undefined
}

export const hasTerminal = (work: Work): boolean => commandOf(work)?.terminal !== undefined

/** Whether a user can start new work in the task at any time. */
export const isInteractive = (work: Work): boolean =>
  hasTerminal(work) || commandOf(work)?.connection === true

/** Whether the command has a terminal or runs inside another task. It is then tied to a live user or attempt, and is never restarted. */
export const isInteractiveOrNested = (work: Work): boolean =>
  isInteractive(work) || commandOf(work)?.inside !== undefined

export const uploadedFolderOf = (work: Work): UploadedFolder | undefined => commandOf(work)?.files

export const readGroupRankInfo = (work: Work): GroupRankInfo | undefined => commandOf(work)?.group

export const isGroupRankWork = (work: Work): boolean => readGroupRankInfo(work) !== undefined

export function functionCallOf(work: Work): FunctionCall | undefined {
  return 'function' in work ? work.function : undefined
}

const DESCRIPTION_CHARS_MAX = 200

/** A one-line summary for the legacy `task_description` field. The envelope also carries the full command. */
export function describeWork(work: Work): string {
  if ('function' in work) return work.function.name
  // `toWellFormed` is needed because truncating may split a surrogate pair, which cannot be encoded as UTF-8.
  return work.command.argv.join(' ').slice(0, DESCRIPTION_CHARS_MAX).toWellFormed()
}

export function timeoutMsOf(work: Work): number | undefined {
  return ('command' in work ? work.command : work.function).timeout_ms
}

export const withTimeout = (work: Work, timeoutMs: number): Work =>
  'command' in work
    ? { command: { ...work.command, timeout_ms: timeoutMs } }
    : { function: { ...work.function, timeout_ms: timeoutMs } }

const sizes = new WeakMap<Work, number>()

/** The size of the work as JSON, its wire format. Cached, because work is immutable and every placement needs the size. */
export function serializedWorkBytes(work: Work): number {
  const known = sizes.get(work) ?? new TextEncoder().encode(JSON.stringify(work)).length
  sizes.set(work, known)
  return known
}
