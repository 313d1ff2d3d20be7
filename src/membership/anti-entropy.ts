/**
 * Anti-entropy: finds updates that gossip lost by comparing tables, on each new connection and periodically with a random
 * neighbour.
 *
 *     asker    sync (hash)                     usually the end, because the hashes are equal
 *     other    sync (hash, buckets)            to find the parts of the table that differ
 *     asker    rows of those parts, asking     merged by the other node
 *     other    rows that differ                merged by the asker
 *     both     want, records                   for records that are newer at the other side
 *
 * Rows follow the order of `member.ts`, so they can be merged in any sequence and any number of times. But a row that
 * reports a recently heard member as `dead` is checked first (`Suspicions.listedDead`). When two peers connect, the one
 * with the lower id begins.
 */
import { LIMITS, type PeerId } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { HeartbeatPublisher } from './heartbeat-publisher.ts'
import { generationOf, isPlausibleIncarnation } from './incarnation.ts'
import { type Member, supersedesMemberStatus } from './member.ts'
import { syncIntervalMs } from './options.ts'
import type { NodeRecordExchange } from './records.ts'
import type { MemberRowsMessage, MemberSyncRow, TableHashMessage } from './stream-messages.ts'
import type { Suspicions } from './suspicions.ts'
import type { MembershipTable } from './table.ts'
import { bucketOf } from './table-hash.ts'

export class AntiEntropy {
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly beacon: HeartbeatPublisher
  private readonly records: NodeRecordExchange
  private readonly suspicions: Suspicions
  private readonly timer = new Timer(() => this.takeTurn())

  constructor(
    context: MembershipContext,
    table: MembershipTable,
    beacon: HeartbeatPublisher,
    records: NodeRecordExchange,
    suspicions: Suspicions,
  ) {
    this.context = context
    this.table = table
    this.beacon = beacon
    this.records = records
    this.suspicions = suspicions
    context.after(this.timer, context.random.float() * this.intervalMs)
  }

  connected(member: Member): void {
    if (this.context.self < member.peer) this.compareWith(member)
  }

  /** Compares tables with all connected neighbours at once, after a long pause of this process. */
  catchUp(): void {
    for (const member of this.table.neighbours) if (member.isConnected) this.compareWith(member)
  }

  hearSync(from: Member, { hash, buckets }: TableHashMessage): void {
    const own = this.table.hash
    if (hash === own.text) return
    if (buckets === undefined) {
      this.context.send(from.peer, { type: 'sync', hash: own.text, buckets: own.buckets })
      return
    }
    const ownBuckets = own.buckets
    const differing = buckets.flatMap((theirs, bucket) => (theirs === ownBuckets[bucket] ? [] : [bucket]))
    for (const part of this.parts(differing))
      this.context.send(from.peer, { type: 'rows', ...part, isAsking: true })
  }

  hearRows(from: Member, { rows, buckets, isAsking }: MemberRowsMessage): void {
    const newer: PeerId[] = []
    const theirs = new Map<PeerId, MemberSyncRow>()
    for (const row of rows) {
      theirs.set(row.peer, row)
      if (this.merge(from, row)) newer.push(row.peer)
    }
    if (newer.length > 0) this.records.ask(from.peer, newer)
    if (!isAsking) return
    for (const part of this.parts(buckets, (member) => isNewerThan(member, theirs.get(member.peer))))
      this.context.send(from.peer, { type: 'rows', ...part, isAsking: false })
  }

  private takeTurn(): void {
    this.context.after(this.timer, this.intervalMs)
    const connected = this.table.neighbours.filter((member) => member.isConnected && member.isLive)
    const chosen = connected[this.context.random.integer(0, Math.max(0, connected.length - 1))]
    if (chosen !== undefined) this.compareWith(chosen)
  }

  private get intervalMs(): number {
    return syncIntervalMs(this.context.options, this.table.members.length)
  }

  private compareWith(member: Member): void {
    this.context.send(member.peer, { type: 'sync', hash: this.table.hash.text })
  }

  /** @returns whether `from` has a newer record of the member. */
  private merge(from: Member, row: MemberSyncRow): boolean {
    const member = this.table.other(row.peer)
    if (member === undefined) return false
    if (!isPlausibleIncarnation(row.incarnation)) {
      this.context.ignored.stale += 1
      return false
    }
    if (member === this.table.self) {
      this.beacon.listed(row)
      return false
    }
    this.believe(from, member, row)
    return (
      member.isLive &&
      generationOf(row.incarnation) === generationOf(member.incarnation) &&
      row.recordVersion > member.recordVersion
    )
  }

  private believe(from: Member, member: Member, { incarnation, status }: MemberSyncRow): void {
    if (status === 'dead') {
      this.suspicions.listedDead(member, incarnation, from)
      return
    }
    if (status !== 'suspect') {
      this.table.learn(member, { incarnation, status }, 'anti_entropy', from.peer)
      return
    }
    // Accept the row's incarnation number but not its second-hand suspicion. If the member is a neighbour, verify with a probe.
    this.table.learn(member, { incarnation, status: 'alive' }, 'anti_entropy', from.peer)
    if (member.isNeighbour && member.isLive && member.incarnation === incarnation)
      this.suspicions.prober.start(member)
  }

  /**
   * Rows of whole buckets, split into messages of the permitted size. Only members for which `isWanted` holds are
   * included.
   */
  private parts(
    buckets: readonly number[],
    isWanted = (_: Member): boolean => true,
  ): Pick<MemberRowsMessage, 'rows' | 'buckets'>[] {
    const rows = new Map<number, MemberSyncRow[]>(buckets.map((bucket) => [bucket, []]))
    for (const member of this.table.members)
      if (member.incarnation > 0 && isWanted(member)) rows.get(bucketOf(member))?.push(rowOf(member))
    const parts: { rows: MemberSyncRow[]; buckets: number[] }[] = []
    for (const [bucket, its] of rows) {
      const last = parts.at(-1)
      if (last === undefined || last.rows.length + its.length > LIMITS.syncRowsMax)
        parts.push({ rows: its.slice(0, LIMITS.syncRowsMax), buckets: [bucket] })
      else {
        last.rows.push(...its)
        last.buckets.push(bucket)
      }
    }
    return parts
  }
}

function rowOf(member: Member): MemberSyncRow {
  const { peer, incarnation, status, isLive, recordVersion } = member
  // The `unseen` case below only satisfies the type: such a member has incarnation 0, and no row is sent for it.
  return {
    peer,
    incarnation,
    status: status === 'unseen' ? 'alive' : status,
    recordVersion: isLive ? recordVersion : 0,
  }
}

function isNewerThan(member: Member, row: MemberSyncRow | undefined): boolean {
  if (row === undefined) return true
  if (supersedesMemberStatus(rowOf(member), row)) return true
  return member.isLive && member.incarnation === row.incarnation && member.recordVersion > row.recordVersion
}
