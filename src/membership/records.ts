/**
 * Accepts the records that members publish about themselves, and passes them on. A record comes from its author by
 * gossip, or from any node by anti-entropy. In both cases the author's signature is required, so no node can divert
 * tasks or connections that are meant for another one. A record belongs to one generation of its author, and the newest
 * version is kept.
 */
import { CodedError, LIMITS, type PeerId } from '../base/index.ts'
import type { MembershipContext } from './context.ts'
import type { NodeRecordDelta } from './gossip.ts'
import { generationOf } from './incarnation.ts'
import type { Member } from './member.ts'
import { applyRecordChange } from './record-change.ts'
import { encodeRecordForSigning, type SignedRecord } from './signed-record.ts'
import type { MembershipTable } from './table.ts'

export type VerifyRecord = (peer: PeerId, statement: Uint8Array, signature: Uint8Array) => boolean

export class NodeRecordExchange {
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly verify: VerifyRecord

  constructor(context: MembershipContext, table: MembershipTable, verify: VerifyRecord) {
    this.context = context
    this.table = table
    this.verify = verify
  }

  /** Accepts `signed` if it is newer than the known record and its author has signed it. */
  take(signed: SignedRecord): void {
    const { ignored } = this.context
    const { peer, life, version, record, signature } = signed
    const member = this.table.other(peer)
    if (member === undefined) return
    if (member === this.table.self) {
      ignored.own += 1
      return
    }
    if (life !== generationOf(member.incarnation) || version <= member.recordVersion || member.isForgotten) {
      ignored.stale += 1
      return
    }
    const statement = encodeRecordForSigning(peer, life, version, record)
    const isItsOwn = record.id === member.nodeId && (record.peer_id ?? peer) === peer
    if (!isItsOwn || !this.verify(peer, statement, signature)) {
      ignored.foreignRecord += 1
      return
    }
    this.table.keepRecord(member, signed, statement.length)
    this.context.emit({ type: 'record', peer, record })
  }

  /** Applies a delta to the local copy of the member's record. */
  change(member: Member, { from, set, unset, signature }: NodeRecordDelta): void {
    const { record: known } = member
    // Skip the delta if its base version is missing. `MemberUpdateHandler.heartbeat` then requests the full record.
    if (known === undefined || known.version !== from) return
    try {
      const record = applyRecordChange(known.record, { set, unset })
      this.take({ ...known, version: from + 1, record, signature })
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      this.context.ignored.foreignRecord += 1
    }
  }

  /** Requests the latest records of `peers` from the node `whom`. */
  ask(whom: PeerId, peers: readonly PeerId[]): void {
    this.context.send(whom, { type: 'want', peers })
  }

  /** Sends the requested records that this node has, split into messages of the permitted size. */
  answer(from: Member, peers: readonly PeerId[]): void {
    let records: SignedRecord[] = []
    let bytes = 0
    for (const peer of peers) {
      const member = this.table.other(peer)
      if (member?.record === undefined) continue
      if (records.length > 0 && bytes + member.recordBytes > LIMITS.syncRecordsBytesMax) {
        this.context.send(from.peer, { type: 'records', records })
        records = []
        bytes = 0
      }
      records.push(member.record)
      bytes += member.recordBytes
    }
    if (records.length > 0) this.context.send(from.peer, { type: 'records', records })
  }
}
