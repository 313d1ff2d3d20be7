/**
 * Admin orders: signed statements of a peer with the role `admin` about one node. Any node can check them offline and pass them
 * on. The signature covers the bytes of the statement, so these are kept and passed on unchanged, and never encoded again.
 *
 * | field         | while it is on                                                                                    |
 * | ------------- | ------------------------------------------------------------------------------------------------- |
 * | `quarantine`  | no new work and no renewals: running work ends with its lease                                     |
 * | `maintenance` | no new work; running work may continue, until `drainDeadlineUnixMs` if set. Ends at `untilUnixMs` |
 * | `retire`      | like `quarantine`, but permanent, and the node has no vote                                        |
 * | `expel`       | the machine does not belong to the mesh (`expulsions.ts`). Never lifted                           |
 * | `freeze`      | new work only if it names the node; running work continues                                        |
 */

import { z } from 'zod'
import { bytesSchema, decode, encode, LIMITS, type PeerId, parsePeerId, type UnixMs } from '../base/index.ts'
import { compareHybridTimes } from './hybrid-clock.ts'
import { checkEncodedSize, signatureSchema } from './wire-fields.ts'

export const ORDER_FIELDS = ['quarantine', 'maintenance', 'retire', 'expel', 'freeze'] as const
export type OrderField = (typeof ORDER_FIELDS)[number]
export const isOrderField = (text: string): text is OrderField => ORDER_FIELDS.some((field) => field === text)

/** The length of an order's id, which is the first 128 bits of its signature and therefore unique. */
export const ORDER_ID_BYTES = 16

const peer = z.string().transform((text): PeerId => parsePeerId(text))
const unixMs = z
  .number()
  .int()
  .nonnegative()
  .max(LIMITS.orderTimeUnixMsMax)
  .transform((value) => value as UnixMs)

const about = {
  version: z.literal(1),
  scopeId: z.string().max(LIMITS.idBytesMax),
  issuer: peer,
  subject: peer,
  /** When the order was issued, as hybrid time. Its plausibility is checked when the order is validated. */
  wallMs: z.number().int().nonnegative(),
  counter: z.number().int().nonnegative().max(LIMITS.orderCounterMax),
  /** `false` lifts an earlier order. */
  on: z.boolean(),
  /** A human-readable explanation. */
  reason: z.string().min(1).max(LIMITS.orderReasonCharsMax).optional(),
}

/** The name of a legacy client, if the order also holds after the client has left and joined again. */
const clientName = z.string().min(1).max(LIMITS.legacyNodeIdBytesMax).optional()

const quarantine = z.object({ field: z.literal('quarantine'), ...about, clientName })
const maintenance = z.object({
  field: z.literal('maintenance'),
  ...about,
  /** When the maintenance ends automatically. Each node checks this against its own wall clock. */
  untilUnixMs: unixMs.optional(),
  /** Running work is terminated at this time, with its usual grace period. */
  drainDeadlineUnixMs: unixMs.optional(),
})
const retire = z.object({ field: z.literal('retire'), ...about, clientName })
const freeze = z.object({ field: z.literal('freeze'), ...about })
const expel = z.object({ field: z.literal('expel'), ...about, on: z.literal(true) })

const statementSchema = z.discriminatedUnion('field', [quarantine, maintenance, retire, expel, freeze])
export type OrderStatement = Readonly<z.output<typeof statementSchema>>
export type MaintenanceStatement = Extract<OrderStatement, { field: 'maintenance' }>

/** The orders that end all work of a node. */
export const STOPPING_FIELDS = ['quarantine', 'retire'] as const
type StoppingField = (typeof STOPPING_FIELDS)[number]
export const isStoppingField = (field: string): field is StoppingField =>
  STOPPING_FIELDS.some((one) => one === field)

export const clientNameOf = (says: OrderStatement): string | undefined =>
  'clientName' in says ? says.clientName : undefined

export const signedOrderSchema = z.object({
  statement: bytesSchema.refine((bytes) => bytes.length <= LIMITS.orderBytesMax, 'too long'),
  signature: signatureSchema,
})
export type SignedOrder = Readonly<z.output<typeof signedOrderSchema>>

/** A decoded admin order with its signed bytes. Decoding does not validate it: the caller checks the signature and the issuer's role. */
export interface DecodedAdminOrder {
  readonly says: OrderStatement
  readonly signed: SignedOrder
}

/** The bytes to be signed. @throws CodedError `limit.exceeded` */
export function encodeOrderStatement(statement: OrderStatement): Uint8Array {
  return checkEncodedSize(encode(statement), LIMITS.orderBytesMax, 'an admin order')
}

/** @throws CodedError `wire.malformed`, `input.invalid` */
export function decodeAdminOrder(signed: SignedOrder): DecodedAdminOrder {
  return { says: decode(statementSchema, signed.statement, 'admin order'), signed }
}

/** An order's id: a prefix of its signature, which is unique to the statement and its issuer. */
export const orderId = ({ signature }: SignedOrder): Uint8Array => signature.subarray(0, ORDER_ID_BYTES)

/**
 * Decides which of two orders about the same field of the same node is in force: positive when it is `left`. The later order
 * wins. If two orders have the same time, the stricter wins, because the issuer of a stop may know of a danger, and the issuer of a
 * lift only of an inconvenience. After that the larger bytes win, so that every node decides alike. This is a total order, so
 * keeping the greatest order is a merge that is commutative, associative and idempotent.
 */
export function compareOrders(left: DecodedAdminOrder, right: DecodedAdminOrder): number {
  return (
    compareHybridTimes(left.says, right.says) ||
    compareLexically(strictness(left.says), strictness(right.says)) ||
    compareLexically(left.signed.statement, right.signed.statement) ||
    compareLexically(left.signed.signature, right.signed.signature)
  )
}

/** A sort key for how strict an order is. On beats off, then longer maintenance beats shorter, then an earlier drain deadline beats a later one. */
function strictness(says: OrderStatement): readonly number[] {
  if (!says.on || says.field !== 'maintenance') return [Number(says.on), 0, 0]
  const never = LIMITS.orderTimeUnixMsMax + 1
  return [1, says.untilUnixMs ?? never, -(says.drainDeadlineUnixMs ?? never)]
}

function compareLexically(
  left: Uint8Array | readonly number[],
  right: Uint8Array | readonly number[],
): number {
  for (const [at, value] of left.entries()) {
    const other = right[at]
    if (other === undefined) return 1
    if (value !== other) return value - other
  }
  return left.length - right.length
}
