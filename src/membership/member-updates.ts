/**
 * Handles incoming status updates about other members, first-hand or reported by a third node. Invalid ones are counted and dropped; the
 * rest update the member table, node records or suspicions.
 */
import type { Incarnation, PeerId } from '../base/index.ts'
import type { MembershipContext } from './context.ts'
import type { FailureEvidence, Heartbeat, LeaveMessage } from './gossip.ts'
import { generationOf, isPlausibleIncarnation } from './incarnation.ts'
import { recordDirectMessage } from './link-faults.ts'
import type { Member } from './member.ts'
import type { NodeRecordExchange } from './records.ts'
import type { Suspicions } from './suspicions.ts'
import type { MembershipTable } from './table.ts'

export class MemberUpdateHandler {
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly records: NodeRecordExchange
  private readonly suspicions: Suspicions

  constructor(
    context: MembershipContext,
    table: MembershipTable,
    records: NodeRecordExchange,
    suspicions: Suspicions,
  ) {
    this.context = context
    this.table = table
    this.records = records
    this.suspicions = suspicions
  }

  /** Records that `member` sent a direct message, which proves that it is running. @param incarnation its incarnation, if the message has one. */
  directly(member: Member, incarnation?: Incarnation): void {
    member.heardAt = this.context.now
    member.lastSeen = this.context.now
    recordDirectMessage(this.context, member)
    if (incarnation !== undefined && this.learnIncarnation(member, incarnation))
      this.notifyOfAccusation(member)
  }

  heartbeat(member: Member, { incarnation, sequence, recordVersion, record, change }: Heartbeat): void {
    if (!this.learnIncarnation(member, incarnation)) return
    if (record !== undefined && record.peer === member.peer) this.records.take(record)
    else if (record !== undefined) this.context.ignored.foreignRecord += 1
    if (change !== undefined) this.records.change(member, change)
    if (sequence <= member.sequence) {
      this.context.ignored.stale += 1
      return
    }
    member.sequence = sequence
    member.lastSeen = this.context.now
    if (member.isLive) member.knownAliveAt = this.context.now
    if (recordVersion > member.recordVersion && member.isLive) this.askForRecord(member)
    this.notifyOfAccusation(member)
  }

  leave(member: Member, { incarnation }: LeaveMessage): void {
    if (
      isPlausibleIncarnation(incarnation) &&
      this.table.learn(member, { incarnation, status: 'left' }, 'leave')
    ) {
      member.lastSeen = this.context.now
      this.suspicions.prober.forget(member)
    } else this.context.ignored.stale += 1
  }

  suspect(from: Member, peer: PeerId, incarnation: Incarnation, evidence: FailureEvidence): void {
    const member = this.table.other(peer)
    if (member === undefined) return
    if (
      !isPlausibleIncarnation(incarnation) ||
      !this.suspicions.suspected(member, incarnation, evidence, from)
    )
      this.context.ignored.stale += 1
  }

  dead(from: Member, peer: PeerId, incarnation: Incarnation): void {
    const member = this.table.other(peer)
    if (member === undefined) return
    if (!isPlausibleIncarnation(incarnation) || !this.suspicions.declaredDead(member, incarnation, from))
      this.context.ignored.stale += 1
  }

  /** Handles a successful indirect probe: `from` has pinged `member` on behalf of this node and received an ack. */
  relayed(from: Member, member: Member | undefined, incarnation: Incarnation): void {
    if (member === undefined || !isPlausibleIncarnation(incarnation)) this.context.ignored.stale += 1
    else this.table.learn(member, { incarnation, status: 'alive' }, 'told', from.peer)
  }

  /** Records the incarnation that `member` reports for itself. @returns whether it is the newest known one. */
  private learnIncarnation(member: Member, incarnation: Incarnation): boolean {
    if (!isPlausibleIncarnation(incarnation) || incarnation < member.incarnation) {
      this.context.ignored.stale += 1
      return false
    }
    const isRefuting =
      member.incarnation > 0 && generationOf(incarnation) === generationOf(member.incarnation)
    this.table.learn(member, { incarnation, status: 'alive' }, isRefuting ? 'refuted' : 'heartbeat')
    return true
  }

  /** If the member is considered suspect or dead, informs it, because it may have missed the gossip. */
  private notifyOfAccusation(member: Member): void {
    if (member.isConnected || member.isNeighbour) this.suspicions.tell(member)
  }

  private askForRecord(member: Member): void {
    const whom = member.isConnected ? member : this.table.neighbours.find((other) => other.isConnected)
    if (whom !== undefined) this.records.ask(whom.peer, [member.peer])
  }
}
