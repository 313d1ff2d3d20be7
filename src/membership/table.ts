/**
 * The membership table: one row per credential in the roster, including this node's, so unknown peers cannot fill it. Every row change
 * goes through `learn`, which updates the derived state: the hash, the count of alive or suspect members, the neighbours and the
 * tombstones.
 */
import { bootMs, type NodeId, type PeerId, present } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { MemberChangeCause, MemberRoster, MemberStatus } from './events.ts'
import { generationOf } from './incarnation.ts'
import { Member, type MemberStatusFact, supersedesMemberStatus } from './member.ts'
import { NeighbourRings } from './neighbours.ts'
import type { SignedRecord } from './signed-record.ts'
import { TableHash } from './table-hash.ts'

export class MembershipTable {
  readonly hash = new TableHash()
  /** All members, in roster order. */
  members: readonly Member[] = []
  /** This node's own row. */
  readonly self: Member
  /** The number of alive or suspect members, including this node. */
  liveCount = 0
  neighbours: readonly Member[] = []
  /** Members with an open suspicion, whether or not this node has marked them `suspect`. */
  readonly underSuspicion = new Set<Member>()
  private readonly context: MembershipContext
  private readonly rows = new Map<PeerId, Member>()
  private rings: NeighbourRings | undefined
  private areNeighboursStale = false

  constructor(context: MembershipContext, roster: MemberRoster) {
    this.context = context
    this.self = this.add(context.self, present(roster.get(context.self), 'this node in its own roster'))
    this.setRoster(roster)
  }

  /** Looks up a peer that a message names. Unlike `find`, it increments `ignored.stranger` if the peer is not in the roster. */
  other(peer: PeerId): Member | undefined {
    const member = this.rows.get(peer)
    if (member === undefined) this.context.ignored.stranger += 1
    return member
  }

  find(peer: PeerId): Member | undefined {
    return this.rows.get(peer)
  }

  /** Applies `fact` if it overrules the member's current state. @returns whether it was applied. */
  learn(member: Member, fact: MemberStatusFact, cause: MemberChangeCause, by?: PeerId): boolean {
    if (!supersedesMemberStatus(fact, member)) return false
    const from = member.isForgotten ? 'unseen' : member.status
    const wasLive = member.isLive
    if (generationOf(fact.incarnation) > generationOf(member.incarnation)) startGeneration(member)
    if (fact.incarnation > member.incarnation)
      member.busyUntil = bootMs(this.context.now + this.context.options.busyMs)
    if (fact.incarnation > member.incarnation || !keepsSuspicion(fact.status)) this.endSuspicion(member)
    member.incarnation = fact.incarnation
    member.status = fact.status
    member.isForgotten = false
    if (fact.status === 'alive') member.knownAliveAt = this.context.now
    this.liveCount += Number(member.isLive) - Number(wasLive)
    if (member.isLive !== wasLive) this.areNeighboursStale = true
    this.updateTombstone(member)
    this.hash.update(member)
    if (member !== this.self) this.announce(member, from, member.status, cause, by)
    return true
  }

  /** Stores the newest record of `member`. The caller has verified the record. */
  keepRecord(member: Member, record: SignedRecord, bytes: number): void {
    member.record = record
    member.recordBytes = bytes
    this.hash.update(member)
  }

  /** Adds and removes members to match `roster`. @returns the removed members. */
  setRoster(roster: MemberRoster): readonly Member[] {
    const gone = this.members.filter(
      (member) => member !== this.self && roster.get(member.peer) !== member.nodeId,
    )
    for (const member of gone) this.remove(member)
    const members: Member[] = []
    for (const [peer, nodeId] of roster) members.push(this.rows.get(peer) ?? this.add(peer, nodeId))
    // Keep this node's own row even if its credential was revoked, because the table needs it until the node stops.
    if (!roster.has(this.context.self)) members.push(this.self)
    for (const [index, member] of members.entries()) member.index = index
    this.members = members
    const { fullMeshMax, rings } = this.context.options
    this.rings = members.length > fullMeshMax ? new NeighbourRings(members, rings) : undefined
    this.areNeighboursStale = true
    return gone
  }

  endSuspicion(member: Member): void {
    if (member.suspicion === undefined) return
    this.context.timers.cancel(member.suspicion.timer)
    this.context.timers.cancel(member.suspicion.reportTimer)
    member.suspicion = undefined
    this.underSuspicion.delete(member)
  }

  /**
   * Counts the live neighbours of `member` that could confirm its failure. For a nearby member, distant neighbours are left out because
   * their timeouts are much longer. They count if fewer than two are nearby, since a single observer's own links may be at fault.
   */
  witnessesOf(member: Member): number {
    const live =
      this.rings === undefined
        ? this.members.filter((other) => other !== member && other.isLive)
        : [...this.around(member, (other) => other.isLive)]
    const near = live.filter((other) => member.isFar || !other.isFar)
    return near.length < 2 ? live.length : near.length
  }

  /**
   * Recomputes the neighbours. A member that has left stays a neighbour, because it may be unable to dial this node when it returns.
   * @returns whether the neighbours changed.
   */
  refreshNeighbours(): boolean {
    if (!this.areNeighboursStale) return false
    this.areNeighboursStale = false
    const found =
      this.rings === undefined
        ? new Set(this.members.filter((member) => member !== this.self))
        : this.around(
            this.self,
            () => true,
            this.around(this.self, (other) => other.isLive),
          )
    if (found.size === this.neighbours.length && this.neighbours.every((member) => found.has(member)))
      return false
    for (const member of this.neighbours) member.isNeighbour = false
    for (const member of found) member.isNeighbour = true
    this.neighbours = [...found]
    return true
  }

  private around(member: Member, isOn: (other: Member) => boolean, found = new Set<Member>()): Set<Member> {
    const at = (index: number): Member => present(this.members[index], 'a member for each index')
    this.rings?.around(
      member.index,
      (other) => isOn(at(other)),
      (other) => found.add(at(other)),
    )
    return found
  }

  /** Starts the timer after which a dead or departed member is forgotten, or cancels it if the member is back. */
  private updateTombstone(member: Member): void {
    if (member.isLive) {
      if (member.tombstone !== undefined) this.context.timers.cancel(member.tombstone)
      return
    }
    member.tombstone ??= new Timer(() => {
      const from = member.status
      member.isForgotten = true
      member.record = undefined
      this.announce(member, from, 'unseen', 'tombstone')
    })
    this.context.after(member.tombstone, this.context.options.tombstoneMs)
  }

  private add(peer: PeerId, nodeId: NodeId): Member {
    const member = new Member(peer, nodeId)
    this.rows.set(peer, member)
    if (peer !== this.context.self) this.announce(member, undefined, 'unseen', 'roster')
    return member
  }

  private remove(member: Member): void {
    this.endSuspicion(member)
    if (member.tombstone !== undefined) this.context.timers.cancel(member.tombstone)
    this.hash.remove(member)
    this.liveCount -= Number(member.isLive)
    this.rows.delete(member.peer)
    this.announce(member, member.isForgotten ? 'unseen' : member.status, undefined, 'roster')
  }

  private announce(
    member: Member,
    from: MemberStatus | undefined,
    to: MemberStatus | undefined,
    cause: MemberChangeCause,
    by?: PeerId,
  ): void {
    const { peer, nodeId, incarnation } = member
    this.context.emit({ type: 'changed', peer, nodeId, from, to, cause, by, incarnation })
  }
}

const keepsSuspicion = (status: MemberStatus): boolean => status === 'suspect' || status === 'alive'

/** Resets the state that belongs to the member's previous generation. */
function startGeneration(member: Member): void {
  member.record = undefined
  member.sequence = 0
  member.lastPing = 0
}
