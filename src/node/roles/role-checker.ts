/** Checks the role of a machine against the roles that a message or call allows. */
import { CodedError, type PeerId, type Role } from '../../base/index.ts'
import type { Roles } from './role-table.ts'

/** The role checks that message handlers need. */
export type RoleGuard = Pick<RoleChecker, 'refusal' | 'refusalHere'>

/** A guard that allows everything, as if all machines were admins. */
export const ALLOW_ALL_ROLE_GUARD: RoleGuard = { refusal: () => undefined, refusalHere: () => undefined }

interface RightsInit {
  readonly self: PeerId
  /** Returns the peer's role, or `undefined` if the peer is not in the roster. */
  readonly roleOf: (peer: PeerId) => Role | undefined
  readonly nameOf: (peer: PeerId) => string | undefined
}

export class RoleChecker {
  private readonly init: RightsInit

  constructor(init: RightsInit) {
    this.init = init
  }

  get role(): Role | undefined {
    return this.init.roleOf(this.init.self)
  }

  /** The error for a peer that has none of the `allowed` roles. */
  refusal(peer: PeerId, allowed: Roles): CodedError | undefined {
    const role = this.init.roleOf(peer)
    if (role !== undefined && allowed.includes(role)) return undefined
    return new CodedError('role.not_allowed', {
      node: this.init.nameOf(peer) ?? peer,
      role: role ?? 'none',
      needed: allowed.join(' or '),
    })
  }

  /** Like `refusal`, for this machine's own role. */
  refusalHere(allowed: Roles): CodedError | undefined {
    return this.refusal(this.init.self, allowed)
  }
}
