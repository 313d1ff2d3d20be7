/** The question and the answer of `populi depends`. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { count, list, nodeIdField, text } from './fields.ts'

export const fleetText = text.max(LIMITS.fleetTextCharsMax)

export const needSchema = z.object({
  kind: z.enum(['vote', 'schedule', 'task', 'results', 'invite', 'client', 'model', 'rules']),
  /** Such as the name of the schedule or the id of the task. */
  name: fleetText,
  /** `off`: it stops or waits as soon as the machine is off. `removed`: it suffers only if the machine never comes back. */
  when: z.enum(['off', 'removed']),
  /** A sentence for people, and what they can do. */
  message: fleetText,
  hint: fleetText,
})
export type Need = z.infer<typeof needSchema>

export const dependsSchema = z.object({
  node: nodeIdField,
  needs: list(needSchema),
  /** The number of needs that were left out. */
  more: count,
  /** Machines that are off or too old to answer. Their tasks, results and clients are missing in the list. */
  unasked: list(nodeIdField),
})
export type DependsView = z.infer<typeof dependsSchema>

export const dependsRequestSchema = z.object({ node: text })
export type DependsRequest = z.infer<typeof dependsRequestSchema>
