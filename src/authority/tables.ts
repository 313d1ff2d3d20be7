/**
 * The replicated state: all tables, and the values derived from them. Reads come from memory. Writes are recorded, so that
 * the driver can commit the effects of entries in one batch with the applied index. No other object may hold state,
 * because it would be lost at a restart, and replicas would then differ.
 */

import { CodedError, type LeaseId, type PeerId, type ScopeKey } from '../base/index.ts'
import type { RosterEntry } from './commands.ts'
import { LegacyState } from './legacy-state.ts'
import {
  type AuthoritySession,
  answerPageRowFormat,
  type CachedAnswerPage,
  type Invite,
  inviteFormat,
  type Lease,
  leaseFormat,
  rosterFormat,
  sessionFormat,
} from './rows.ts'
import { type Schedule, scheduleFormat } from './schedule-rows.ts'
import type { RecordChange } from './state-store.ts'
import { ReplicatedTable } from './table.ts'

export class AuthorityTables {
  readonly leases = new ReplicatedTable<Lease>('lease', leaseFormat)
  /** Client sessions, keyed by the log index of their `session.open` entry, least recently used first. */
  readonly sessions = new ReplicatedTable<AuthoritySession>('session', sessionFormat)
  /** Cached answers for deduplicating retries, keyed by `answerPageKey`. */
  readonly answers = new ReplicatedTable<CachedAnswerPage>('answers', answerPageRowFormat)
  readonly invites = new ReplicatedTable<Invite>('invite', inviteFormat)
  readonly roster = new ReplicatedTable<RosterEntry>('roster', rosterFormat)
  readonly schedules = new ReplicatedTable<Schedule>('schedule', scheduleFormat)
  readonly legacy = new LegacyState()
  private readonly all = [
    this.leases,
    this.sessions,
    this.answers,
    this.invites,
    this.roster,
    this.schedules,
    ...this.legacy.tables,
  ] as const

  /** Derived: scope key → id of its live lease. */
  readonly leaseOfKey = new Map<ScopeKey, LeaseId>()
  /** Derived index of the roster: node id → peer id. */
  readonly peerOfName = new Map<string, PeerId>()
  /** Derived: the number of answers in all pages. */
  answersRemembered = 0

  /**
   * Fills empty tables. @throws CodedError `wire.malformed` for a record that belongs to no table or cannot be read.
   */
  restore(records: ReadonlyMap<string, Uint8Array>): void {
    for (const [key, value] of records) this.restoreRecord(key, value)
    for (const row of this.leases.values()) this.leaseOfKey.set(row.scopeKey, row.leaseId)
    for (const page of this.answers.values()) this.answersRemembered += page.length
    for (const { nodeId, peer } of this.roster.values()) this.peerOfName.set(nodeId, peer)
    this.orderSessions()
    this.legacy.restored()
  }

  addLease(lease: Lease): void {
    this.leases.put(lease.leaseId, lease)
    this.leaseOfKey.set(lease.scopeKey, lease.leaseId)
  }

  leaseOf(key: ScopeKey): Lease | undefined {
    const id = this.leaseOfKey.get(key)
    return id === undefined ? undefined : this.leases.get(id)
  }

  /** Looks up the peer id of a mesh machine or a legacy node. The mesh machine wins if both have this node id. */
  peerOf(nodeId: string): PeerId | undefined {
    return this.peerOfName.get(nodeId) ?? this.legacy.peerOf(nodeId)
  }

  /** All rows in the order of their keys. The same state gives the same bytes at every replica. */
  records(): readonly (readonly [key: string, value: Uint8Array])[] {
    return this.all
      .flatMap((table) => table.records())
      .sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0))
  }

  takeChanges(): readonly RecordChange[] {
    return this.all.flatMap((table) => table.takeChanges())
  }

  private restoreRecord(recordKey: string, value: Uint8Array): void {
    const slash = recordKey.indexOf('/')
    const [name, key] = [recordKey.slice(0, slash), recordKey.slice(slash + 1)]
    const table = this.all.find((one) => one.name === name)
    if (table === undefined) {
      throw new CodedError('wire.malformed', {
        what: `state record ${recordKey}`,
        reason: 'no table takes it',
      })
    }
    table.restore(key, value)
  }

  private orderSessions(): void {
    const byUse = [...this.sessions.entries()].sort(([, left], [, right]) => left.lastUsed - right.lastUsed)
    for (const [key] of byUse) this.sessions.makeLast(key)
  }
}
