/** Lists of tasks: of this machine and its history, or of all machines. */

import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, count, list, nodeIdField, optional, taskIdField, text, unixMsField } from './fields.ts'
import { taskSchema, taskState } from './task-view.ts'

/** The place of a task in a list, which begins with the newest task. */
const cursorSchema = z.object({ createdUnixMs: unixMsField, taskId: taskIdField })
export type TaskCursor = z.infer<typeof cursorSchema>

const searchText = text.max(LIMITS.taskSearchCharsMax)

/** A task is listed if it fits all fields. */
export const taskQuerySchema = z.object({
  /** Whether the other machines are asked, too. */
  mesh: optional(z.boolean()),
  states: optional(list(taskState)),
  /** The task was submitted or has ended after this time, or is unfinished. */
  sinceUnixMs: optional(unixMsField),
  /** Each word occurs in its name or command, in any case, or begins its id. */
  text: optional(searchText),
  /** Its whole name. */
  name: optional(searchText),
  /** The beginning of its id. */
  idPrefix: optional(text.regex(/^\d{1,16}$/)),
  /** The machine on which it runs or ran. */
  node: optional(searchText),
  /** `folded`, the default: an array or group stands for its members. `all`: members are listed, too. */
  members: optional(z.enum(['folded', 'all'])),
  /** Only the members of this array or group. */
  partOf: optional(taskIdField),
  /** `next` of the page before. */
  before: optional(cursorSchema),
  limit: count.min(1).max(LIMITS.taskPageMax),
})
export type TaskQuery = z.infer<typeof taskQuerySchema>

/** A machine whose tasks are missing. */
const unaskedSchema = z.object({ node: nodeIdField, why: text })
export type Unasked = z.infer<typeof unaskedSchema>

export const taskPageSchema = z.object({
  /** The newest first. */
  tasks: list(taskSchema),
  /** Absent on the last page. */
  next: absent(cursorSchema),
  unasked: list(unaskedSchema),
})
export type TaskPage = z.infer<typeof taskPageSchema>

export const taskNameRequestSchema = z.object({
  /** An id, the beginning of one, a name, or `last`. */
  typed: searchText.min(1),
  /** The caller ends or deletes something, so a name must fit only one unfinished task. */
  ends: z.boolean(),
})
export type TaskNameRequest = z.infer<typeof taskNameRequestSchema>
