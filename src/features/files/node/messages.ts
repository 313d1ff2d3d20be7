/** The node-to-node requests that coordinate file transfers. The content itself flows between the nodes' files processes. */

import { z } from 'zod'
import { bytesSchema, LIMITS, SERVER_KEY_PATTERN } from '../../../base/index.ts'
import {
  EMPTY_OBJECT_SCHEMA,
  peerErrorSchema,
  peerRequest,
  type StreamKind,
} from '../../../node/peers/index.ts'
import { ADMIN, ALL, EXECUTING_ROLES, type Roles, SUBMITTING_ROLES } from '../../../node/roles/index.ts'
import { resultSummarySchema } from '../../../task/index.ts'
import { progressSchema, servedTreeAccessSchema } from '../process/index.ts'
import { storedFilesViewSchema } from '../spec.ts'

const id = z.string().min(1).max(LIMITS.idBytesMax)
/** A path as the user entered it, not yet resolved. */
const path = z.string().max(LIMITS.copyPathCharsMax)

/** A single file name without slashes, because it is joined into a path. */
const name = z
  .string()
  .max(LIMITS.fileNameBytesMax)
  .regex(/^(?!\.{0,2}$)[^/\0]+$/)

/** A path that cannot leave its folder through `..`. */
const inside = path.refine((text) => !text.split('/').includes('..'), 'must not lead out of the folder')

/** Asks where a task's file is on the worker. One leading `../` is allowed, because commands may write next to their folder. */
const locateRequest = z.object({
  workspace: id,
  execution: id,
  owner: id.optional(),
  path: path.refine(
    (text) => inside.safeParse(text.replace(/^\.\.\//, '')).success,
    'must not lead out of the copy',
  ),
})
export type LocateRequest = z.output<typeof locateRequest>

/** The hello of a transfer, or the reply to it. */
const opening = bytesSchema.refine(({ length }) => length <= LIMITS.inlineOpeningBytesMax).optional()

/** Asks for the files outside `--checkpoint` instead. */
const others = z.literal(true).optional()

const treeRequest = z.discriminatedUnion('kind', [
  /** The input folder of a task that the serving node submitted. `ended` lists finished executions whose end reports may still be in transit. */
  z.object({
    kind: z.literal('sent'),
    task: id,
    ended: z.array(id).max(LIMITS.folderCopiesMax).optional(),
  }),
  /** The same while the task or array waits, with the results that have arrived so far. */
  z.object({ kind: z.literal('ahead'), task: id }),
  /** The next result that a keeper holds for the requester's folder. `after` is the id of the last result that the requester saved. */
  z.object({ kind: z.literal('pending'), workspace: id, after: id.optional() }),
  /** The results of a finished execution, stored on its worker. */
  z.object({ kind: z.literal('held'), execution: id, isHome: z.boolean().optional() }),
  /** The files that a running execution has created or changed so far. */
  z.object({ kind: z.literal('made'), execution: id }),
  /** The complete checkpoints of an execution. */
  z.object({ kind: z.literal('complete'), execution: id, below: inside, others }),
  /** The checkpoints that the serving node stores for a task that it submitted. */
  z.object({ kind: z.literal('checkpoints'), task: id, others }),
  /** A file or folder on the serving node. `copy` is the id of the `populi cp` operation. */
  z.object({ kind: z.literal('path'), path, copy: id }),
])
export type TreeRequest = z.output<typeof treeRequest>
export type PathRequest = Extract<TreeRequest, { kind: 'path' }>

const serveAnswer = z.object({
  ...servedTreeAccessSchema.shape,
  /** Only for a `path` request: the source's base name, and whether it is a folder. */
  name: name.optional(),
  isFolder: z.boolean().optional(),
  /** Only for a task's input folder: `warnings` go to the task's output, and `resumes` is the earlier execution whose files are restored. */
  warnings: z.array(z.string()).max(LIMITS.folderWarningsMax).optional(),
  resumes: id.optional(),
  /** In place of `resumes`: the attempt begins with the other files that are stored with the task's checkpoints. */
  hasOthers: z.literal(true).optional(),
  /** Only for complete checkpoints: an id that changes when the other files have to be fetched again. */
  save: id.optional(),
  opening,
})
export type ServeAnswer = z.output<typeof serveAnswer>

const copyRequest = z.object({
  id,
  /** The peer id of the source node. */
  from: id,
  path,
  to: path,
  /** The destination path, as returned in an earlier answer. */
  place: path.optional(),
})
export type CopyJob = z.output<typeof copyRequest>

const copyAnswer = z.object({
  place: path.optional(),
  progress: progressSchema.optional(),
  /** The copy is paused because the source node is unreachable. */
  isWaiting: z.boolean(),
  missingPath: z.string().max(LIMITS.missingPathCharsMax).optional(),
  /** The amount that was transferred. It is absent while the copy runs, and after a failure. */
  copied: progressSchema.pick({ files: true, bytes: true }).optional(),
  /** Set on success: `unchanged` counts the files that were already up to date, and `skipped` lists the paths that cannot be copied. */
  unchanged: z.int().min(0).optional(),
  skipped: z.array(path).max(LIMITS.namedPathsMax).optional(),
  warnings: z.array(z.string()).max(LIMITS.folderWarningsMax).optional(),
  warningCodes: z.array(id).max(LIMITS.folderWarningsMax).optional(),
  error: peerErrorSchema.optional(),
})
export type CopyAnswer = z.output<typeof copyAnswer>

/** The roles that may ask for each kind of tree. */
export const ROLES_BY_TREE_KIND = {
  /** The folder and the checkpoints that the worker of a task needs. */
  sent: EXECUTING_ROLES,
  ahead: EXECUTING_ROLES,
  checkpoints: EXECUTING_ROLES,
  /** The results and checkpoints of a task, for its submitter. */
  held: SUBMITTING_ROLES,
  made: SUBMITTING_ROLES,
  complete: SUBMITTING_ROLES,
  pending: ADMIN,
  /** Any file, for `populi cp`. */
  path: ADMIN,
  /** A path that the serving machine's own user is sending to the requester, so any role may fetch it. */
  'given path': ALL,
} as const satisfies Record<string, Roles>

/** Asks a node to make a file tree available for download. */
export const SERVE_FILE_TREE = peerRequest('files.serve', {
  roles: ALL,
  isIdempotent: true,
  input: treeRequest.and(z.object({ hello: opening })),
  output: serveAnswer,
})
/** Confirms that the requesting node has received the files. */
export const RELEASE_FILE_TREE = peerRequest('files.release', {
  roles: ALL,
  input: treeRequest,
  output: EMPTY_OBJECT_SCHEMA,
})
/** Asks a worker to count results that it has reported as uncollected. */
export const COLLECT_RESULTS = peerRequest('files.collect', {
  roles: SUBMITTING_ROLES,
  isIdempotent: true,
  input: z.object({ execution: id }),
  output: resultSummarySchema,
})
/** Asks a worker for the absolute location of a path in an execution's folder. */
export const LOCATE_TASK_PATH = peerRequest('files.locate', {
  roles: ADMIN,
  input: locateRequest,
  output: z.object({ path }),
})
/** Sent to the target node of `populi cp`. Repeating the request polls the progress. */
export const START_OR_POLL_COPY = peerRequest('files.copy', {
  roles: ADMIN,
  isIdempotent: true,
  input: copyRequest,
  output: copyAnswer,
})
export const END_COPY = peerRequest('files.end_copy', {
  roles: ADMIN,
  input: z.object({ id }),
  output: EMPTY_OBJECT_SCHEMA,
})
/** Deletes the copy of a server, and with `hasImage` its volumes. */
export const DELETE_SERVER_DATA = peerRequest('files.delete_server', {
  roles: ADMIN,
  input: z.object({ server: z.string().regex(SERVER_KEY_PATTERN), hasImage: z.boolean() }),
  output: EMPTY_OBJECT_SCHEMA,
})
/** Asks which folders and results a node keeps. */
export const LIST_KEPT_FILES = peerRequest('files.kept', {
  roles: ADMIN,
  input: z.object({ deletes: z.boolean() }),
  output: storedFilesViewSchema,
})

/** A stream to the files process, which authenticates its clients itself. */
export const FILES_STREAM: StreamKind = { name: 'files', roles: ALL, header: 'populi-files-tls' }
