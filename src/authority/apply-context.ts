import type { LogIndex, Term } from '../base/index.ts'
import type { Proposal, RosterEntry } from './commands.ts'
import type { LegacyNode } from './legacy-rows.ts'
import type { Lease } from './rows.ts'
import type { AuthorityTables } from './tables.ts'

/**
 * Why a lease is no longer live.
 * - `released`: by the holder after its work has terminated, or by the grantor if the work never started.
 * - `expired`: its TTL has passed on the leader's clock.
 * - `forced`: revoked while its holder may still execute. Single ownership was waived; `lease.revocation` names the
 *   node that asked for it.
 * - `unseen`: it ended in entries that this replica received only as a snapshot, so the reason is unknown here.
 */
export type LeaseEndReason = 'released' | 'expired' | 'forced' | 'unseen'

/** An event for the node, caused by an applied entry or an installed snapshot. */
export type AuthorityEvent =
  | { readonly type: 'lease-granted'; readonly lease: Lease }
  | { readonly type: 'lease-renewed'; readonly lease: Lease }
  /** The holder must stop now. The key stays taken until the lease ends. */
  | { readonly type: 'lease-revoked'; readonly lease: Lease }
  | { readonly type: 'lease-ended'; readonly lease: Lease; readonly how: LeaseEndReason }
  | { readonly type: 'peer-admitted'; readonly entry: RosterEntry }
  /** Not emitted for an installed snapshot, because only the leader needs this event. */
  | { readonly type: 'schedule-changed'; readonly name: string }
  | { readonly type: 'legacy-joined'; readonly node: LegacyNode }
  /** `forgotten`: evicted after a long silence, to make room for a new node. `unseen`: missing from an installed snapshot, reason unknown. */
  | {
      readonly type: 'legacy-left'
      readonly node: LegacyNode
      readonly how: 'left' | 'forgotten' | 'unseen'
    }
  /** The mailbox dropped `count` unacknowledged messages to make room for newer ones. */
  | { readonly type: 'mail-dropped'; readonly count: number }
  /**
   * The state was replaced by that of a snapshot. This event comes after the events for the differences. Leases that
   * began and ended in between cause no event, so code that waits for the end of a lease has to look it up.
   */
  | { readonly type: 'state-installed'; readonly appliedIndex: LogIndex }

/** The input of a command handler: the tables, the entry's place in the log, and a list for the events. */
export interface ApplyContext {
  readonly tables: AuthorityTables
  readonly index: LogIndex
  readonly term: Term
  readonly proposal: Proposal
  readonly events: AuthorityEvent[]
}
