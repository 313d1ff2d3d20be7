import { z } from 'zod'
import { defineCall, list, NO_AUDIT, taskIdField, text } from '../../node/control/index.ts'
import { SUBMITTING_ROLES } from '../../node/roles/index.ts'

const awaitedSchema = z.object({
  names: list(text),
  /** A worker is fetching one of them. */
  isFetching: z.boolean(),
})
export type AwaitedDatasets = z.infer<typeof awaitedSchema>

export const DATASET_CALLS = {
  /** The data sets of this machine that a task at a keeper still needs from it. */
  awaitedDatasets: defineCall({
    route: 'POST /v1/datasets/awaited',
    roles: SUBMITTING_ROLES,
    input: z.object({ task: taskIdField }),
    output: awaitedSchema,
    isSlow: true,
    audit: NO_AUDIT,
  }),
}
