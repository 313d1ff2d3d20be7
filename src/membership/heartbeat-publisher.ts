/**
 * Publishes this node's incarnation, record and heartbeats.
 *
 * Heartbeats carry data; liveness is left to the failure detector. So regular heartbeats are far apart, and their interval grows with the
 * mesh. A heartbeat is sent early in three cases: the record changed in more than counters; this node has just joined a mesh, whose
 * gossip streams to it are still being set up; or it has reconnected after a partition, where the other side may consider it dead at an
 * old incarnation. Early heartbeats are limited to a burst of `BURST`, and to four times the regular rate in the long run. A refutation
 * is also sent early, and limited only by the pause between two messages, because each refutation is caused by an accusation of a new
 * incarnation.
 *
 * To refute an accusation (SWIM §4.2) the node takes an incarnation above the accused one. If it never had the accused incarnation, its
 * disk is out of date and has lost a generation that the mesh remembers. It then takes a later generation, so that records of the lost
 * one do not count as newer.
 */

import { asIncarnation, type BootMs, bootMs, encode, type Incarnation, LIMITS } from '../base/index.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { Heartbeat } from './gossip.ts'
import { firstIncarnation, generationOf, isPlausibleIncarnation } from './incarnation.ts'
import type { MemberStatusFact } from './member.ts'
import type { NodeRecord } from './node-record.ts'
import { heartbeatIntervalMs } from './options.ts'
import { diffNodeRecords } from './record-change.ts'
import { encodeRecordForSigning, type SignedRecord } from './signed-record.ts'
import type { MembershipTable } from './table.ts'
import { checkEncodedSize } from './wire-fields.ts'

/** The sustained interval between early heartbeats, as a fraction of the regular interval. */
const EARLY_INTERVAL_FRACTION = 1 / 4
const BURST = 4
const INTRODUCTIONS = 3
const GREETINGS = 2
/** While nothing changes, the interval doubles this often. */
const DOUBLINGS_MAX = 3

export type SignRecord = (statement: Uint8Array) => Uint8Array

export class HeartbeatPublisher {
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly sign: SignRecord
  private readonly timer = new Timer(() => this.beat())
  /** This node's latest record, which may not be published yet. The signed, published version is `table.self.record`. */
  record: NodeRecord | undefined
  private sequence = 0
  /** True if `record` still has to be signed and published, because it changed or a new generation began. */
  private isRecordNew = false
  /** A field other than a counter has changed, so the record is published with an early heartbeat. */
  private isRecordUrgent = false
  private isRefuting = false
  private greetingsLeft = 0
  /** The heartbeats in a row that had no news. */
  private repeats = 0
  /** After a reconnect, the extra heartbeats wait until this time, so that the new connection can set up its gossip stream. */
  private greetFrom: BootMs = bootMs(0)
  private introductionsLeft = INTRODUCTIONS
  private lastBeatAt: BootMs | undefined
  /** The rate limiter's state for early heartbeats. Each one advances this time, and `plan` delays the next if it is too far in the future. */
  private usedUntil: BootMs = bootMs(0)

  constructor(context: MembershipContext, table: MembershipTable, generation: number, sign: SignRecord) {
    this.context = context
    this.table = table
    this.sign = sign
    this.setIncarnation(firstIncarnation(generation))
    this.context.after(this.timer, 0)
  }

  /** @throws CodedError `limit.exceeded` above `LIMITS.nodeRecordBytesMax`; the old record stays. */
  changeRecord(record: NodeRecord, canWait = false): void {
    checkEncodedSize(encode(record), LIMITS.nodeRecordBytesMax, 'the node record')
    this.record = record
    this.isRecordNew = true
    this.isRecordUrgent ||= !canWait
    this.plan()
  }

  /** Schedules a few early heartbeats with the full record, for newly connected peers that may not know this node or may miss its first gossip. */
  introduce(): void {
    this.introductionsLeft = INTRODUCTIONS
    this.plan()
  }

  /** Schedules early heartbeats when a peer that was considered dead reconnects. That peer, and many others, may consider this node dead too. */
  reappear(): void {
    this.greetingsLeft = GREETINGS
    this.greetFrom = bootMs(this.context.now + this.context.options.probePeriodMs)
    this.plan()
  }

  /** Refutes another node's report that this node is suspect or dead at incarnation `by`. */
  accused(by: Incarnation): void {
    const own = this.table.self.incarnation
    if (by < own || !isPlausibleIncarnation(by)) return
    this.context.health.worsen(1)
    this.refute(by)
  }

  /** Checks what a peer's member table says about this node, and refutes the entry if it is wrong. */
  listed(row: MemberStatusFact): void {
    const { self } = this.table
    const isRight = row.incarnation === self.incarnation && row.status === 'alive'
    if (row.incarnation < self.incarnation || isRight) return
    if (row.status === 'suspect' || row.status === 'dead') this.context.health.worsen(1)
    this.refute(row.incarnation)
  }

  /** Announces that this node leaves gracefully. */
  leave(): void {
    const { self } = this.table
    this.table.learn(self, { incarnation: self.incarnation, status: 'left' }, 'leave')
    this.context.emit({ type: 'publish', message: { type: 'leave', incarnation: self.incarnation } })
  }

  private refute(above: Incarnation): void {
    const own = this.table.self.incarnation
    const next = above > own ? firstIncarnation(generationOf(above) + 1) : asIncarnation(above + 1)
    const isNewGeneration = generationOf(next) > generationOf(own)
    // This effect comes first, so that the driver writes the new generation to disk before anything is sent.
    if (isNewGeneration) this.context.emit({ type: 'life', life: generationOf(next) })
    this.setIncarnation(next)
    if (isNewGeneration) {
      this.sequence = 0
      this.isRecordNew = this.record !== undefined
      this.isRecordUrgent = this.isRecordNew
    }
    this.isRefuting = true
    this.plan()
  }

  private setIncarnation(as: Incarnation): void {
    this.table.learn(this.table.self, { incarnation: as, status: 'alive' }, 'heartbeat')
  }

  private beat(): void {
    const { context, table } = this
    const { now } = context
    if (this.lastBeatAt !== undefined && now < this.lastBeatAt + this.intervalMs)
      this.usedUntil = bootMs(Math.max(now, this.usedUntil) + this.intervalMs * EARLY_INTERVAL_FRACTION)
    this.sequence += 1
    this.lastBeatAt = now
    const changes = this.changes()
    const { incarnation, recordVersion } = table.self
    const message: Heartbeat = {
      type: 'heartbeat',
      incarnation,
      sequence: this.sequence,
      recordVersion,
      ...changes,
    }
    const isNews = this.isRefuting || this.greetingsLeft > 0 || Object.keys(changes).length > 0
    this.repeats = isNews ? 0 : this.repeats + 1
    this.isRefuting = false
    if (now >= this.greetFrom) this.greetingsLeft = Math.max(0, this.greetingsLeft - 1)
    this.introductionsLeft = Math.max(0, this.introductionsLeft - 1)
    context.emit({ type: 'publish', message })
    this.plan()
  }

  /** The record fields of the next heartbeat: the whole record, a delta, or nothing. */
  private changes(): Pick<Heartbeat, 'record' | 'change'> {
    const before = this.table.self.record
    const record = this.isRecordNew ? this.signed() : before
    this.isRecordNew = false
    this.isRecordUrgent = false
    if (record === undefined || record === before)
      return record !== undefined && this.introductionsLeft > 0 ? { record } : {}
    const isIntroducing = this.introductionsLeft > 0 || before?.life !== record.life
    const fields =
      isIntroducing || before === undefined ? undefined : diffNodeRecords(before.record, record.record)
    if (fields === undefined) return { record }
    return { change: { from: record.version - 1, ...fields, signature: record.signature } }
  }

  /** Signs the present record under the next version. */
  private signed(): SignedRecord | undefined {
    const { self } = this.table
    if (this.record === undefined) return undefined
    const life = generationOf(self.incarnation)
    const version = self.recordVersion + 1
    const record = { ...this.record, record_version: version }
    const statement = encodeRecordForSigning(self.peer, life, version, record)
    const signed = { peer: self.peer, life, version, record, signature: this.sign(statement) }
    this.table.keepRecord(self, signed, statement.length)
    return signed
  }

  /** Sets the time of the next heartbeat: the regular one, or an earlier one if that is needed and permitted. */
  private plan(): void {
    const { timers, options } = this.context
    const permittedAt = this.usedUntil - (BURST - 1) * this.intervalMs * EARLY_INTERVAL_FRACTION
    const soon = this.pauseUntil(options.accusationBatchMs)
    // In a larger mesh, heartbeats are the only sign of life from members that are no neighbours.
    const mayRest = !this.isRecordNew && this.table.members.length <= options.fullMeshMax
    let at = this.pauseUntil(this.intervalMs * 2 ** (mayRest ? Math.min(this.repeats, DOUBLINGS_MAX) : 0))
    if (this.isRefuting) at = Math.min(at, soon)
    if (this.isRecordUrgent) at = Math.min(at, Math.max(permittedAt, soon))
    const later = Math.max(permittedAt, this.pauseUntil(options.probePeriodMs))
    if (this.introductionsLeft > 0) at = Math.min(at, later)
    if (this.greetingsLeft > 0) at = Math.min(at, Math.max(later, this.greetFrom))
    timers.set(this.timer, bootMs(Math.max(at, this.context.now)))
  }

  /** The time `ms` after the last heartbeat. */
  private pauseUntil(ms: number): number {
    return this.lastBeatAt === undefined ? this.context.now : this.lastBeatAt + ms
  }

  private get intervalMs(): number {
    return heartbeatIntervalMs(this.context.options, this.table.members.length)
  }
}
