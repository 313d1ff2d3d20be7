/**
 * Validates a received admin order against what this node knows of its issuer. Cheap checks come first and the signature last, so that a
 * flood of invalid orders costs no cryptography.
 *
 * An unknown issuer or subject is not an error. The roster and orders propagate separately, so an order may arrive before the credential
 * of its subject. Such an order is skipped, and requested again when the roster grows. The order table decides whether the orders of an
 * expelled issuer still apply.
 */

import { CodedError, LIMITS, type PeerId, type ScopeId } from '../../base/index.ts'
import {
  clientNameOf,
  type DecodedAdminOrder,
  decodeAdminOrder,
  type OrderStatement,
  type SignedOrder,
} from '../../membership/index.ts'
import { ROLE_TABLE, type Roles } from '../roles/role-table.ts'
import type { LegacyOrderSubjects } from './legacy-subjects.ts'
import type { MemberRegistry } from './member-registry.ts'

/** Signs this node's admin orders and verifies those of any node. Injected, because simulations have no real keys. */
export interface AdminOrderSigner {
  sign(statement: Uint8Array): Uint8Array
  verify(issuer: PeerId, statement: Uint8Array, signature: Uint8Array): boolean
}

/**
 * - `foreign_scope`: the order was given for another mesh.
 * - `not_admin`: the role of the issuer does not allow this order.
 * - `implausible_time`: its time is so far ahead that no later order could replace it.
 * - `forged`: it does not carry the signature of its issuer.
 */
export type InvalidOrderReason = 'foreign_scope' | 'not_admin' | 'implausible_time' | 'forged'

export interface OrderValidationContext {
  readonly scopeId: ScopeId
  readonly roster: Pick<MemberRegistry, 'isKnown' | 'roleOf'>
  readonly legacy: Pick<LegacyOrderSubjects, 'exists'>
  readonly keys: AdminOrderSigner
}

/** @returns `strangers` if the issuer or the subject is not in the roster. */
export function validateOrder(
  order: DecodedAdminOrder,
  { scopeId, roster, legacy, keys }: OrderValidationContext,
): 'valid' | 'strangers' | InvalidOrderReason {
  const { says, signed } = order
  if (says.scopeId !== scopeId) return 'foreign_scope'
  if (says.wallMs > LIMITS.orderTimeUnixMsMax) return 'implausible_time'
  const isClientThere = legacy.exists(says.subject)
  const isSubject =
    isClientThere === undefined
      ? roster.isKnown(says.subject)
      : isClientThere || clientNameOf(says) !== undefined
  const role = roster.roleOf(says.issuer)
  if (role === undefined || !isSubject) return 'strangers'
  if (!rolesAllowedToIssueOrder(says).includes(role)) return 'not_admin'
  if (!keys.verify(says.issuer, signed.statement, signed.signature)) return 'forged'
  return 'valid'
}

export function rolesAllowedToIssueOrder({
  field,
  issuer,
  subject,
}: Pick<OrderStatement, 'field' | 'issuer' | 'subject'>): Roles {
  return ROLE_TABLE.order[issuer === subject ? (`own ${field}` as const) : field]
}

/** Decodes an admin order. Returns `undefined` if it is corrupt. */
export function tryReadOrder(signed: SignedOrder): DecodedAdminOrder | undefined {
  try {
    return decodeAdminOrder(signed)
  } catch (thrown) {
    if (thrown instanceof CodedError) return undefined
    throw thrown
  }
}
