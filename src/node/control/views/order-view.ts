/** Admin orders as people see and give them. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, list, nodeIdField, text, unixMsField } from './fields.ts'

const field = z.enum(['quarantine', 'maintenance', 'retire', 'freeze'])

export const orderSchema = z.object({
  node: nodeIdField,
  /** `expel` has a call of its own. */
  field: z.enum([...field.options, 'expel']),
  /** `false`: the order lifts an earlier one. */
  on: z.boolean(),
  reason: absent(text),
  untilUnixMs: absent(unixMsField),
  drainDeadlineUnixMs: absent(unixMsField),
  issuer: nodeIdField,
  /** By the clock that was furthest ahead when the order was given. */
  givenUnixMs: unixMsField,
  /** In the answer to a new order: the other machines that have confirmed it, and those that have not. */
  confirmed: list(nodeIdField).optional(),
  unconfirmed: list(nodeIdField).optional(),
})
export type OrderView = z.infer<typeof orderSchema>

export const ordersSchema = list(orderSchema)

const span = z.int().positive().max(LIMITS.orderSpanMsMax)

export const orderRequestSchema = z
  .object({
    /** The name or the peer id of a node. */
    node: text.min(1),
    field,
    on: z.boolean(),
    reason: absent(text.min(1).max(LIMITS.orderReasonCharsMax)),
    /** When a maintenance ends by itself. A span counts from now, by the clock of the node that gives the order. */
    until: absent(z.union([z.object({ atUnixMs: z.int().positive() }), z.object({ inMs: span })])),
    /** After this time a maintenance ends the work that still runs. */
    drainMs: absent(span),
  })
  .refine(
    ({ field, on, until, drainMs }) =>
      (field === 'maintenance' && on) || (until === undefined && drainMs === undefined),
    'only a maintenance that begins has an end or a deadline',
  )
export type OrderRequest = z.infer<typeof orderRequestSchema>
