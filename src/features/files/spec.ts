/** The control calls of `populi cp` and `populi files`. */

import { z } from 'zod'
import { LIMITS, receiptSchema } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  defineStreamCall,
  interruptionWithStatusHint,
  list,
  NO_AUDIT,
  nodeIdField,
  optional,
  runRequestSchema,
  taskIdField,
  taskSchema,
  text,
} from '../../node/control/index.ts'
import { ADMIN, ALL, SUBMITTING_ROLES } from '../../node/roles/index.ts'

const end = z.object({
  /** A machine or task name. If absent, `path` is an absolute path on this machine. */
  node: absent(text),
  path: text.max(LIMITS.copyPathCharsMax).regex(/^[^\0]*$/, 'must not contain NUL'),
})

const copyRequestSchema = z.object({ from: end, to: end })
export type CopyRequestView = z.infer<typeof copyRequestSchema>

/** As with `cp -r`, a source such as `data/.` means what is in the folder. */
export const namesFolderContents = (path: string): boolean => /\/\.\/*$/.test(path)

const size = { files: count, bytes: count }

const copyNoticeSchema = z.lazy(() =>
  z.discriminatedUnion('type', [
    z.object({ type: z.literal('progress'), ...size, filesTotal: count, bytesTotal: count }),
    /** The node cannot be reached. The copy goes on when it is back. */
    z.object({ type: z.literal('waiting'), node: nodeIdField, missingPath: optional(text) }),
    /** The last notice: the amount that was transferred, and the destination. */
    z.object({
      type: z.literal('copied'),
      ...size,
      from: nodeIdField,
      to: nodeIdField,
      path: text,
      /** The number of files that were already up to date at the target. */
      unchanged: optional(count),
      /** The paths that could not be copied: dangling links, sockets and devices. */
      skipped: optional(list(text)),
      warnings: optional(list(text)),
      warningCodes: optional(list(text)),
    }),
  ]),
)
export type CopyNotice = z.infer<typeof copyNoticeSchema>

const keptRequestSchema = z.lazy(() =>
  z.object({
    /** The node to query. Defaults to the local node. */
    on: absent(text),
    /** Whether to delete all unused folder copies before listing. */
    deletes: z.boolean(),
  }),
)
export type StoredFilesRequest = z.infer<typeof keptRequestSchema>

/** The task files that a node stores. Times are durations, because the clocks of two machines differ. */
export const storedFilesViewSchema = z.lazy(() =>
  z.object({
    node: nodeIdField,
    /** Copies of folders in which commands run. */
    copies: list(
      z.object({
        name: text,
        of: optional(nodeIdField),
        ...size,
        unusedMs: count,
        isTaken: z.boolean(),
        isOfServer: optional(z.boolean()),
        /** It is no copy of a folder, and `name` says what it is, such as a Python environment. */
        isCache: optional(z.boolean()),
      }),
    ),
    /** Results that their submitter has not downloaded yet. */
    results: list(
      z.object({
        taskId: taskIdField,
        ...size,
        ageMs: count,
        leftMs: count,
        /** Further files are still in the copy of their folder. */
        isUncollected: optional(z.boolean()),
        /** The folder with these results on that machine. */
        path: optional(text),
      }),
    ),
    /** The file count and size of the content store, which holds snapshots and earlier results. */
    stored: optional(z.object(size)),
    /** The files that results have displaced from the user's folders, and where they are. */
    displaced: optional(z.object({ ...size, path: text })),
    /** The free space for more files. */
    roomBytes: count,
    deleted: optional(z.object({ copies: count, bytes: count, repositories: optional(list(text)) })),
  }),
)
export type StoredFilesView = z.infer<typeof storedFilesViewSchema>

/** Says whether to download or delete the results that wait on the worker. */
const resultsRequestSchema = z.object({ does: z.enum(['get', 'delete']), attempt: optional(count) })
export type ResultsRequest = z.infer<typeof resultsRequestSchema>

const snapshotRequestSchema = z.lazy(() =>
  z.object({
    /** `compare` and `release` apply to `request.folder.snapshot`. */
    does: z.enum(['take', 'compare', 'release']),
    request: runRequestSchema,
    /** `compare` ignores edits made after this time. */
    untilUnixMs: optional(z.number()),
  }),
)
export type SnapshotRequest = z.infer<typeof snapshotRequestSchema>

const snapshotSchema = z.object({ id: taskIdField, warnings: list(text), warningCodes: optional(list(text)) })
export type SnapshotView = z.infer<typeof snapshotSchema>

const placeOf = ({ node, path }: CopyRequestView['to']): string => (node ? `${node}:${path}` : path)

const flag = optional(z.boolean())

const surveyRequestSchema = z.object({
  folder: end.shape.path.startsWith('/'),
  /** The working folder, relative to `folder`. */
  inside: end.shape.path,
  home: end.shape.path.startsWith('/'),
  argv: list(text),
  /** Its words, and the values of `--env`. */
  command: list(text),
  /** The exported variables. A value is read if the project mentions its name, or with `isUsed`. */
  variables: list(z.object({ name: text, value: text, isUsed: z.boolean() })),
  /** Names of variables and packages to search for. */
  terms: list(text),
  /** What options have decided: paths in the folder that go or stay, and paths outside that go. */
  also: list(text),
  keep: list(text),
  outside: list(text),
  /** The folders outside that `--dataset` or the project file sends under their last name. */
  datasets: optional(list(text)),
  /** The list of `--each` from a pipe, a line for each entry. */
  lines: optional(z.string()),
  /** The paths with a stored answer, which need no size. */
  decided: list(text),
  /** Spends a moment on the sizes of large folders. */
  isThorough: flag,
})
export type SurveyRequest = z.infer<typeof surveyRequestSchema>

const foundPathSchema = z.object({
  kind: z.enum(['ignored', 'link', 'outside']),
  /** Relative to the folder, or absolute if it lies outside. */
  path: text,
  type: z.enum(['file', 'folder', 'absent']),
  /** The real path, if a link leads there. */
  target: optional(text),
  ...size,
  /** The size is a lower bound. */
  isPartial: z.boolean(),
  /** `links` lead out of it. */
  holds: optional(z.enum(['objects', 'links', 'checkpoints'])),
  /** A task has written into it. */
  hasResults: flag,
  /** It may have something that must not travel, which a data set would not leave out. */
  hasExcluded: flag,
  /** Why it can never travel. */
  refusal: optional(text),
  /** `the command`, `$NAME` or a file. */
  namedBy: optional(text),
  isTyped: flag,
  /** The command, a variable or a file that the command names has it. */
  isNear: flag,
  /** A file names it in a way that only a mount can serve. */
  needsMount: flag,
})
export type FoundPath = z.infer<typeof foundPathSchema>

const surveySchema = z.object({
  paths: list(foundPathSchema),
  /** The terms that were found, each with what mentions it. */
  terms: z.record(text, text),
  /** The paths in the folder that are named by its own place: absolute, or from `~`. */
  ownPaths: z.array(z.object({ path: text, namedBy: text, isInHome: flag })),
  /** The working folder is one that git ignores, so the repository is not its project. */
  isStartIgnored: flag,
  /** The machines with the role worker that this one does not trust. */
  untrusted: list(text),
})
export type Survey = z.infer<typeof surveySchema>

export const FILES_CALLS = {
  /** Finds what a command could need beyond the files that git would commit. */
  survey: defineCall({
    route: 'POST /v1/snapshots/survey',
    roles: SUBMITTING_ROLES,
    input: surveyRequestSchema,
    output: surveySchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  copy: defineStreamCall({
    route: 'POST /v1/copy',
    roles: ADMIN,
    input: copyRequestSchema,
    output: copyNoticeSchema,
    lastEvent: 'copied',
    about: interruptionWithStatusHint('the copy'),
    audit: ({ from, to }) => {
      const subject = `${placeOf(from)} to ${placeOf(to)}`
      return {
        action: 'files.copy',
        subject,
        doneWith: ({ type }) => (type === 'copied' ? subject : undefined),
      }
    },
  }),
  /** Lists the folders and results of tasks that a node keeps. */
  kept: defineCall({
    route: 'POST /v1/files',
    roles: ALL,
    input: keptRequestSchema,
    output: storedFilesViewSchema,
    isSlow: true,
    audit: ({ deletes, on }) => (deletes ? { action: 'files.clean', subject: on ?? '' } : undefined),
  }),
  /** Takes, compares or releases the folder snapshot that a pool's processes share. It is kept for a day after its last use. */
  snapshot: defineCall({
    route: 'POST /v1/snapshots',
    roles: SUBMITTING_ROLES,
    input: snapshotRequestSchema,
    output: snapshotSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Resolves a task-relative path to the task's machine and the path on that machine. */
  taskPath: defineCall({
    route: 'POST /v1/tasks/:id/path',
    roles: ADMIN,
    input: z.object({ path: end.shape.path, use: z.enum(['source', 'target']) }),
    output: end,
    atWorker: true,
    audit: NO_AUDIT,
  }),
  /** Copies the downloaded results of a task, or its inputs, from this machine's store into a folder. */
  copyResults: defineCall({
    route: 'POST /v1/results/copy',
    roles: SUBMITTING_ROLES,
    input: z.object({ task: taskIdField, to: end.shape.path.startsWith('/'), inputs: optional(z.boolean()) }),
    output: z.object({ ...size, beside: list(text), missing: list(text) }),
    isSlow: true,
    audit: ({ task, to, inputs }) => ({
      action: 'files.copy',
      subject: `${inputs ? 'inputs' : 'results'} of ${task} to ${to}`,
    }),
  }),
  /** Brings back the files that the results of a task have displaced. `displaced` says where the files are that had their names. */
  restore: defineCall({
    route: 'POST /v1/results/restore',
    roles: ADMIN,
    input: z.object({ task: taskIdField, to: optional(end.shape.path.startsWith('/')) }),
    output: z.object({ ...size, beside: list(text), displaced: optional(list(text)) }),
    isSlow: true,
    audit: ({ task }) => ({ action: 'files.copy', subject: `files that ${task} has displaced` }),
  }),
  /** The full receipt of the downloaded results of a task. The lists of a task's view are cut. */
  receipt: defineCall({
    route: 'POST /v1/results/receipt',
    roles: ADMIN,
    input: z.object({ task: taskIdField }),
    output: receiptSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** The downloaded files of a task of which its folder has another version now. */
  replacedResults: defineCall({
    route: 'POST /v1/results/replaced',
    roles: SUBMITTING_ROLES,
    input: z.object({ task: taskIdField }),
    output: z.object({ paths: list(text) }),
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Downloads or deletes the results of a task that wait at its worker. */
  results: defineCall({
    route: 'POST /v1/tasks/:id/files',
    roles: SUBMITTING_ROLES,
    input: resultsRequestSchema,
    output: taskSchema,
    isSlow: true,
    audit: (id, { does }) => ({ action: `results.${does}`, subject: id }),
  }),
}
