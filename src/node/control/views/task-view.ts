/** User-facing views of tasks, and the requests that create and control tasks. */

import { z } from 'zod'
import {
  LAUNCHER_FIELDS,
  LIMITS,
  type NodeId,
  type PeerId,
  TASK_STATES,
  type TaskId,
  taskRequirementsSchema,
} from '../../../base/index.ts'
import { sizeOfRanges } from '../../../base/values/index.ts'
import {
  absent,
  count,
  leaseIdField,
  list,
  nodeIdField,
  number,
  optional,
  requestedUnixMs,
  taskIdField,
  text,
  unixMsField,
} from './fields.ts'

export type TaskState = (typeof TASK_STATES)[number]

export const taskState = z.enum(TASK_STATES)
const fallback = z.enum(['local', 'none', 'wait'])

const filesCount = { files: count, bytes: count }

/** The download state of the files that the command created or changed in the uploaded folder. */
const downloadStateSchema = z.object({
  /** `home`: downloaded. `kept`: held on the node until `populi files ID --get`. `waiting`: downloaded as soon as possible. */
  state: z.enum(['home', 'kept', 'waiting']),
  ...filesCount,
  /** The names of the 20 largest files. */
  names: list(text),
  /**
   * Conflicting results, saved under another name next to the user's file. `because` is `unseen` if the command never saw that file,
   * `kind` if it replaced a file with a folder or vice versa, `steers` if populi or git reads the file, `name` if the file system cannot
   * distinguish the name from another result's, and absent if the file also changed locally. `isCollision`: the existing file is another
   * command's result.
   */
  beside: list(
    z.object({ path: text, as: text, because: optional(text), isCollision: optional(z.boolean()) }),
  ),
  /** Text files to which others also appended lines, merged to contain all of those lines. */
  merged: optional(list(text)),
  /** Conflicts that `beside` does not list. */
  moreBeside: optional(count),
  /** Results that were not written, because they would land in a repository or in a data directory. */
  refused: optional(list(text)),
  /** Files that the command deleted but that still exist locally. */
  stayed: list(text),
  /** When this state was reached. */
  atUnixMs: optional(unixMsField),
  /** Why the files have not been downloaded yet. */
  error: optional(z.object({ code: text, message: text, hint: text })),
})
export type DownloadStateView = z.infer<typeof downloadStateSchema>

/** A file or subfolder that is excluded from the upload. */
const leftOutSchema = z.object({
  path: text,
  bytes: optional(count),
  because: z.enum(['machine', 'ignored', 'leads_out', 'special', 'name']),
  /** The ignore file that excludes the path. */
  by: optional(text),
  /** For a large result of an earlier command: the only machines on which it is available to commands. */
  madeOn: optional(list(text)),
})
export type ExcludedPathView = z.infer<typeof leftOutSchema>

/** The files that are uploaded with the command, and those that are left out. */
const sentFolderSchema = z.object({
  ...filesCount,
  leftOut: list(leftOutSchema),
  /** Files that are not in the snapshot of the task, and are sent as they are at the time of the upload. */
  unsaved: optional(z.object(filesCount)),
  /** Human-readable warnings about how the task's files will differ from what the user may expect. */
  warnings: optional(list(text)),
})

/** Progress of an image pull on the worker. `line` is the container engine's latest output line. */
const pullSchema = z.object({ image: text, engine: text, line: text })

/** Progress of a file transfer: `out` is the upload to the worker, `home` the download of results. */
const filesMovedSchema = z.object({
  way: z.enum(['out', 'home']),
  ...filesCount,
  filesTotal: count,
  bytesTotal: count,
})
export type FileTransferProgress = z.infer<typeof filesMovedSchema>

export const taskSchema = z.object({
  taskId: taskIdField,
  /** For a call of a function: the name of the function. */
  argv: list(text),
  /** The name that the user gave the task. */
  name: optional(text),
  /** An attached task ends with the command that started it. A detached task (`populi submit`) goes on without one. */
  attached: z.boolean(),
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  /** For a group: its task on each machine, by rank. Empty while the group waits. */
  members: optional(list(z.object({ taskId: taskIdField, node: nodeIdField }))),
  ...LAUNCHER_FIELDS,
  /** The array or group that this task belongs to. */
  partOf: optional(taskIdField),
  /** For an array: counts of its members. Only the single-task view includes `running` and `away` (bound to an unreachable machine). */
  array: optional(
    z.object({
      size: count,
      completed: count,
      failed: count,
      unfinished: count,
      running: optional(count),
      away: optional(count),
    }),
  ),
  /** The machine that manages the task. Absent if that is the answering machine. */
  submitter: optional(nodeIdField),
  /** For a task handed to a keeper: the machine on which the user submitted it. */
  typedOn: optional(nodeIdField),
  /** The source of this view if it is not the submitter's journal: the `worker`, the `history`, or the `note` of a hand-over. */
  source: optional(z.enum(['worker', 'history', 'note'])),
  /** A human-readable description of what the task waits for: another task, a retry, or its member tasks. */
  waits: optional(text),
  pull: optional(pullSchema),
  /** Why the task is bound to its node, as a code such as `named_node`. It then needs no lease authority, and does not move. */
  bound: optional(text),
  /** Since when the node of a bound task has been out of reach. */
  awaySinceUnixMs: optional(unixMsField),
  /** The name of the schedule that started the task. */
  schedule: optional(text),
  /** The name of the model for which the task is the server or a helper. */
  model: optional(text),
  /** The source of each secret, by name: `shell`, `store`, the path of an env file, or empty if the secret cannot be read again. */
  secrets: optional(z.record(text, text).readonly()),
  /** Whether the command has a terminal. */
  terminal: optional(z.boolean()),
  /** A code of the reason vocabulary: why the task is where it is. */
  reason: absent(text),
  createdUnixMs: unixMsField,
  endedUnixMs: absent(unixMsField),
  exitCode: absent(number),
  signal: absent(text),
  /** A human-readable reason why the task could not run or was stopped. */
  error: absent(text),
  /** The code of `error` when the command could not be started, such as `exec.not_found`. */
  errorCode: optional(text),
  /** Processes that were killed because they were still running when the command exited. */
  left: optional(list(z.object({ pid: number, command: text }))),
  /** Resource usage of the last attempt. For an array: the CPU time of all members, and the highest peaks among them. A peak is missing if the command was too short to measure it. */
  usage: optional(
    z.object({ cpuMs: count, peakMemoryMib: optional(count), peakGpuMemoryMib: optional(count) }),
  ),
  /** The task has ended, but nothing proves that all of its processes have. `error` names them, if they are known. */
  mayBeRunning: optional(z.literal(true)),
  /**
   * In the reply to `submit`: why the task stops if this node sleeps or is off. It runs here, it is queued here, or the voters have no
   * majority without this node, so that its lease cannot be renewed.
   */
  needsThisNode: optional(z.enum(['runs_here', 'waits_here', 'only_voter'])),
  /** In the answer to `submit`: why no keeper has taken a task that needs this machine. */
  noKeeper: optional(text),
  /** With `only_voter`: if this node sleeps for longer than this, the worker must stop the task. */
  endsWithinMs: optional(count),
  /** The folder that is uploaded with the command. */
  folder: optional(
    z.object({
      path: text,
      /** In the answer to `submit`. */
      sent: optional(sentFolderSchema),
      /** True if `home` describes the download into the keeper's copy of the folder. */
      isCopy: optional(z.boolean()),
      /** Whether the task was submitted with `--delete`. */
      deletes: optional(z.boolean()),
      /** The subfolder in which the command starts. */
      inside: optional(text),
      /** Present during an upload or download. */
      moved: optional(filesMovedSchema),
      home: optional(downloadStateSchema),
      /** The commit that was checked out, and whether tracked files differed from it. */
      git: optional(z.object({ commit: text, isDirty: z.boolean() })),
      /** The newest checkpoint that this node has fetched. `home` is set once the checkpoints were put into the folder. */
      checkpoint: optional(
        z.object({ path: text, atUnixMs: unixMsField, home: optional(downloadStateSchema) }),
      ),
      /**
       * Files not yet downloaded from the last interrupted attempt, if the task ended without other results. For an array: the files of
       * its members, of which `expected` will deliver theirs automatically.
       */
      unfetched: optional(z.object({ node: nodeIdField, ...filesCount, expected: optional(count) })),
      /** Human-readable warnings about how the attempts' files differed from what the user may expect. */
      warnings: optional(list(text)),
      /** Id ranges (first, last) of the tasks whose results this task receives through `--after`. */
      after: optional(list(z.tuple([number, number]).readonly())),
      /** Files that the command wrote but that are not downloaded. `because` is `machine`, `kept`, `leads_out`, `too_deep` or `outside`. */
      stays: optional(list(z.object({ path: text, because: text }))),
    }),
  ),
})
export type TaskView = z.infer<typeof taskSchema>

export const tasksSchema = list(taskSchema)

const stateFields = {
  atUnixMs: unixMsField,
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  reason: absent(text),
  /** One human-readable sentence. */
  detail: absent(text),
}

export const taskDetailSchema = taskSchema.extend({
  history: list(z.object(stateFields)),
  /** The task's history in the five run states of the legacy HTTP contract. */
  runs: list(
    z.object({
      state: z.enum(['start', 'cancel_requested', 'cancelled', 'complete', 'error']),
      atUnixMs: unixMsField,
    }),
  ),
  /** From the first request to cancel to the end of the task. */
  cancelLatencyMs: absent(number),
  demand: taskRequirementsSchema,
  /** The kind of connection to the node of the task. */
  surface: optional(z.enum(['local', 'lan', 'overlay', 'cloud'])),
  fallback,
  timeoutMs: absent(number),
  deadlineUnixMs: absent(unixMsField),
  traceparent: absent(text),
  /** How many times the task was offered to a node, including this node. */
  attempts: count,
  /** How often a process was started for the task, as far as this node was told. */
  starts: count,
  finalResults: count,
  /** Results that were refused because a newer attempt had replaced theirs. */
  refusedResults: count,
  /** The name of the newest attempt's execution at its node. */
  execution: optional(text),
  /** Attempts that were given up, and whose output or files are kept apart from those of the task. */
  earlierAttempts: optional(
    list(
      z.object({
        attempt: count,
        node: nodeIdField,
        /** A human-readable description of how the attempt ended. Absent until its node has reported the end. */
        end: optional(text),
        exitCode: optional(number),
        files: optional(z.object(filesCount)),
        /** Set once the files were fetched or deleted. */
        home: optional(downloadStateSchema),
      }),
    ),
  ),
  /** The total size of the task's output. */
  outputBytes: count,
  /** The size of the most recent output that this node still stores. */
  outputBytesKept: count,
})
export type TaskDetailView = z.infer<typeof taskDetailSchema>

interface OutputEvent {
  readonly type: 'output'
  readonly stream: 'stdout' | 'stderr'
  readonly chunk: Uint8Array
}

/** The events of `run` that are sent as JSON. Output is sent in separate raw frames. */
export const runEventSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('state'), taskId: taskIdField, ...stateFields }),
  /** If `isNodeStopping` is set, a cancellation may have been caused by the node's shutdown rather than by a user. */
  z.object({ type: z.literal('result'), task: taskSchema, isNodeStopping: optional(z.boolean()) }),
  /** The files that are uploaded with the command, and those that are left out. */
  sentFolderSchema.extend({ type: z.literal('folder') }),
  filesMovedSchema.extend({ type: z.literal('files') }),
  pullSchema.extend({ type: z.literal('pull') }),
  /** The command has read this many bytes of its standard input in all. */
  z.object({ type: z.literal('input'), readBytes: count }),
  /** The node has an older version, which passes no standard input to commands. */
  z.object({ type: z.literal('input-unused'), node: nodeIdField }),
])
export type RunEvent = z.infer<typeof runEventSchema> | OutputEvent

/** The only JSON event of `logs`: this many bytes before the next output are no longer stored. */
export const logEventSchema = z.object({
  type: z.literal('missing'),
  bytes: count,
  /** The byte offset at which the output starts. Sent if the request has `tellsPosition`. */
  position: optional(count),
  /** Set when the worker answers: the unreachable machine to which it has already sent the missing bytes. */
  keptOn: optional(nodeIdField),
})
export type LogEvent = z.infer<typeof logEventSchema> | OutputEvent

/** The kernel ends arguments and variables at NUL. */
const withoutNul = text.regex(/^[^\0]*$/, 'must not contain NUL')
const variableName = text.regex(/^[^=\0]+$/, 'must not be empty nor contain "=" or NUL')

export const secretName = text.regex(/^[A-Za-z_]\w*$/).max(LIMITS.secretNameCharsMax)
export const secretValue = withoutNul
const secretValues = optional(z.record(secretName, secretValue).readonly())

const side = count.max(LIMITS.terminalSideMax)
export const windowSchema = z.object({ columns: side, rows: side })
export type WindowSize = z.infer<typeof windowSchema>

const indicesSchema = z
  .array(
    z
      .tuple([count, count])
      .refine(([first, last]) => first <= last, 'must rise')
      .readonly(),
  )
  .min(1)
  .refine((ranges) => sizeOfRanges(ranges) <= LIMITS.arrayMembersMax, 'has too many members')
  .readonly()

const arraySchema = z
  .object({
    indices: indicesSchema,
    /** How many array members may run at once. Absent: as many as free resources allow. */
    atOnce: optional(count.min(1).max(LIMITS.arrayAtOnceMax)),
    /** For each index from 1, the text that replaces `{}` in the command. */
    lines: optional(z.array(withoutNul.min(1)).max(LIMITS.arrayMembersMax).readonly()),
    /** For each index from 1, the node that runs that array member. */
    machines: optional(z.array(nodeIdField).max(LIMITS.arrayAtOnceMax).readonly()),
  })
  .refine(
    ({ indices, lines, machines }) =>
      [lines, machines].every(
        (all) => all === undefined || indices.every(([first, last]) => first >= 1 && last <= all.length),
      ),
    'has an index without a line or machine',
  )

export const runRequestSchema = z.object({
  /** The task's name in lists, which other machines can see. Absent: they see the program's name. */
  name: optional(withoutNul.min(1).max(LIMITS.taskNameCharsMax)),
  /** Program and arguments; at least one. */
  argv: z
    .array(withoutNul)
    .min(1)
    .refine((argv) => argv[0] !== '', 'the program has no name')
    .readonly(),
  /** Absent: the home folder of the worker's account. */
  cwd: absent(withoutNul),
  /** Added to the environment of commands on the worker. */
  env: z.record(variableName, withoutNul).readonly(),
  /** Further variables, with the source of each value: `store` for `populi secret`, `shell`, or the path of an env file. */
  secrets: optional(z.record(secretName, withoutNul).readonly()),
  /** The values of the secrets that are not in this node's store. They are never written to a record. */
  secretValues,
  /** Run on this node and on no other. Absent: on any eligible other node, else here. */
  on: absent(text),
  /** The command runs on this many machines at once. `on` then names them, separated by commas. */
  machines: optional(count.min(2).max(LIMITS.groupMachinesMax)),
  ...LAUNCHER_FIELDS,
  /** The task's hardware requirements and queueing options. */
  demand: optional(taskRequirementsSchema),
  /** GPU quota: the task is refused if unfinished tasks of sessions starting with `prefix` would then exceed `max` GPUs. Only for `submit`. */
  sessionGpus: optional(z.object({ prefix: text, max: count })),
  /** The command is ended after running for this long. */
  timeoutMs: absent(z.int().positive().max(LIMITS.commandTimeoutMsMax)),
  /**
   * If the chosen node cannot finish the task: `local` runs it here, `none` fails it, `wait` waits. If absent, the task
   * may be bound to its node.
   */
  fallback: optional(fallback),
  /** `submit` answers only when the task has started or has to wait, so that the answer says which machines it needs. */
  awaitsStart: optional(z.boolean()),
  /** The machine that becomes the submitter, or `here`. Absent: one is chosen if this machine sleeps. Only for `submit`. */
  keeper: optional(text.min(1).max(LIMITS.idBytesMax)),
  /** The W3C Trace Context of the caller. Without a valid one, a trace begins with the task. */
  traceparent: optional(text.max(LIMITS.traceparentCharsMax)),
  /** The task is not started after this time, and is stopped if it is still running then. */
  deadlineUnixMs: optional(requestedUnixMs),
  /** How often a command that fails is repeated. This field and the next are only for `submit`. */
  retries: optional(count.max(LIMITS.retriesMax)),
  /** Tasks of this node that must succeed first. With `anyEnd`, any outcome is enough. */
  after: optional(
    z
      .array(z.object({ taskId: taskIdField, anyEnd: z.boolean() }))
      .max(LIMITS.dependenciesMax)
      .readonly(),
  ),
  array: optional(arraySchema),
  /** The caller will stream standard input through the separate `input` call. Only for `run`. */
  input: optional(z.boolean()),
  /** Runs the command in the folder and environment of another task. The value is `execution` from that task's detailed view. */
  inside: optional(text.max(LIMITS.idBytesMax)),
  /** The command gets a terminal for these of its streams, and starts only once. Only for `run`. */
  terminal: optional(windowSchema.extend({ streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])).min(1) })),
  /** A folder of this machine that is uploaded with the command. Files that the command makes or changes in it are downloaded. */
  folder: optional(
    z.object({
      path: withoutNul.min(1),
      /** Paths in the folder that are uploaded even if a `.gitignore` excludes them. */
      also: z.array(withoutNul).readonly(),
      /** Like `also`, but the paths need not exist. */
      alsoIfThere: optional(z.array(withoutNul).readonly()),
      /** Paths in the folder that stay on the worker: they are not uploaded, deleted or downloaded. */
      keep: optional(z.array(withoutNul.min(1)).max(LIMITS.keptPathsMax).readonly()),
      /** Where in the folder the command starts. Absent: in the folder itself. */
      inside: optional(withoutNul.min(1)),
      /** A shell command that prepares the worker's copy. It reruns when the command or one of the `when` files has changed. */
      setup: optional(z.object({ run: withoutNul.min(1), when: z.array(withoutNul).readonly() })),
      /** The path within the folder where the command writes its checkpoints. */
      checkpoint: optional(withoutNul.min(1)),
      /** Whether files that the command deletes are deleted here as well. */
      deletes: z.boolean(),
      /** Each attempt and array member gets the folder's current contents instead of a snapshot. */
      followsEdits: optional(z.boolean()),
      /** Array members on the same machine share one copy of the folder. */
      isShared: optional(z.boolean()),
      /** A snapshot id from `POST /v1/snapshots`. Tasks that use it get the same files, as array members do. Only for `run`. */
      snapshot: optional(taskIdField),
    }),
  ),
})
export type RunRequest = z.infer<typeof runRequestSchema> & {
  /** Set by `run` and `submit` themselves. */
  readonly attached?: boolean | undefined
  readonly mayBind?: boolean | undefined
  /** Set by the node for the server or a helper of this model. */
  readonly model?: string | undefined
  /** Set by a keeper: the machine on which the user submitted the task. */
  readonly typedOn?: NodeId | undefined
  /** Set by a keeper: identifies the original of which `folder` is a copy. */
  readonly copyOf?: { readonly owner: PeerId; readonly workspace: string } | undefined
  /** Ids assigned before the task exists: because its folder is scanned first, or by the machine that hands the task over. */
  readonly names?: { readonly taskId: TaskId; readonly idempotencyKey: string } | undefined
  /** The tasks named in `--after`, when they may belong to other machines. */
  readonly tasksBefore?: readonly TaskView[] | undefined
  /** The size of `folder`, after a scan of it. */
  readonly folderBytes?: number | undefined
  /** Further facts about `folder` for the record of the task. */
  readonly folderSeen?:
    | {
        readonly git?: { commit: string; isDirty: boolean } | undefined
        readonly after?: readonly (readonly [number, number])[] | undefined
      }
    | undefined
}

export const retryRequestSchema = z.object({ onlyFailed: z.boolean(), secretValues })
export type RetryRequest = z.infer<typeof retryRequestSchema>

/** `force`: the task ends even if its node does not confirm that. `interrupt`: the command gets SIGINT first, and time to save. */
export const cancelOptionsSchema = z.object({
  force: optional(z.boolean()),
  interrupt: optional(z.boolean()),
})
export type CancelOptions = z.infer<typeof cancelOptionsSchema>

/** The task id is in the call's URL path. */
export const logRequestSchema = z.object({
  /** The output of this earlier attempt alone. */
  attempt: optional(count),
  /** For an array: the output of all members in their order, instead of the list of their results. Its `tail` can only be a position. */
  members: optional(z.boolean()),
  /** With `members`: each line begins with the name of its member. */
  labels: optional(z.boolean()),
  follow: z.boolean(),
  /** Makes the first event report the output's start position, so that the reader can resume on another machine. */
  tellsPosition: optional(z.boolean()),
  /** Only the newest part, or what follows after a position. Absent: everything that is kept. */
  tail: absent(
    z.union([
      z.object({ lines: count.max(LIMITS.tailLinesMax) }),
      z.object({ bytes: count }),
      z.object({ from: count }),
    ]),
  ),
})
export type LogRequest = z.infer<typeof logRequestSchema>
