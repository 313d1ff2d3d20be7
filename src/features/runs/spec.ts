/** The control calls about past runs. Only the machine on which a task was typed knows its inputs. */

import { z } from 'zod'
import { inputDifferenceSchema, LIMITS } from '../../base/index.ts'
import {
  absent,
  count,
  defineCall,
  list,
  NO_AUDIT,
  optional,
  retryChangesSchema,
  runRequestSchema,
  taskIdField,
  taskSchema,
  text,
} from '../../node/control/index.ts'
import { SUBMITTING_ROLES } from '../../node/roles/index.ts'

import { runValuesSchema } from './last-values.ts'

const names = z.record(text, text)

const runDifferenceSchema = z.object({
  /** The command, options, variables, commit and hardware that differ. */
  options: list(z.object({ name: text, one: absent(text), other: absent(text) })),
  files: list(inputDifferenceSchema),
  /** The number of changed files that did not fit into `files`. */
  moreFiles: count,
  /** Why the files were not compared. */
  unknown: optional(text),
})
export type RunDifference = z.infer<typeof runDifferenceSchema>

export interface MetricCurve {
  /** The label of the x axis, such as `step`. */
  readonly axis: string
  readonly points: readonly (readonly [x: number, y: number])[]
  /** The exact latest value. Unlike `points`, it is never averaged. */
  readonly last: number
  /** The position of the latest value, such as `step 20`, if its line names one. */
  readonly at?: string | undefined
  /** If the metric has become NaN or infinite, the position at which that began, such as `step 21`. */
  readonly nanSince: string | undefined
  /** Its latest value was printed before the first training loss, like a setting or a baseline. */
  readonly isEarly?: boolean | undefined
}

const valuesRequestSchema = z.object({
  /** A name in lower case that is wanted besides the usual metrics. */
  by: optional(text),
  /** Without it, only the values from artifacts are returned. */
  readsOutput: z.boolean(),
  /** Asks for the members of an array, from this position on. */
  from: optional(count.max(LIMITS.arrayMembersMax)),
})
export type ValuesRequest = z.infer<typeof valuesRequestSchema>

const valuesPageSchema = z.object({ runs: list(runValuesSchema) })
export type ValuesPage = z.infer<typeof valuesPageSchema>

export const RUN_CALLS = {
  /** The last values of a task, or of the members of an array. */
  values: defineCall({
    route: 'POST /v1/tasks/:id/values',
    roles: SUBMITTING_ROLES,
    input: valuesRequestSchema,
    output: valuesPageSchema,
    isSlow: true,
    inHistory: true,
    audit: NO_AUDIT,
  }),
  /** Finds the task that has made a downloaded file, and the path that the file had then. */
  findMaker: defineCall({
    route: 'POST /v1/runs/maker',
    roles: SUBMITTING_ROLES,
    input: z.object({ path: text.startsWith('/') }),
    output: z.object({ taskId: taskIdField, path: text }),
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** The variables of a task with a folder, and the source of each secret. */
  variables: defineCall({
    route: 'POST /v1/runs/variables',
    roles: SUBMITTING_ROLES,
    input: z.object({ task: taskIdField }),
    output: z.object({
      env: absent(names),
      secrets: absent(names),
      /** The names of its exported variables. Absent if it was submitted without those of its shell. */
      exported: optional(list(text)),
    }),
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** The names in which these exported variables differ from those of a task with a folder. */
  listOtherVariables: defineCall({
    route: 'POST /v1/runs/other-variables',
    roles: SUBMITTING_ROLES,
    input: z.object({ task: taskIdField, values: names }),
    output: z.object({ names: z.array(text) }),
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Compares two tasks, or one with its folder as it is now. */
  compareRuns: defineCall({
    route: 'POST /v1/runs/difference',
    roles: SUBMITTING_ROLES,
    input: z.object({ one: taskIdField, other: optional(taskIdField) }),
    output: runDifferenceSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
  /** Submits a task or one member again, with the inputs that it was submitted with. */
  repeatRun: defineCall({
    route: 'POST /v1/runs/repeat',
    roles: SUBMITTING_ROLES,
    input: z.object({
      task: taskIdField,
      secretValues: runRequestSchema.shape.secretValues,
      changes: optional(retryChangesSchema),
    }),
    output: taskSchema,
    isSlow: true,
    audit: ({ task }) => ({ action: 'task.retry', subject: task }),
  }),
}
