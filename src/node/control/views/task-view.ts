/** User-facing views of tasks, and the requests that create and control tasks. */

import { z } from 'zod'
import {
  CLUSTER_LAUNCHER_FIELDS,
  downloadStateSchema,
  exportedVariablesSchema,
  fixedDatasetsSchema,
  imageBuildSchema,
  LIMITS,
  type NodeId,
  type PeerId,
  pathWatchSchema,
  pythonEnvironmentSchema,
  TASK_STATES,
  type TaskId,
  taskRequirementsSchema,
} from '../../../base/index.ts'
import { countNumbersInRanges, GRID_NAME_PATTERN } from '../../../base/values/index.ts'
import {
  absent,
  count,
  leaseIdField,
  list,
  nodeIdField,
  number,
  optional,
  taskIdField,
  text,
  unixMsField,
  unixMsInputSchema,
} from './fields.ts'

export type TaskState = (typeof TASK_STATES)[number]

export const taskState = z.enum(TASK_STATES)
const fallback = z.enum(['local', 'none', 'wait'])

const filesCount = { files: count, bytes: count }
/** With `isUncollected`, a worker has not counted all of them. */
const resultsCount = { ...filesCount, isUncollected: optional(z.boolean()) }

/** A file or subfolder that is excluded from the upload. */
export const leftOutSchema = z.object({
  path: text,
  bytes: optional(count),
  because: z.enum(['machine', 'ignored', 'leads_out', 'special', 'name']),
  /** It is a folder, or a link to one. */
  isFolder: optional(z.boolean()),
  /** The ignore file that excludes the path. */
  by: optional(text),
  /** Set if the path is a large result of an earlier command: the machines that have it. Commands can use it only there. */
  madeOn: optional(list(text)),
  /** The path is left out for the first time, and a command may need it. */
  isNew: optional(z.boolean()),
})
export type ExcludedPathView = z.infer<typeof leftOutSchema>

/** The files that are uploaded with the command, and those that are left out. */
const sentFolderSchema = z.object({
  ...filesCount,
  leftOut: list(leftOutSchema),
  /** The number and size of files that are not in the task's snapshot. They are uploaded with whatever content they have at upload time. */
  unsaved: optional(z.object(filesCount)),
  /** Human-readable warnings about how the task's files will differ from what the user may expect. */
  warnings: optional(list(text)),
  /** The code of each warning (docs/reference/notices.md). */
  warningCodes: optional(list(text)),
})

/** The worker that prepares a task which still waits. */
const preparer = { node: optional(nodeIdField) }

/** Progress of an image pull or a package installation on the worker. `line` is the latest output line of `engine`. */
const pullSchema = z.object({ image: text, engine: text, line: text, ...preparer })

/** Progress of a file transfer: `out` is the upload to the worker, `home` the download of results. */
const filesMovedSchema = z.object({
  way: z.enum(['out', 'home']),
  ...filesCount,
  filesTotal: count,
  bytesTotal: count,
  ...preparer,
})
export type FileTransferProgress = z.infer<typeof filesMovedSchema>

const numberRanges = list(z.tuple([count, count]).readonly())

export const taskSchema = z.object({
  taskId: taskIdField,
  /** The program and its arguments. For a function task, the function's name. */
  argv: list(text),
  /** The name that the user gave the task. */
  name: optional(text),
  /** Such as `job`, `shell`, `server` or `connection` (docs/reference/tasks.md). */
  kind: optional(text),
  /** True if the task ends when the CLI command that started it exits. False for a detached task (`populi submit`). */
  attached: z.boolean(),
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  /** For a multi-machine task: the subtask on each machine, ordered by rank. Empty while the task is queued. */
  members: optional(list(z.object({ taskId: taskIdField, node: nodeIdField }))),
  ...CLUSTER_LAUNCHER_FIELDS,
  /** The array or group that this task belongs to. */
  partOf: optional(taskIdField),
  /** For a member of `--grid`, or its retry: its values, by name. */
  values: optional(z.record(text, text).readonly()),
  /** For a task array: its member counts by state. `running` and `away` (bound to an unreachable machine) may be absent from lists. */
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
  /** For a task array: the numbers of its members, and of those that have ended without success. Absent if these are too many ranges. */
  numbers: optional(z.object({ all: numberRanges, failed: numberRanges })),
  /** The machine that manages the task. Absent if that is the answering machine. */
  submitter: optional(nodeIdField),
  /** Set if the task was handed to another machine (its keeper) to manage: the machine on which the user submitted it. */
  typedOn: optional(nodeIdField),
  /** Set if this data is not from the submitter's journal: it is from the `worker`, the task `history`, or the record of a hand-over (`note`). */
  source: optional(z.enum(['worker', 'history', 'note'])),
  /** A human-readable description of what the task waits for: another task, a retry, or its member tasks. */
  waits: optional(text),
  /** Set while the task is in the queue. The highest priority starts first. */
  priority: optional(count),
  /** Set while a task with `--preempt` is in the queue. */
  preempts: optional(z.boolean()),
  /** The machine that `--on` names, while the task is in the queue. */
  queuedFor: optional(text),
  /** Whether `populi queue --hold` keeps the task, or further members of the array, from starting. */
  isHeld: optional(z.boolean()),
  /** The machine from which a user has cancelled the task, unless the task was typed there. */
  cancelledBy: optional(nodeIdField),
  /** The task that `populi retry` has repeated with this one. */
  retryOf: optional(taskIdField),
  /** The task that `populi retry` has put in the place of this one, while it waited. */
  successor: optional(taskIdField),
  /** In the reply to `submit`: the unfinished task of the same server, which stops for this one. */
  replaced: optional(taskIdField),
  /** In the reply to `cancel`: the tasks that are cancelled too, because they come after this one. */
  dependents: optional(list(z.object({ taskId: taskIdField, name: text }))),
  /** In the reply to `retry`: the tasks that the new one comes after, which repeat those in the old one's `--after`. */
  afterRetries: optional(list(taskIdField)),
  /** In the reply to `retry`: the task whose states of data sets the new one keeps, although they are older than those retries. */
  keepsDataOf: optional(taskIdField),
  /** Whether the task was submitted with `--restart always`. */
  restartsAlways: optional(z.boolean()),
  /** The key of a server whose data stays on its machine. All of its tasks have the same. */
  server: optional(text),
  pull: optional(pullSchema),
  /** Set if the task is bound to its node, so that it needs no lease and cannot move. The value is a reason code, such as `named_node`. */
  bound: optional(text),
  /** For a task bound to its node: when that node became unreachable. */
  awaySinceUnixMs: optional(unixMsField),
  /** Names the two machines between which the task lacks a network path, or which speak different protocols. */
  missingPath: optional(text),
  /** Set if the command was started more than once: how often it began again, and when and why it last did. */
  restarts: optional(z.object({ count, atUnixMs: unixMsField, reason: optional(text) })),
  /** The name of the schedule that started the task. */
  schedule: optional(text),
  /** Set if the task serves a model, or lends a GPU to a model server: the model's name. */
  model: optional(text),
  /** The source of each secret, by name: `shell`, `store`, the path of an env file, or empty if the secret cannot be read again. */
  secrets: optional(z.record(text, text).readonly()),
  /** The names of the exported variables that went with the task. */
  exported: optional(z.array(text).readonly()),
  /** Whether the command has a terminal. */
  terminal: optional(z.boolean()),
  /** Whether somebody has worked inside the task, through a terminal, a connection, or any `exec` if it only waits. */
  wasEntered: optional(z.boolean()),
  /** The reason code for the task's current state or placement (docs/reference/reasons.md). */
  reason: absent(text),
  createdUnixMs: unixMsField,
  endedUnixMs: absent(unixMsField),
  /** How long the last attempt of an ended task ran, without the time in the queue. */
  ranMs: optional(count),
  exitCode: absent(number),
  signal: absent(text),
  /** A human-readable reason why the task could not run or was stopped. */
  error: absent(text),
  /** The code of `error` when the command could not be started, such as `exec.not_found`. */
  errorCode: optional(text),
  /** A reason code for a fault in the command's Python environment or its use of GPUs, such as `gpu_hidden`. */
  advice: optional(text),
  /** With the advice `gpu_out_of_memory`: the `--min-vram` that gives a retry more memory, if the mesh has such a GPU. */
  suggestedVramMib: optional(count),
  /** The likely cause of `advice`, and its fix. */
  adviceDetail: optional(text),
  /** The output of the last attempt that its worker could not keep. For an array: that of all members. */
  lostOutputBytes: optional(count),
  /** Processes that were killed because they were still running when the command exited. */
  left: optional(list(z.object({ pid: number, command: text }))),
  /** Resource usage of the last attempt. For an array: the CPU time of all members, and the highest peaks among them. A peak is missing if the command was too short to measure it. */
  usage: optional(
    z.object({ cpuMs: count, peakMemoryMib: optional(count), peakGpuMemoryMib: optional(count) }),
  ),
  /** The models of the GPUs that the last attempt had. */
  gpus: optional(list(text)),
  /** The data sets as the last attempt had them. */
  datasets: optional(fixedDatasetsSchema),
  /** Set if the task has ended but some of its processes may still be running. `error` lists them, if they are known. */
  mayBeRunning: optional(z.literal(true)),
  /**
   * In the reply to `submit`: why the task stops if this node goes offline. `runs_here`, `waits_here`: it runs or is queued here.
   * `only_voter`: without this node there is no voter majority to renew its lease.
   */
  needsThisNode: optional(z.enum(['runs_here', 'waits_here', 'only_voter'])),
  /** In the reply to `submit`: why no other machine (a keeper) could take over a task that depends on this machine staying online. */
  noKeeper: optional(text),
  /** Set when `needsThisNode` is `only_voter`: how long this node can sleep before the worker must stop the task. */
  endsWithinMs: optional(count),
  /** The folder that is uploaded with the command. */
  folder: optional(
    z.object({
      path: text,
      /** A summary of the uploaded and excluded files. Present only in the reply to `submit`. */
      sent: optional(sentFolderSchema),
      /** True if the download state in `home` refers to a copy of the folder on the machine that keeps the task, not to the user's original. */
      isCopy: optional(z.boolean()),
      /** Whether the task was submitted with `--delete`. */
      deletes: optional(z.boolean()),
      /** The subfolder in which the command starts. */
      inside: optional(text),
      /** The progress of the current upload or download, if one is running. */
      moved: optional(filesMovedSchema),
      home: optional(downloadStateSchema),
      /** The commit that was checked out, and whether tracked files differed from it. */
      git: optional(z.object({ commit: text, isDirty: z.boolean(), branch: optional(text) })),
      /** The latest checkpoint that this node has fetched from the worker. `home` is set once the checkpoint files have been written to the folder. */
      checkpoint: optional(
        z.object({ path: text, atUnixMs: unixMsField, home: optional(downloadStateSchema) }),
      ),
      /**
       * Result files still on `node` from the last interrupted attempt, if the task ended without other results. For a task array: its
       * members' files; `expected` counts the members whose files will arrive automatically.
       */
      unfetched: optional(z.object({ node: nodeIdField, ...resultsCount, expected: optional(count) })),
      /** The command has ended, and the first download of its results has not. */
      isArriving: optional(z.boolean()),
      /** Human-readable warnings about how the attempts' files differed from what the user may expect. */
      warnings: optional(list(text)),
      /** The code of each warning (docs/reference/notices.md). */
      warningCodes: optional(list(text)),
      /** Id ranges (first, last) of the tasks whose results this task receives through `--after`. */
      after: optional(list(z.tuple([number, number]).readonly())),
      /** The results have the file `commits-ID.bundle`. `head`: it moves the branch that was checked out. */
      commits: optional(text),
      /** Files that the command wrote but that are not downloaded. `because` is `machine`, `kept`, `leads_out`, `too_deep` or `outside`; `hard_link` and `mode` say that only this property is not. */
      stays: optional(list(z.object({ path: text, because: text }))),
      /** The paths that Python has not found on the worker: relative to the folder, below `~`, or absolute. Most exist nowhere. */
      missed: optional(list(text)),
      /** The paths outside the folder that go with it. */
      outside: optional(list(text)),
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
  /** The time from the first cancel request until the task ended. */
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
  /** How many times a worker reported that it had started a process for the task. */
  starts: count,
  finalResults: count,
  /** How many results were rejected because they came from an attempt that a newer one had replaced. */
  refusedResults: count,
  /** The id under which the worker runs the task's latest attempt. */
  execution: optional(text),
  /** Abandoned attempts that left output or files. These are stored separately from the task's own results. */
  earlierAttempts: optional(
    list(
      z.object({
        attempt: count,
        node: nodeIdField,
        /** A human-readable description of how the attempt ended. Absent until its node has reported the end. */
        end: optional(text),
        exitCode: optional(number),
        files: optional(z.object(resultsCount)),
        /** The download state of this attempt's files. Set once they have been fetched or deleted. */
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
  /** Reports how many bytes of standard input the command has read so far. */
  z.object({ type: z.literal('input'), readBytes: count }),
])
export type RunEvent = z.infer<typeof runEventSchema> | OutputEvent

/** Reports a gap in a task's log: the next `bytes` bytes are no longer stored. This is the only JSON event of the `logs` call. */
export const logEventSchema = z.object({
  type: z.literal('missing'),
  bytes: count,
  /** The byte offset at which the output starts. Sent if the request has `tellsPosition`. */
  position: optional(count),
  /** Set if the worker is serving the log: the unreachable machine that holds the missing bytes, because the worker already sent them there. */
  keptOn: optional(nodeIdField),
})
export type LogEvent = z.infer<typeof logEventSchema> | OutputEvent

/** NUL is rejected, because the kernel would cut off an argument or environment variable there. */
const withoutNul = text.regex(/^[^\0]*$/, 'must not contain NUL')
const variableName = text.regex(/^[^=\0]+$/, 'must not be empty nor contain "=" or NUL')

export const secretNameSchema = text.regex(/^[A-Za-z_]\w*$/).max(LIMITS.secretNameCharsMax)
export const secretValueSchema = withoutNul
const secretValues = optional(z.record(secretNameSchema, secretValueSchema).readonly())

const side = count.max(LIMITS.terminalSideMax)
export const windowSizeSchema = z.object({ columns: side, rows: side })
export type WindowSize = z.infer<typeof windowSizeSchema>

const indicesSchema = z
  .array(
    z
      .tuple([count, count])
      .refine(([first, last]) => first <= last, 'must rise')
      .readonly(),
  )
  .min(1)
  .refine((ranges) => countNumbersInRanges(ranges) <= LIMITS.arrayMembersMax, 'has too many members')
  .readonly()

const arrayFieldsSchema = z.object({
  indices: indicesSchema,
  /** How many array members may run at once. Absent: as many as free resources allow. */
  atOnce: optional(count.min(1).max(LIMITS.arrayAtOnceMax)),
  /** No further member starts once this many have ended without success. */
  maxFailures: optional(count.min(1)),
  /** The text that replaces `{}` in each array member's command. Array index 1 uses the first entry. */
  lines: optional(z.array(z.string()).max(LIMITS.arrayMembersMax).readonly()),
  /** The names of `--grid`. Each of `lines` then has their values, separated by NUL. */
  columns: optional(z.array(text.regex(GRID_NAME_PATTERN)).min(1).readonly()),
  /** With it, each of `lines` has up to this many lines of the user, separated by NUL. */
  maxArgs: optional(count.min(1)),
  /** The node that runs each array member. Array index 1 uses the first entry. */
  machines: optional(z.array(nodeIdField).max(LIMITS.arrayAtOnceMax).readonly()),
})

const arraySchema = arrayFieldsSchema
  .refine(
    ({ lines, columns }) => columns !== undefined || !lines?.includes(''),
    'only a grid has empty lines',
  )
  .refine(
    ({ indices, lines, machines }) =>
      [lines, machines].every(
        (all) => all === undefined || indices.every(([first, last]) => first >= 1 && last <= all.length),
      ),
    'has an index without a line or machine',
  )

export const runRequestSchema = z.object({
  /** The task's display name, which other machines can see. Defaults to the program's name. */
  name: optional(withoutNul.min(1).max(LIMITS.taskNameCharsMax)),
  /** Program and arguments; at least one. */
  argv: z
    .array(withoutNul)
    .min(1)
    .refine((argv) => argv[0] !== '', 'the program has no name')
    .readonly(),
  /** The working directory. Defaults to the home directory of the user that runs the worker. */
  cwd: absent(withoutNul),
  /** Added to the environment of commands on the worker. */
  env: z.record(variableName, withoutNul).readonly(),
  /** Secret environment variables, each mapped to the source of its value: `store` (`populi secret`), `shell`, or the path of an env file. */
  secrets: optional(z.record(secretNameSchema, withoutNul).readonly()),
  /** The values of the secrets that are not in this node's store. They are never written to a record. */
  secretValues,
  /** Variables of the user's shell. `env`, `secrets` and the worker's `[commands.env]` override them. They are stored encrypted, and are not masked. */
  exportedValues: optional(z.record(variableName, withoutNul).readonly()),
  /** Set by the node in place of `exportedValues`. */
  exported: optional(exportedVariablesSchema),
  /** Only for `run`: the caller gets standard output unchanged. Secrets are still masked in the log. */
  unmaskedStdout: optional(z.boolean()),
  /** The only node on which the task may run. If absent, any other eligible node is preferred, and this node is the fallback. */
  on: absent(text),
  /** The command runs on this many machines at once. `on` then names them, separated by commas. */
  machines: optional(count.min(2).max(LIMITS.groupMachinesMax)),
  ...CLUSTER_LAUNCHER_FIELDS,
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
  /** Makes `submit` wait until the task has started or is queued, so that the reply can say which machines the task depends on. */
  awaitsStart: optional(z.boolean()),
  /** Only for `submit`: the machine that manages the task as its submitter, or `here`. By default, another is chosen if this machine is one that sleeps. */
  keeper: optional(text.min(1).max(LIMITS.idBytesMax)),
  /** The W3C Trace Context of the caller. Without a valid one, a trace begins with the task. */
  traceparent: optional(text.max(LIMITS.traceparentCharsMax)),
  /** The task is not started after this time, and is stopped if it is still running then. */
  deadlineUnixMs: optional(unixMsInputSchema),
  /** How many times to retry a failed command. `retries` and `after` apply only to `submit`. */
  retries: optional(count.max(LIMITS.retriesMax)),
  /** Tasks of this node that must succeed first. With `anyEnd`, any outcome is enough. */
  after: optional(
    z
      .array(z.object({ taskId: taskIdField, anyEnd: z.boolean() }))
      .max(LIMITS.dependenciesMax)
      .readonly(),
  ),
  array: optional(arraySchema),
  /** Set by `retry --failed` and `--same-code`: the states of the data sets that the new task keeps. */
  datasets: optional(fixedDatasetsSchema),
  /** Set by `retry`: a waiting task, whose place and dependents the new one takes. It is refused if that has begun. */
  replaces: optional(taskIdField),
  /** The caller will stream standard input through the separate `input` call. Only for `run`. */
  input: optional(z.boolean()),
  /** Runs the command in the folder and environment of another task. The value is `execution` from that task's detailed view. */
  inside: optional(text.max(LIMITS.idBytesMax)),
  /** Only for `run`: standard input and output are a connection. The output is not logged, and the task lasts as long as any of its processes. */
  isConnection: optional(z.boolean()),
  /** Set by the node if the image was built on the machine where the task was typed. */
  imageBuild: optional(imageBuildSchema),
  /** The Python environment that the command gets. The node adds what is installed in it. */
  environment: optional(pythonEnvironmentSchema),
  /** Only for `run`: connects the listed streams to a terminal of this size. A command with a terminal is never restarted. */
  terminal: optional(
    windowSizeSchema.extend({ streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])).min(1) }),
  ),
  /** A folder of this machine that is uploaded with the command. Files that the command makes or changes in it are downloaded. */
  folder: optional(
    z.object({
      path: withoutNul.min(1),
      /** In a hand-over: the path on the machine where the task was submitted. */
      origin: optional(withoutNul.min(1)),
      /** The path as the user's shell spells it, if that goes through a link. */
      alias: optional(withoutNul.min(1).max(LIMITS.copyPathCharsMax)),
      /** Paths in the folder that are uploaded even if a `.gitignore` excludes them. */
      also: z.array(withoutNul).readonly(),
      /** Further paths to upload despite `.gitignore`. Unlike those in `also`, they need not exist. */
      alsoIfThere: optional(z.array(withoutNul).readonly()),
      /** Those of them that the plan of inputs has added. Only trusted workers get them. Absent at the level `git`. */
      found: optional(z.array(withoutNul).readonly()),
      /** Paths in the folder that stay on the worker: they are not uploaded, deleted or downloaded. */
      keep: optional(z.array(withoutNul.min(1)).max(LIMITS.keptPathsMax).readonly()),
      /** The subfolder to use as the working directory. Defaults to the folder itself. */
      inside: optional(withoutNul.min(1)),
      /** A shell command that prepares the worker's copy. It reruns when the command or one of the `when` files has changed. */
      setup: optional(
        z.object({
          run: withoutNul.min(1),
          when: z.array(withoutNul).readonly(),
          gpus: optional(z.boolean()),
          /** It installs `node_modules` unasked, so the command also runs if it fails. */
          isAutomatic: optional(z.boolean()),
        }),
      ),
      /** The path within the folder where the command writes its checkpoints. */
      checkpoint: optional(withoutNul.min(1)),
      /** Whether files that the command deletes are deleted here as well. */
      deletes: z.boolean(),
      /** Each attempt and array member gets the folder's current contents instead of a snapshot. */
      followsEdits: optional(z.boolean()),
      /** In the copy, git describes the checked-out commit and the uncommitted changes, although `.git` is not uploaded. */
      head: optional(z.boolean()),
      /** Python logs the paths that it misses. */
      watch: optional(pathWatchSchema),
      /** Array members on the same machine share one copy of the folder. */
      isShared: optional(z.boolean()),
      /** Only for `run`: a snapshot id from `POST /v1/snapshots`. All tasks that use the same snapshot get identical files, as members of an array do. */
      snapshot: optional(taskIdField),
    }),
  ),
})
export type RunRequest = z.infer<typeof runRequestSchema> & {
  /** `attached` and `mayBind` are set by the `run` and `submit` handlers, not by the client. */
  readonly attached?: boolean | undefined
  readonly mayBind?: boolean | undefined
  /** Set by the node if the task serves a model or lends a GPU to its server: the model's name. */
  readonly model?: string | undefined
  /** Set if another machine handed the task to this one (its keeper): the machine on which the user submitted it. */
  readonly typedOn?: NodeId | undefined
  /** Set if another machine handed the task over: identifies the original folder there, of which `folder` is a copy. */
  readonly copyOf?: { readonly owner: PeerId; readonly workspace: string } | undefined
  /** Ids that were assigned before the task was created, either to scan its folder first or by the machine that handed it over. */
  readonly names?: { readonly taskId: TaskId; readonly idempotencyKey: string } | undefined
  /** The resolved `--after` dependencies. Set when they may be tasks of other machines. */
  readonly tasksBefore?: readonly TaskView[] | undefined
  /** The size of `folder`, after a scan of it. */
  readonly folderBytes?: number | undefined
  /** Details of `folder` to store in the task's record: its git state, and the id ranges of the tasks whose results it receives. */
  readonly folderSeen?:
    | {
        /** For the scan of a server with a key: the commits with which it has run. */
        readonly serverCommits?: readonly string[]

        readonly git?: { commit: string; isDirty: boolean } | undefined
        readonly after?: readonly (readonly [number, number])[] | undefined
        readonly named?: readonly string[] | undefined
        readonly code?: string | undefined
        readonly privatePaths?: readonly string[] | undefined
      }
    | undefined
  /** The request before any node has changed it, which is stored with the snapshot. */
  readonly asTyped?: RunRequest | undefined
  /** The task whose inputs are used instead of the folder as it is now. */
  readonly sameCodeAs?: TaskId | undefined
  /** The task that this one repeats, and the tasks that `--after` has named for that one. */
  readonly retryOf?: TaskId | undefined
  readonly submittedAfter?: RunRequest['after']
}

/** The options that were typed for a retry. An absent field stays as it was. */
export const retryChangesSchema = runRequestSchema.omit({ secretValues: true, replaces: true }).extend({
  argv: optional(runRequestSchema.shape.argv),
  array: optional(arrayFieldsSchema.partial()),
  dropsEnvironment: optional(z.boolean()),
  /** With `--failed`: the numbers of the members to repeat. Those of a sweep may have failed in several of its arrays. */
  members: optional(list(count)),
})
export type RetryChanges = z.infer<typeof retryChangesSchema>

/** `replaces`: the task may be a server that has not ended, whose place the new task takes. */
export const retryRequestSchema = z.object({
  onlyFailed: z.boolean(),
  replaces: optional(z.boolean()),
  /** The task may be one that still waits, which the new one replaces. */
  replacesWaiting: optional(z.boolean()),
  secretValues,
  changes: optional(retryChangesSchema),
})
export type RetryRequest = z.infer<typeof retryRequestSchema>

/** `force`: end the task without waiting for its worker to confirm. `interrupt`: send SIGINT first, and give the command time to save its work. */
export const cancelOptionsSchema = z.object({
  force: optional(z.boolean()),
  interrupt: optional(z.boolean()),
})
/** `by` is the machine that has forwarded the call. No caller can set it, because the schema drops it. */
export type CancelOptions = z.infer<typeof cancelOptionsSchema> & { readonly by?: NodeId | undefined }

/** A field that is absent stays as it is. The priority `next` is one above that of all other waiting tasks. */
export const steerRequestSchema = z.object({
  priority: optional(z.union([count.max(LIMITS.taskPriorityMax), z.literal('next')])),
  isHeld: optional(z.boolean()),
  /** Gives the task `--preempt`. Unless `priority` is a number, it gets at least the default of such a task. */
  preempts: optional(z.boolean()),
})
export type SteerRequest = z.infer<typeof steerRequestSchema>

/** A field that is absent stays as it is. `timeoutMs` counts from the start of each attempt. */
export const limitsRequestSchema = z.object({
  timeoutMs: optional(z.int().positive().max(LIMITS.commandTimeoutMsMax)),
  atOnce: optional(count.min(1).max(LIMITS.arrayAtOnceMax)),
})
export type LimitsRequest = z.infer<typeof limitsRequestSchema>

/** The options for reading a task's output. The task id is in the call's URL path. */
export const logRequestSchema = z.object({
  /** The number of an earlier attempt. If set, only that attempt's output is returned. */
  attempt: optional(count),
  /** For a task array: return all members' output in order, instead of a list of their results. `tail` then supports only `from`. */
  members: optional(z.boolean()),
  /** With `members`: each line begins with the name of its member. */
  labels: optional(z.boolean()),
  follow: z.boolean(),
  /** Makes the first event report the output's start position, so that the reader can resume on another machine. */
  tellsPosition: optional(z.boolean()),
  /** Limits the output to the last `lines` or `bytes`, or starts it at byte offset `from`. By default, all stored output is returned. */
  tail: absent(
    z.union([
      z.object({ lines: count.max(LIMITS.tailLinesMax) }),
      z.object({ bytes: count }),
      z.object({ from: count }),
    ]),
  ),
})
export type LogRequest = z.infer<typeof logRequestSchema>
