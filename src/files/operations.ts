/**
 * What the files process does for a node. Each operation has the schema of its request and of its result, because both cross a channel between two
 * processes, and parts of them come from other machines.
 */
import { z } from 'zod'

/** The tree that a source serves. */
const treeSchema = z.discriminatedUnion('kind', [
  /** The user's folder as `look` saw it. */
  z.strictObject({ kind: z.literal('sent'), task: z.string() }),
  /** The results of an execution. */
  z.strictObject({ kind: z.literal('held'), execution: z.string() }),
  /** The checkpoints that are kept for a task of this node. */
  z.strictObject({ kind: z.literal('checkpoints'), task: z.string() }),
  /** A file or folder, for `populi cp`. */
  z.strictObject({ kind: z.literal('path'), path: z.string() }),
])
export type Tree = z.infer<typeof treeSchema>

/** How another machine reaches a served tree. The key is 32 random bytes. */
export const servedSchema = z.strictObject({
  id: z.string().regex(/^[\w-]{1,64}$/),
  port: z.int().min(1).max(65_535),
  key: z.string().regex(/^[\w-]{43}$/),
})
export type Served = z.infer<typeof servedSchema>

/** The hosts are tried side by side, and the first one that answers is used. */
const sourceSchema = servedSchema.extend({
  hosts: z.array(z.string()).min(1),
  /** A port of this machine that leads there as well. It is tried last, because it is slower. */
  tunnelPort: z.int().optional(),
})
export interface Source extends Served {
  readonly hosts: readonly string[]
  readonly tunnelPort?: number | undefined
}

const count = z.int().min(0)

export const progressSchema = z.strictObject({
  files: count,
  filesTotal: count,
  bytes: count,
  bytesTotal: count,
})
export type Progress = z.infer<typeof progressSchema>

const leftOutSchema = z.strictObject({
  path: z.string(),
  bytes: count.optional(),
  because: z.enum(['machine', 'ignored', 'leads_out', 'special', 'name']),
  /** The file that names it, such as `.gitignore`. */
  by: z.string().optional(),
})

const paths = z.array(z.string())

const size = { files: count, bytes: count }

const keptSchema = z.strictObject({
  copies: z.array(
    z.strictObject({ id: z.string(), name: z.string(), ...size, usedUnixMs: count, isTaken: z.boolean() }),
  ),
  results: z.array(
    z.strictObject({
      id: z.string(),
      execution: z.string(),
      ...size,
      sinceUnixMs: count,
      untilUnixMs: count,
    }),
  ),
  disk: z.strictObject({ totalBytes: count, freeBytes: count }),
  /** What else may be kept. Copies that can be deleted count as free. */
  roomBytes: count,
})

export const OPERATIONS = {
  /** `also` has the paths of `--with`, relative to the folder. */
  look: {
    request: z.strictObject({ task: z.string(), folder: z.string(), also: paths }),
    result: z.strictObject({ files: count, bytes: count, leftOut: z.array(leftOutSchema) }),
  },
  serve: { request: treeSchema, result: servedSchema },
  stopServing: { request: z.strictObject({ id: z.string() }), result: z.null() },
  fill: {
    request: z.strictObject({
      /** The id of the workspace. */
      workspace: z.string(),
      name: z.string(),
      execution: z.string(),
      from: sourceSchema,
    }),
    /** `folder` is absolute, and `bytes` have travelled. */
    result: z.strictObject({ folder: z.string(), files: count, bytes: count }),
  },
  collect: {
    request: z.strictObject({ execution: z.string(), keptMs: count }),
    /** What the command made or changed, and at most 100 files that it deleted. */
    result: z.strictObject({ files: count, bytes: count, deleted: paths }),
  },
  bringHome: {
    request: z.strictObject({
      task: z.string(),
      execution: z.string(),
      folder: z.string(),
      from: sourceSchema,
      /** Names the origin in the name of a conflict, such as `attic-98`. */
      label: z.string(),
      /** The files are those of this attempt, and not the result of the task. */
      earlierAttempt: z.number().optional(),
      deletes: z.boolean(),
    }),
    result: z.strictObject({
      files: count,
      bytes: count,
      /** The largest 20, beginning with the largest. */
      names: paths,
      /** Conflicts: both versions lie in the folder. */
      beside: z.array(z.strictObject({ path: z.string(), as: z.string() })),
      /** Deleted by the command, but kept here. */
      stayed: paths,
    }),
  },
  copy: {
    request: z.strictObject({ from: sourceSchema, to: z.string() }),
    result: z.strictObject({ files: count, bytes: count }),
  },
  /** What a running program has finished writing in the folder of its checkpoints. */
  settled: {
    request: z.strictObject({ folder: z.string() }),
    result: z.array(z.strictObject({ name: z.string(), stamp: z.string() })),
  },
  /** Replaces the checkpoint with this name. */
  keepCheckpoint: {
    request: z.strictObject({ task: z.string(), name: z.string(), from: sourceSchema }),
    result: z.null(),
  },
  forget: {
    request: z.union([z.strictObject({ task: z.string() }), z.strictObject({ execution: z.string() })]),
    result: z.null(),
  },
  /** What the node keeps. `id` names the folder of each. */
  kept: { request: z.strictObject({}), result: keptSchema },
  /** Deletes what is due, and what must go to make room. */
  cleanUp: {
    request: z.strictObject({
      /** Executions that have a copy or are getting one, and the ids of these workspaces. */
      executions: paths,
      workspaces: paths,
      /** Tasks that need the description of the folder that was sent with them. */
      tasks: paths,
      /** How many copies must go, even if there is enough room. */
      copiesMin: count,
    }),
    /** Copies, their bytes, and the executions whose results were not fetched in time. */
    result: z.strictObject({ copies: count, bytes: count, results: paths }),
  },
} as const

export type OperationName = keyof typeof OPERATIONS
export type Result<Name extends OperationName> = z.infer<(typeof OPERATIONS)[Name]['result']>
/** Lists in a request may be read-only, because they are only sent. */
export type Request<Name extends OperationName> = Sent<z.infer<(typeof OPERATIONS)[Name]['request']>>
type Sent<Value> = Value extends readonly (infer Item)[]
  ? readonly Sent<Item>[]
  : Value extends object
    ? { readonly [Key in keyof Value]: Sent<Value[Key]> }
    : Value

export type LookRequest = Request<'look'>
export type LookSummary = Result<'look'>
export type FillRequest = Request<'fill'>
export type Filled = Result<'fill'>
export type Held = Result<'collect'>
export type HomeRequest = Request<'bringHome'>
export type Home = Result<'bringHome'>
export type CopyRequest = Request<'copy'>
export type Copied = Result<'copy'>
export type KeptList = Result<'kept'>
export type CleanUpRequest = Request<'cleanUp'>
export type CleanedUp = Result<'cleanUp'>
