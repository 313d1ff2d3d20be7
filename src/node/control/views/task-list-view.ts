/** Lists of tasks: of this machine and its history, or of all machines. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, optional, taskIdField, text, unixMsField } from './fields.ts'
import { taskSchema, taskState } from './task-view.ts'

/** A pagination cursor: the position of a task in a list sorted newest first. */
const cursorSchema = z.object({ createdUnixMs: unixMsField, taskId: taskIdField })
export type TaskCursor = z.infer<typeof cursorSchema>

const searchText = text.max(LIMITS.taskSearchCharsMax)

/** A task is listed if it matches all given fields. */
export const taskQuerySchema = z.object({
  /** Whether to include the tasks of all other machines. */
  mesh: optional(z.boolean()),
  states: optional(list(taskState)),
  /** Matches tasks that were submitted or ended after this time, and all unfinished tasks. */
  sinceUnixMs: optional(unixMsField),
  /** Each word must occur in the task's name or command (ignoring case), or be a prefix of its id. */
  text: optional(searchText),
  /** Must match the task's whole name. */
  name: optional(searchText),
  idPrefix: optional(text.regex(/^\d{1,16}$/)),
  /** The machine on which the task runs or ran. */
  node: optional(searchText),
  /** `folded` (the default) lists an array or group as one row. `all` also lists its member tasks. */
  members: optional(z.enum(['folded', 'all'])),
  /** Only the members of this array or group. */
  partOf: optional(taskIdField),
  /** Only tasks that repeat another. */
  onlyRetries: optional(z.boolean()),
  /** Only tasks that began more than once. */
  onlyRestarted: optional(z.boolean()),
  /** Omits the kinds of task that people see only on request, such as connections, unless the query is a search. */
  onlyListed: optional(z.boolean()),
  /** The `next` cursor of the previous page. */
  before: optional(cursorSchema),
  limit: count.min(1).max(LIMITS.taskPageMax),
})
export type TaskQuery = z.infer<typeof taskQuerySchema>

/** A machine that could not be queried, so its tasks are missing from the list. */
const unaskedSchema = z.object({ node: nodeIdField, why: text })
export type UnqueriedNode = z.infer<typeof unaskedSchema>

export const taskPageSchema = z.object({
  /** The newest first. */
  tasks: list(taskSchema),
  /** Absent on the last page. */
  next: absent(cursorSchema),
  unasked: list(unaskedSchema),
})
export type TaskPage = z.infer<typeof taskPageSchema>

/**
 * What a command does with a task, which decides what a name means (ADR 0136).
 * - `read`: the newest, unless the newest that was typed here is unfinished.
 * - `own`: it repeats, ranks, overwrites or builds on the task. If any was typed here, the name means the newest of those.
 * - `restart`: as `own`, but an unfinished task comes first.
 * - `end`: as `restart`, and several candidates are refused.
 */
const TASK_USES = ['read', 'own', 'restart', 'end'] as const
export type TaskUse = (typeof TASK_USES)[number]

export const taskLookupRequestSchema = z.lazy(() =>
  z.object({
    /** The user's input: an id, an id prefix, a name, or `last`. */
    typed: searchText.min(1),
    use: z.enum(TASK_USES),
  }),
)
export type TaskLookupRequest = z.infer<typeof taskLookupRequestSchema>

export const foundTaskSchema = z.object({
  unasked: list(unaskedSchema),
  task: taskSchema,
  /** A task of the same name that was passed over. One of the two was typed on this machine. */
  other: optional(taskSchema),
  /** The machine that answers. */
  self: nodeIdField,
})
export type FoundTask = z.infer<typeof foundTaskSchema>
