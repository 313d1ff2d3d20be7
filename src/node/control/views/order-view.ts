/** Requests and views for admin orders. */
import { z } from 'zod'
import { LIMITS } from '../../../base/index.ts'
import { absent, list, nodeIdField, text, unixMsField } from './fields.ts'

const field = z.enum(['quarantine', 'maintenance', 'retire', 'freeze'])

export const orderSchema = z.lazy(() =>
  z.object({
    node: nodeIdField,
    /** The kind of order. It can also be `expel`, although expulsions are issued through the `expel` call instead of `order`. */
    field: z.enum([...field.options, 'expel']),
    /** `false`: the order lifts an earlier one. */
    on: z.boolean(),
    reason: absent(text),
    untilUnixMs: absent(unixMsField),
    drainDeadlineUnixMs: absent(unixMsField),
    issuer: nodeIdField,
    /** When the order was issued. This is hybrid logical time, so it follows whichever machine's clock was furthest ahead. */
    givenUnixMs: unixMsField,
    /** In the answer to a new order: the other machines that have confirmed it, and those that have not. */
    confirmed: list(nodeIdField).optional(),
    unconfirmed: list(nodeIdField).optional(),
    /** In the answer to a quarantine or retirement: the node is an admin, so it can lift the order itself. */
    canLift: z.boolean().optional(),
  }),
)
export type OrderView = z.infer<typeof orderSchema>

export const ordersSchema = list(orderSchema)

/** Marks the maintenance of `populi service restart`. */
export const RESTART_ORDER_REASON = 'the node restarts when its tasks have ended'

const span = z.int().positive().max(LIMITS.orderSpanMsMax)

export const orderRequestSchema = z
  .object({
    /** The name or the peer id of a node. */
    node: text.min(1),
    field,
    on: z.boolean(),
    reason: absent(text.min(1).max(LIMITS.orderReasonCharsMax)),
    /** When maintenance ends automatically. `inMs` counts from the current time of the node that issues the order. */
    until: absent(z.union([z.object({ atUnixMs: z.int().positive() }), z.object({ inMs: span })])),
    /** The drain timeout: work that is still running after this time is stopped. */
    drainMs: absent(span),
  })
  .refine(
    ({ field, on, until, drainMs }) =>
      (field === 'maintenance' && on) || (until === undefined && drainMs === undefined),
    'only a maintenance that begins has an end or a deadline',
  )
export type OrderRequest = z.infer<typeof orderRequestSchema>
