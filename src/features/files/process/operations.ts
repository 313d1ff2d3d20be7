/**
 * The operations of the files process, and its IPC messages. Requests and results have schemas, because both cross a
 * process boundary and parts of them come from other machines.
 */
import { z } from 'zod'
import { isErrorCode } from '../../../base/index.ts'
import { gitStateSchema } from './transfer/wire.ts'

const ofTask = { task: z.string(), partOf: z.string().optional() }

/** The tree that a source serves. */
const treeSchema = z.discriminatedUnion('kind', [
  /** The folder of a task, or its snapshot alone for a keeper. */
  z.strictObject({
    kind: z.literal('sent'),
    ...ofTask,
    round: z.string().optional(),
    reader: z.string().optional(),
    isForKeeper: z.boolean().optional(),
  }),
  /** At a keeper: the next result that the owner of a folder lacks. */
  z.strictObject({ kind: z.literal('pending'), copy: z.string(), after: z.string().optional() }),
  /** The results of an execution. */
  z.strictObject({ kind: z.literal('held'), execution: z.string() }),
  /** The results of a running execution so far. */
  z.strictObject({ kind: z.literal('made'), execution: z.string() }),
  /** The complete files in the folder `below` that an execution has made, whether it runs or has ended. */
  z.strictObject({ kind: z.literal('complete'), execution: z.string(), below: z.string() }),
  /** The checkpoints that are kept for a task of this node. */
  z.strictObject({ kind: z.literal('checkpoints'), task: z.string() }),
  /** The results in a keeper's copy that the owner of the folder does not have yet. */
  z.strictObject({ kind: z.literal('gathered'), copy: z.string() }),
  /** A file or folder, for `populi cp`. With `within`, no link is followed out of that folder. Each `reader` gets its own key. */
  z.strictObject({
    kind: z.literal('path'),
    path: z.string(),
    within: z.string().optional(),
    reader: z.string().optional(),
  }),
])
export type Tree = z.infer<typeof treeSchema>

/** How another machine reaches a served tree. The key is 32 random bytes. */
export const servedSchema = z.strictObject({
  id: z.string().regex(/^[\w-]{1,64}$/),
  port: z.int().min(1).max(65_535),
  key: z.string().regex(/^[\w-]{43}$/),
  /** The version of the transfer protocol. Absent: 1. */
  version: z.int().positive().optional(),
})
export type ServedTreeAccess = z.infer<typeof servedSchema>

/** The hosts are tried in parallel, and the first one that answers is used. */
const sourceSchema = z.object({
  ...servedSchema.shape,
  hosts: z.array(z.string()).min(1),
  /** A local port that tunnels to the same source. It is tried last, because it is slower. */
  tunnelPort: z.int().optional(),
})
export type TransferSource = Sent<z.infer<typeof sourceSchema>>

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
  /** The ignore file that excludes the path, such as `.gitignore`. */
  by: z.string().optional(),
  /** Set for large results of earlier commands: the machines whose copies have them. */
  madeOn: z.array(z.string()).optional(),
})

const paths = z.array(z.string())

/** A path that a command created, and that stays on the worker instead of being downloaded. */
export const pathLeftOnWorkerSchema = z.strictObject({
  path: z.string(),
  because: z.enum(['machine', 'kept', 'leads_out', 'too_deep', 'outside']),
})
export type PathLeftOnWorker = z.infer<typeof pathLeftOnWorkerSchema>

export const downloadSummarySchema = z.strictObject({
  files: count,
  bytes: count,
  /** The 20 largest files, largest first. */
  names: paths,
  /** Conflicts, of which both versions are kept in the folder. Without `because`, the file was also changed locally. */
  beside: z.array(
    z.strictObject({
      path: z.string(),
      as: z.string(),
      because: z.enum(['unseen', 'kind', 'steers', 'name']).optional(),
      isCollision: z.boolean().optional(),
    }),
  ),
  /** Conflicts that `beside` does not list. */
  moreBeside: count.optional(),
  /** Text files in which the lines appended by several writers were merged. */
  merged: paths.optional(),
  /** Deleted by the command, but kept here. */
  stayed: paths,
  /** Results that may not be written to their destination paths. */
  refused: paths.optional(),
})

const homeRequest = {
  /** Identifies the folder copy of a pool process, from which results are downloaded repeatedly. */
  poolCopy: z.string().optional(),
  /** The array or group whose later commands see these results. */
  submission: z.string().optional(),
  ...ofTask,
  folder: z.string(),
  /** The origin label used in the names of conflict files, such as `attic-98`. */
  label: z.string(),
  /** The worker. */
  node: z.string().optional(),
}

const idRanges = z.array(z.tuple([z.number(), z.number()]))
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
  stored: z.strictObject(size).optional(),
  disk: z.strictObject({ totalBytes: count, freeBytes: count }),
  /** The free space for more files. Copies that can be evicted count as free. */
  roomBytes: count,
})

export const OPERATIONS = {
  scan: {
    request: z.strictObject({
      task: z.string(),
      folder: z.string(),
      /** The paths of `--with`, relative to the folder, and those that need not exist. */
      also: paths,
      alsoIfThere: paths.optional(),
      keep: paths.optional(),
      /** The first and last ids of the tasks whose results are uploaded whatever their size. */
      after: idRanges.optional(),
      /** A path that the command needs. */
      start: z.string().optional(),
      isDryRun: z.boolean().optional(),
      /** Those tasks in `--after` whose results have reached the folder. */
      delivered: paths.optional(),
      /** The upload usually follows at once, so large files are not copied. */
      startsAtOnce: z.boolean().optional(),
      followsEdits: z.boolean().optional(),
      /** Keeps an existing snapshot that came with the task's hand-over to a keeper. */
      reuses: z.boolean().optional(),
      /** The task uses this snapshot of its pool. */
      snapshot: z.string().optional(),
    }),
    result: z.strictObject({
      ...size,
      leftOut: z.array(leftOutSchema),
      git: gitStateSchema.optional(),
      /** The files that are not in the snapshot. */
      unsaved: z.strictObject(size).optional(),
      hasStart: z.boolean().optional(),
      warnings: paths.optional(),
      after: idRanges.optional(),
    }),
  },
  /** The files that the user most recently changed or deleted since a snapshot, and the first new file. */
  edits: { request: z.strictObject({ task: z.string(), untilUnixMs: z.number() }), result: paths },
  /** The addresses on which the node listens for other nodes. */
  listenOn: { request: z.strictObject({ hosts: z.array(z.string()).readonly() }), result: z.null() },
  /** The node has stopped using this address of another machine. */
  doubtHost: { request: z.strictObject({ host: z.string() }), result: z.null() },
  /** The worker prints `warnings`, and the task record stores them. `newer` is separate: the worker gets that warning from the tree. */
  serve: {
    request: treeSchema,
    result: servedSchema.extend({ warnings: paths.optional(), newer: paths.optional() }),
  },
  stopServing: { request: z.strictObject({ id: z.string() }), result: z.null() },
  fill: {
    request: z.strictObject({
      /** The id of the workspace. */
      workspace: z.string(),
      name: z.string(),
      execution: z.string(),
      from: sourceSchema,
      isMember: z.boolean().optional(),
      /** The earlier execution from whose files this attempt resumes. */
      resumes: z.strictObject({ execution: z.string(), checkpoint: z.string() }).optional(),
    }),
    /** `folder` is absolute, and `bytes` were transferred. */
    result: z.strictObject({
      folder: z.string(),
      ...size,
      git: gitStateSchema.optional(),
      /** Sentences for the user: how the copy differs from the folder as it was submitted. */
      notices: paths.optional(),
    }),
  },
  /** The copy that an earlier attempt of a task with `--restart always` has filled, if there is one. */
  reenter: {
    request: z.strictObject({ execution: z.string() }),
    result: z.strictObject({ folder: z.string(), git: gitStateSchema.optional() }).nullable(),
  },
  /** Lets `execution` share the folder copy of the execution `beside`. */
  join: { request: z.strictObject({ execution: z.string(), beside: z.string() }), result: z.null() },
  /** At a keeper. `wanted` has the folders whose large earlier results are needed. */
  receiveSnapshot: {
    request: z.strictObject({
      task: z.string(),
      copy: z.string(),
      name: z.string(),
      from: sourceSchema,
      wanted: paths,
    }),
    result: z.strictObject({ folder: z.string() }),
  },
  bringPending: {
    request: z.strictObject({ ...homeRequest, from: sourceSchema }),
    result: z.strictObject({ home: downloadSummarySchema, id: z.string() }).nullable(),
  },
  /** Brings a keeper's copy up to date with a snapshot. Results that were not downloaded stay. */
  updateKeeperCopy: {
    request: z.strictObject({
      copy: z.string(),
      name: z.string(),
      from: sourceSchema,
      /** Paths and patterns that unfinished tasks need although the snapshot may lack them. */
      spared: paths,
      /** Folders whose large earlier results are wanted. */
      wanted: paths,
    }),
    result: z.strictObject({ folder: z.string() }),
  },
  /** Downloads a tree of the kind `gathered`. */
  bringGathered: {
    request: z.strictObject({ ...homeRequest, from: sourceSchema }),
    result: z.strictObject({ home: downloadSummarySchema, hash: z.string(), isEmpty: z.boolean() }),
  },
  /** Records that the owner has downloaded the tree with this hash. */
  recordDownloaded: { request: z.strictObject({ copy: z.string(), hash: z.string() }), result: z.null() },
  /** Puts the checkpoints of earlier attempts into the folder `below` of a copy. */
  restore: {
    request: z.strictObject({ execution: z.string(), below: z.string(), from: sourceSchema }),
    result: z.null(),
  },
  collect: {
    /** `hasExited`: the command has closed its files itself. */
    request: z.strictObject({
      execution: z.string(),
      keptMs: count,
      hasExited: z.boolean().optional(),
      /** The checkpoint folder of a command that ended after TERM and needed no KILL. */
      saving: z.strictObject({ below: z.string(), termUnixMs: count }).optional(),
    }),
    /** The files and links that the command made or changed, and at most 100 that it deleted. */
    result: z.strictObject({
      ...size,
      deleted: paths,
      /** New folders without content. */
      folders: count.optional(),
      stays: z.array(pathLeftOnWorkerSchema).optional(),
    }),
  },
  /** Resolves a path of an execution to its current location: in the folder copy, or among the held results. */
  locate: {
    request: z.strictObject({ workspace: z.string(), execution: z.string(), path: z.string() }),
    result: z.string(),
  },
  bringHome: {
    request: z.strictObject({
      ...homeRequest,
      execution: z.string(),
      from: sourceSchema,
      /** Set if the files come from this earlier attempt instead of the task's final result. */
      earlierAttempt: z.number().optional(),
      /** `true`: the command is still running, and its later results may replace these files. `false`: final results of a pool call. */
      isInterim: z.boolean().optional(),
      /** Whether later tasks see the files. By default they see only the result of a task. */
      isLayer: z.boolean().optional(),
      deletes: z.boolean(),
    }),
    result: downloadSummarySchema,
  },
  /** Puts the checkpoints that are kept for a task into the folder `below` of the user's folder. */
  placeCheckpoints: {
    request: z.strictObject({ ...homeRequest, below: z.string() }),
    result: downloadSummarySchema,
  },
  /** Records that the files which `copy` has put at `to` are early versions of a running task's results. */
  recordCopied: {
    request: z.strictObject({ task: z.string(), folder: z.string(), to: z.string() }),
    result: z.null(),
  },
  copy: {
    request: z.strictObject({
      from: sourceSchema,
      to: z.string(),
      /** Names the machine and the path that are copied. */
      source: z.string().optional(),
      /** If the target folder exists, it must be an earlier copy of the source. */
      mustRenew: z.boolean().optional(),
    }),
    /** The changed files and their bytes, excluding bytes that the target already had. */
    result: z.strictObject({ ...size, unchanged: count.optional(), skipped: paths.optional() }),
  },
  /** Posts a served file to a local server. Until `endRelay`, another call with the same `id` resumes the relay. */
  relay: {
    request: z.strictObject({
      id: z.string(),
      from: sourceSchema,
      url: z.string(),
      size: z.int().positive(),
    }),
    /** The server's answer. Without one, the status is 0 and the text names the error of the connection. */
    result: z.strictObject({ status: count, text: z.string() }),
  },
  endRelay: { request: z.strictObject({ id: z.string() }), result: z.null() },
  /** Fetches the checkpoints that differ from those that are kept for the task. @returns the newest one, if any has arrived. */
  syncCheckpoints: {
    request: z.strictObject({ task: z.string(), from: sourceSchema }),
    result: z.string().nullable(),
  },
  /** For submitters of version 0.2: what a running program has finished writing in the folder of its checkpoints. */
  settled: {
    request: z.strictObject({ folder: z.string() }),
    result: z.array(z.strictObject({ name: z.string(), stamp: z.string() })),
  },
  /** For workers of version 0.2: replaces the checkpoint with this name. */
  keepCheckpoint: {
    request: z.strictObject({ task: z.string(), name: z.string(), from: sourceSchema }),
    result: z.null(),
  },
  forget: {
    request: z.union([
      z.strictObject({ task: z.string(), only: z.enum(['snapshot', 'checkpoints']).optional() }),
      /** `isHome`: the results were downloaded, and are moved back into their copy for the next command. */
      z.strictObject({ execution: z.string(), isHome: z.boolean().optional() }),
    ]),
    result: z.null(),
  },
  /** Lists the kept copies and results. `id` names the folder of each. */
  kept: { request: z.strictObject({}), result: keptSchema },
  /** Deletes expired files, and evicts copies if space is short. */
  cleanUp: {
    request: z.strictObject({
      /** Executions that have a copy or are getting one, and the ids of these workspaces. */
      executions: paths,
      workspaces: paths,
      /** Tasks that still need the manifest of their uploaded folder. */
      tasks: paths,
      /** The subset of `tasks` that may still start. */
      unfinished: paths.optional(),
      /** The folders of unfinished tasks. Keeper copies among them are not deleted. */
      folders: paths.optional(),
      /** The number of copies to delete even if there is enough free space. */
      copiesMin: count,
    }),
    /** The number and size of the deleted copies, and the executions whose results expired unfetched. */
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

export type ScanRequest = Request<'scan'>
export type ScanSummary = Result<'scan'>
export type FillRequest = Request<'fill'>
export type FilledWorkspace = Result<'fill'>
export type CollectedResults = Result<'collect'>
export type ResultDownloadRequest = Request<'bringHome'>
export type DownloadSummary = Result<'bringHome'>
export type CopyRequest = Request<'copy'>
export type CopySummary = Result<'copy'>
export type KeptList = Result<'kept'>
export type CleanUpRequest = Request<'cleanUp'>
export type CleanUpSummary = Result<'cleanUp'>

const call = z.int().min(0)

/** A message from the node to the files process. `request` is validated by the schema of its operation. */
export const filesIpcRequestSchema = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('call'),
    call,
    operation: z.custom<OperationName>((name) => typeof name === 'string' && Object.hasOwn(OPERATIONS, name)),
    request: z.unknown(),
  }),
  z.strictObject({ kind: z.literal('abort'), call }),
])
export type FilesIpcRequest = z.infer<typeof filesIpcRequestSchema>

/** A message from the files process to the node. */
export const filesIpcResponseSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('progress'), call, progress: progressSchema }),
  z.strictObject({ kind: z.literal('result'), call, result: z.unknown() }),
  z.strictObject({
    kind: z.literal('error'),
    call,
    error: z.strictObject({ code: z.string().refine(isErrorCode), message: z.string(), hint: z.string() }),
  }),
])
export type FilesIpcResponse = z.infer<typeof filesIpcResponseSchema>
