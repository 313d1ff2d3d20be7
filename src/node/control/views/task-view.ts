/** Tasks as their owner sees them, and what a caller asks of them. */

import { z } from 'zod'
import {
  demandSchema,
  LAUNCHER_FIELDS,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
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

/** In the order in which a task passes through them. */
export const TASK_STATES = [
  'queued',
  'placing',
  'leasing',
  'offered',
  'running',
  'fallback',
  'completed',
  'failed',
  'cancelled',
] as const
export type TaskState = (typeof TASK_STATES)[number]

export const taskState = z.enum(TASK_STATES)
const fallback = z.enum(['local', 'none', 'wait'])

const filesCount = { files: count, bytes: count }

/** The state of the files that the command has made or changed in the uploaded folder. */
const downloadStateSchema = z.object({
  /** `kept`: they wait at the node until `populi files ID --get` asks for them. `waiting`: they come when they can. */
  state: z.enum(['home', 'kept', 'waiting']),
  ...filesCount,
  /** The largest 20 of them. */
  names: list(text),
  /**
   * Results that lie beside a file of the user under other names. `because`: `unseen` if the command has not seen that file, `kind` if it has put a folder in its place or the other way round, `steers` if
   * it is read by populi or git, `name` if the disk cannot tell its name from that of another result, and absent if it was changed here as well.
   * `isCollision`: that file is the result of another command.
   */
  beside: list(
    z.object({ path: text, as: text, because: optional(text), isCollision: optional(z.boolean()) }),
  ),
  /** Texts to which others have appended lines too, and which now have all of them. */
  merged: optional(list(text)),
  /** Conflicts that `beside` does not list. */
  moreBeside: optional(count),
  /** Results that were not written, because they would land in a repository or in a data directory. */
  refused: optional(list(text)),
  /** Files that the command has deleted and that are still here. */
  stayed: list(text),
  /** The time of this state. */
  atUnixMs: optional(unixMsField),
  /** Why they are not here yet. */
  error: optional(z.object({ code: text, message: text, hint: text })),
})
export type DownloadStateView = z.infer<typeof downloadStateSchema>

/** Something in the folder that stays here. */
const leftOutSchema = z.object({
  path: text,
  bytes: optional(count),
  because: z.enum(['machine', 'ignored', 'leads_out', 'special', 'name']),
  /** The file that names it. */
  by: optional(text),
  /** Set for large results of earlier commands, which a command finds only on these machines. */
  madeOn: optional(list(text)),
})
export type LeftOutView = z.infer<typeof leftOutSchema>

/** The files that are uploaded with the command, and those that are left out. */
const sentFolderSchema = z.object({
  ...filesCount,
  leftOut: list(leftOutSchema),
  /** Files that are not in the snapshot of the task, and are sent as they are at the time of the upload. */
  unsaved: optional(z.object(filesCount)),
  /** For people: how the files of the task will differ from what they may expect. */
  warnings: optional(list(text)),
})

/** The worker fetches the image. `line` is the newest one of its container engine. */
const pullSchema = z.object({ image: text, engine: text, line: text })

/** How far the files have travelled: out to the worker, or home. */
const filesMovedSchema = z.object({
  way: z.enum(['out', 'home']),
  ...filesCount,
  filesTotal: count,
  bytesTotal: count,
})
export type FilesMoved = z.infer<typeof filesMovedSchema>

export const taskSchema = z.object({
  taskId: taskIdField,
  /** For a call of a function: the name of the function. */
  argv: list(text),
  /** The name that its owner gave it. */
  name: optional(text),
  /** An attached task ends with the command that started it. A detached task (`populi submit`) goes on without one. */
  attached: z.boolean(),
  state: taskState,
  node: absent(nodeIdField),
  leaseId: absent(leaseIdField),
  /** For a task on several machines: its task on each of them, by rank. Empty while it waits. */
  members: optional(list(z.object({ taskId: taskIdField, node: nodeIdField }))),
  ...LAUNCHER_FIELDS,
  /** For a member: its array or group. */
  partOf: optional(taskIdField),
  /** For an array: the numbers of its members. Only the view of one task says how many of the unfinished ones are `running`, and how many are bound to a machine that is `away`. */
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
  /** The machine that decides about the task. Absent: the machine that was asked. */
  submitter: optional(nodeIdField),
  /** For a task of a keeper: the machine on which it was typed. */
  typedOn: optional(nodeIdField),
  /** The source of this view if it is not the submitter's journal: the `worker`, the `history`, or the `note` of a hand-over. */
  source: optional(z.enum(['worker', 'history', 'note'])),
  /** For people: the task, the retry or the members that it waits for. */
  waits: optional(text),
  pull: optional(pullSchema),
  /** Why the task is bound to its node, as a code such as `named_node`. It then needs no lease authority, and does not move. */
  bound: optional(text),
  /** Since when the node of a bound task has been out of reach. */
  awaySinceUnixMs: optional(unixMsField),
  /** The name of the schedule whose run it is. */
  schedule: optional(text),
  /** The name of the model whose server or helper it is. */
  model: optional(text),
  /** The names of its secrets, each with its source: `shell`, `store`, the path of an env file, or an empty text if it cannot be read again. */
  secrets: optional(z.record(text, text).readonly()),
  /** Whether the command has a terminal. */
  terminal: optional(z.boolean()),
  /** A code of the reason vocabulary: why the task is where it is. */
  reason: absent(text),
  createdUnixMs: unixMsField,
  endedUnixMs: absent(unixMsField),
  exitCode: absent(number),
  signal: absent(text),
  /** Why the task could not run or was ended, for people. */
  error: absent(text),
  /** The code of `error` when the command could not be started, such as `exec.not_found`. */
  errorCode: optional(text),
  /** The processes that the command had left running at its end, and that were ended for this reason. */
  left: optional(list(z.object({ pid: number, command: text }))),
  /** Resource usage of the last attempt. For an array: the CPU time of all members, and the highest peaks among them. A peak is missing if the command was too short to measure it. */
  usage: optional(
    z.object({ cpuMs: count, peakMemoryMib: optional(count), peakGpuMemoryMib: optional(count) }),
  ),
  /** The task has ended, but nothing proves that all of its processes have. `error` names them, if they are known. */
  mayBeRunning: optional(z.literal(true)),
  /**
   * In the answer to `submit`, when the task stops while this node sleeps or is off: it runs here, it waits here for a place, or
   * the voters have no majority without this node, so that nobody else can renew the task's lease.
   */
  needsThisNode: optional(z.enum(['runs_here', 'waits_here', 'only_voter'])),
  /** In the answer to `submit`: why no keeper has taken a task that needs this machine. */
  noKeeper: optional(text),
  /** With `only_voter`: when this node sleeps for longer, the other one has to end the task. */
  endsWithinMs: optional(count),
  /** The folder that is uploaded with the command. */
  folder: optional(
    z.object({
      path: text,
      /** In the answer to `submit`. */
      sent: optional(sentFolderSchema),
      /** `home` is about the keeper's copy of the folder. */
      isCopy: optional(z.boolean()),
      /** It has `--delete`. */
      deletes: optional(z.boolean()),
      /** The subfolder in which the command starts. */
      inside: optional(text),
      /** While files travel. */
      moved: optional(filesMovedSchema),
      home: optional(downloadStateSchema),
      /** The commit that was checked out, and whether tracked files differed from it. */
      git: optional(z.object({ commit: text, isDirty: z.boolean() })),
      /** The newest checkpoint that this node has fetched. `home` is set once the checkpoints were put into the folder. */
      checkpoint: optional(
        z.object({ path: text, atUnixMs: unixMsField, home: optional(downloadStateSchema) }),
      ),
      /** The files of the last attempt that was interrupted, if the task has ended without any others. For an array: those of its members, of which `expected` will deliver by themselves. */
      unfetched: optional(z.object({ node: nodeIdField, ...filesCount, expected: optional(count) })),
      /** For people: how the files of its attempts have differed from what they may expect. */
      warnings: optional(list(text)),
      /** The first and last ids of the tasks whose results it gets through `--after`. */
      after: optional(list(z.tuple([number, number]).readonly())),
      /** Files that the command has written and that stay in the copy, because they are `machine`, `kept`, `leads_out`, `too_deep` or `outside`. */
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
  /** One sentence for people. */
  detail: absent(text),
}

export const taskDetailSchema = taskSchema.extend({
  history: list(z.object(stateFields)),
  /** The five states of a run that the contract names. */
  runs: list(
    z.object({
      state: z.enum(['start', 'cancel_requested', 'cancelled', 'complete', 'error']),
      atUnixMs: unixMsField,
    }),
  ),
  /** From the first request to cancel to the end of the task. */
  cancelLatencyMs: absent(number),
  demand: demandSchema,
  /** The kind of connection to the node of the task. */
  surface: optional(z.enum(['local', 'lan', 'overlay', 'cloud'])),
  fallback,
  timeoutMs: absent(number),
  deadlineUnixMs: absent(unixMsField),
  traceparent: absent(text),
  /** How often the task was offered to a node, this one included. */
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
        /** How it ended, for people. Absent until its node has reported that. */
        end: optional(text),
        exitCode: optional(number),
        files: optional(z.object(filesCount)),
        /** Set once the files were fetched or deleted. */
        home: optional(downloadStateSchema),
      }),
    ),
  ),
  /** Everything that the task has printed. */
  outputBytes: count,
  /** The newest part of the output, which this node still keeps. */
  outputBytesKept: count,
})
export type TaskDetailView = z.infer<typeof taskDetailSchema>

interface OutputEvent {
  readonly type: 'output'
  readonly stream: 'stdout' | 'stderr'
  readonly chunk: Uint8Array
}

/** The events of `run` that cross as JSON. Output has frames of its own. */
export const runEventSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('state'), taskId: taskIdField, ...stateFields }),
  /** With `isNodeStopping`, a cancel may be that of the node, and not of a user. */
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

/** The same for `logs`: this many bytes before the next output are no longer kept. */
export const logEventSchema = z.object({
  type: z.literal('missing'),
  bytes: count,
  /** See `tellsPosition`. */
  position: optional(count),
  /** The worker answers, and has sent these bytes to this machine, which is away. */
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
    /** Absent: the members take what is free. */
    atOnce: optional(count.min(1).max(LIMITS.arrayAtOnceMax)),
    /** For each index from 1, the text that replaces `{}` in the command. */
    lines: optional(z.array(withoutNul.min(1)).max(LIMITS.arrayMembersMax).readonly()),
    /** For each index from 1, the node that runs the member. */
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
  /** The owner's name for the task, for lists. Other machines see it. Absent: they see the name of its program. */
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
  /** The values of those that are not in this node's store. They never enter a record. */
  secretValues,
  /** Run on this node and on no other. Absent: on any eligible other node, else here. */
  on: absent(text),
  /** The command runs on this many machines at once. `on` then names them, separated by commas. */
  machines: optional(count.min(2).max(LIMITS.groupMachinesMax)),
  ...LAUNCHER_FIELDS,
  /** The hardware that the task needs, and how it waits for a place. */
  demand: optional(demandSchema),
  /** The task is refused if it would bring the unfinished tasks whose sessions begin with `prefix` above `max` GPUs. Only for `submit`. */
  sessionGpus: optional(z.object({ prefix: text, max: count })),
  /** The command is ended after running for this long. */
  timeoutMs: absent(z.int().positive().max(LIMITS.commandTimeoutMsMax)),
  /** When the chosen node cannot finish the task: `local` runs it here, `none` lets it fail, `wait` waits for that node. Without it, the task may be bound. */
  fallback: optional(fallback),
  /** `submit` answers only when the task has started or has to wait, so that the answer says which machines it needs. */
  awaitsStart: optional(z.boolean()),
  /** The machine that becomes the submitter, or `here`. Absent: one is chosen if this machine sleeps. Only for `submit`. */
  keeper: optional(text.min(1).max(LIMITS.idBytesMax)),
  /** The W3C Trace Context of the caller. Without a valid one, a trace begins with the task. */
  traceparent: optional(text.max(LIMITS.traceparentCharsMax)),
  /** The task is not started after this time, and is ended when it comes. */
  deadlineUnixMs: optional(requestedUnixMs),
  /** How often a command that fails is repeated. This field and the next are only for `submit`. */
  retries: optional(count.max(LIMITS.retriesMax)),
  /** Tasks of this node that must have completed first, or with `anyEnd` have ended. */
  after: optional(
    z
      .array(z.object({ taskId: taskIdField, anyEnd: z.boolean() }))
      .max(LIMITS.dependenciesMax)
      .readonly(),
  ),
  array: optional(arraySchema),
  /** Standard input follows in a call of its own. Only for `run`. */
  input: optional(z.boolean()),
  /** The execution of another task, in whose folder and environment the command runs: `execution` of its detailed view. */
  inside: optional(text.max(LIMITS.idBytesMax)),
  /** The command gets a terminal for these of its streams, and starts only once. Only for `run`. */
  terminal: optional(windowSchema.extend({ streams: z.array(z.enum(['stdin', 'stdout', 'stderr'])).min(1) })),
  /** A folder of this machine that is uploaded with the command. Files that the command makes or changes in it are downloaded. */
  folder: optional(
    z.object({
      path: withoutNul.min(1),
      /** Paths in it that are uploaded although a `.gitignore` names them. */
      also: z.array(withoutNul).readonly(),
      /** The same for paths that need not exist. */
      alsoIfThere: optional(z.array(withoutNul).readonly()),
      /** Paths in it that stay on the worker: they are neither uploaded, deleted nor downloaded. */
      keep: optional(z.array(withoutNul.min(1)).max(LIMITS.keptPathsMax).readonly()),
      /** Where in the folder the command starts. Absent: in the folder itself. */
      inside: optional(withoutNul.min(1)),
      /** A shell command that prepares the copy. It runs when it or one of these files has changed there. */
      setup: optional(z.object({ run: withoutNul.min(1), when: z.array(withoutNul).readonly() })),
      /** Where in it the command keeps its checkpoints. */
      checkpoint: optional(withoutNul.min(1)),
      /** Whether files that the command deletes are deleted here as well. */
      deletes: z.boolean(),
      /** Each attempt and member takes the folder as it is then. */
      followsEdits: optional(z.boolean()),
      /** The members of an array on one machine use one copy. */
      isShared: optional(z.boolean()),
      /** From `POST /v1/snapshots`. The tasks that name it have the same files, like the members of an array. Only for `run`. */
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
  /** Set by a keeper. */
  readonly typedOn?: NodeId | undefined
  /** Set by a keeper whose `folder` is a copy of this one. */
  readonly copyOf?: { readonly owner: PeerId; readonly workspace: string } | undefined
  /** Chosen before the task, because its folder is scanned first, or by the machine that hands it over. */
  readonly names?: { readonly taskId: TaskId; readonly idempotencyKey: string } | undefined
  /** The tasks in `--after`, if they may be those of other machines. */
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

/** The address of the call names the task. */
export const logRequestSchema = z.object({
  /** The output of this earlier attempt alone. */
  attempt: optional(count),
  /** For an array: the output of all members in their order, instead of the list of their results. Its `tail` can only be a position. */
  members: optional(z.boolean()),
  /** With `members`: each line begins with the name of its member. */
  labels: optional(z.boolean()),
  follow: z.boolean(),
  /** The first event has the position at which the output begins, so that the reader can continue at another machine. */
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
