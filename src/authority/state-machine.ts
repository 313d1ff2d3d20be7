/**
 * The scope's replicated state machine: committed entries go in, answers and events come out. Every replica that
 * applies the same log has the same tables. So nothing here may depend on a clock, on randomness or on the present
 * leader: *only an entry ends a lease; clocks never decide inside `apply`*.
 *
 * The lease id is the fencing token and the index of the grant's entry. It rises, never repeats, and is the same at
 * every replica.
 *
 * A holder may execute as soon as the lease is granted (ADR 0017), so a lease ends when its holder releases it or when
 * it expires. Until the first renewal its grantor may release it too, because the grantor knows whether the holder was
 * ever told of it. A lease that an admin has revoked *cools*: it stays live, so that no other node gets the key, but
 * cannot be renewed, so that it ends within its span (ADR 0008). Only a forced revocation ends a lease whose holder may
 * still execute; its event says so.
 */

import {
  assert,
  CodedError,
  InvariantError,
  type LeaseId,
  type LogIndex,
  type PeerId,
  type ScopeKey,
  type Term,
  toCodedError,
  type UnixMs,
} from '../base/index.ts'
import { type AuthorityAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext, AuthorityEvent } from './apply-context.ts'
import { decodeProposal } from './command-codec.ts'
import type { AuthorityCommand, Proposal, RosterEntry } from './commands.ts'
import { deriveSnapshotEvents } from './install.ts'
import { expireLeases, grantLease, releaseLease, renewLease, revokeLease } from './lease-commands.ts'
import { applyLegacyCommand } from './legacy-execute.ts'
import type { LegacyView } from './legacy-state.ts'
import { admitFounder, admitPeer, createInvite } from './roster-commands.ts'
import type { Invite, Lease } from './rows.ts'
import { applyScheduleCommand, markSchedulesTakenOver } from './schedule-commands.ts'
import { isScheduleCommand, type Schedule } from './schedule-rows.ts'
import { cacheSessionAnswer, findCachedAnswer, openSession } from './sessions.ts'
import { encodeSnapshot } from './snapshot.ts'
import type { RecordChange, SavedAuthorityState } from './state-store.ts'
import { AuthorityTables } from './tables.ts'
import { beginTakeoverWait, findTakeoverWait, type TakeoverWait } from './takeover-wait.ts'

export interface AppliedEntryResult {
  readonly answer: AuthorityAnswer
  readonly events: readonly AuthorityEvent[]
  /** Why the entry was not applied. */
  readonly error?: CodedError
}

export class AuthorityStateMachine {
  private tables = new AuthorityTables()
  private applied: LogIndex

  /** @throws CodedError `store.corrupt` for an unreadable record. Skipping the record would make this replica diverge from the others. */
  constructor(saved: SavedAuthorityState) {
    this.applied = saved.appliedIndex
    try {
      this.tables.restore(saved.records)
    } catch (cause) {
      if (!(cause instanceof CodedError)) throw cause
      throw new CodedError('store.corrupt', { path: 'the replicated state', what: cause.message }, { cause })
    }
  }

  get appliedIndex(): LogIndex {
    return this.applied
  }

  /**
   * Applies the committed entry at `index`, which must be the next one. A malformed entry, or one that cannot be
   * executed, is skipped. It is on every disk, so an error here would stop every replica at each start (ADR 0026).
   */
  apply(index: LogIndex, term: Term, data: Uint8Array): AppliedEntryResult {
    this.moveTo(index)
    try {
      return this.execute(index, term, decodeProposal(data))
    } catch (thrown) {
      if (thrown instanceof InvariantError) throw thrown
      const error = toCodedError(thrown)
      return { answer: refusedAnswer(error.code, error.details), events: [], error }
    }
  }

  private execute(index: LogIndex, term: Term, proposal: Proposal): AppliedEntryResult {
    const context: ApplyContext = { tables: this.tables, index, term, proposal, events: [] }
    const { request } = proposal
    if (request === undefined) return { answer: execute(context, proposal.command), events: context.events }
    const recalled = findCachedAnswer(context, request)
    if (recalled !== undefined) return { answer: recalled, events: [] }
    const answer = execute(context, proposal.command)
    cacheSessionAnswer(context, request, answer)
    return { answer, events: context.events }
  }

  /** Advances the applied index past an entry that holds no command. */
  skip(index: LogIndex): void {
    this.moveTo(index)
  }

  /** Changes of the tables since the last call, to be committed together with `appliedIndex`. */
  takeChanges(): readonly RecordChange[] {
    return this.tables.takeChanges()
  }

  /** The whole state at `appliedIndex`, including remembered answers. The bytes are the same at every replica. */
  snapshot(): Uint8Array {
    return encodeSnapshot(this.tables)
  }

  /** The whole state, as key-value records for the store. */
  records(): ReturnType<AuthorityTables['records']> {
    return this.tables.records()
  }

  copy(): AuthorityStateMachine {
    const records = new Map(this.records())
    return new AuthorityStateMachine({ appliedIndex: this.applied, records })
  }

  /** Builds the snapshot that starts the new log at `index` after a takeover. For `wait`, see `takeover-wait.ts`. */
  snapshotForTakeover(index: LogIndex, wait: TakeoverWait | undefined, now: UnixMs): Uint8Array {
    const copy = this.copy()
    copy.beginTakeover(index, wait, now)
    return copy.snapshot()
  }

  /** Applies a takeover to this state directly, outside any log. Never call this on the state of a running replica. */
  beginTakeover(index: LogIndex, wait: TakeoverWait | undefined, now: UnixMs): void {
    if (wait !== undefined) beginTakeoverWait(this.tables, index, wait)
    markSchedulesTakenOver(this.tables, now)
  }

  /** The lease that represents the waiting period after a takeover, in which leases missing from the new log run out. */
  get takeoverWait(): Lease | undefined {
    return findTakeoverWait(this.tables)
  }

  /**
   * Replaces the whole state by the records of a snapshot (`decodeSnapshot`). If one of them cannot be read, nothing is
   * replaced. The caller has already stored the records, so they do not count as changes. Changes of the old state that
   * were not taken yet are dropped.
   * @returns events for the differences, as if the missed entries had been applied.
   * @throws CodedError `wire.malformed`
   */
  install(records: ReadonlyMap<string, Uint8Array>, appliedIndex: LogIndex): readonly AuthorityEvent[] {
    assert(appliedIndex >= this.applied, `a snapshot at ${appliedIndex} is older than ${this.applied}`)
    const before = this.tables
    const after = new AuthorityTables()
    after.restore(records)
    this.tables = after
    this.applied = appliedIndex
    return deriveSnapshotEvents(before, after, appliedIndex)
  }

  /** The number of live leases. Cheaper than `leases().length`, which sorts. */
  get leaseCount(): number {
    return this.tables.leases.size
  }

  /** All live leases, sorted by id. Includes revoked leases that have not ended yet. */
  leases(): readonly Lease[] {
    return [...this.tables.leases.values()].sort((left, right) => left.leaseId - right.leaseId)
  }

  leaseOf(key: ScopeKey): Lease | undefined {
    return this.tables.leaseOf(key)
  }

  lease(id: LeaseId): Lease | undefined {
    return this.tables.leases.get(id)
  }

  roster(): readonly RosterEntry[] {
    return [...this.tables.roster.values()]
  }

  schedules(): Iterable<Schedule> {
    return this.tables.schedules.values()
  }

  schedule(name: string): Schedule | undefined {
    return this.tables.schedules.get(name)
  }

  invites(): readonly Invite[] {
    return [...this.tables.invites.values()]
  }

  invite(inviteId: string): Invite | undefined {
    return this.tables.invites.get(inviteId)
  }

  rosterEntry(peer: PeerId): RosterEntry | undefined {
    return this.tables.roster.get(peer)
  }

  /** The current state for legacy clients. Installing a snapshot replaces the object. */
  get legacy(): LegacyView {
    return this.tables.legacy
  }

  /** The peer with this name: a machine of the mesh, or a node that joined over HTTP. */
  peerOf(nodeId: string): PeerId | undefined {
    return this.tables.peerOf(nodeId)
  }

  private moveTo(index: LogIndex): void {
    assert(index === this.applied + 1, `entry ${index} follows ${this.applied}`)
    this.applied = index
  }
}

function execute(context: ApplyContext, command: AuthorityCommand): AuthorityAnswer {
  switch (command.type) {
    case 'session.open':
      return openSession(context)
    case 'lease.grant':
      return grantLease(context, command)
    case 'lease.renew':
      return renewLease(context, command)
    case 'lease.release':
      return releaseLease(context, command)
    case 'lease.revoke':
      return revokeLease(context, command)
    case 'lease.expire':
      return expireLeases(context, command)
    case 'invite.create':
      return createInvite(context, command)
    case 'roster.admit':
      return admitPeer(context, command)
    case 'roster.found':
      return admitFounder(context, command)
    default:
      return isScheduleCommand(command)
        ? applyScheduleCommand(context, command)
        : applyLegacyCommand(context, command)
  }
}
