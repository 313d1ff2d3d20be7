/**
 * Messages between legacy agents: the tables, and the values derived from them.
 *
 * Ids rise by one with each message, over all receivers, and rows are removed only at the front. So the ids from
 * `firstId` to the last one have no gap; acknowledged messages are small rows among the others.
 *
 * A claim is not a lease. It keeps a message from being given to two agents for a while, and ends by itself. So its
 * time may depend on wall clocks, those of the leaders that proposed the entries. The mailbox has a time of its own: it
 * advances by as much as the wall clock advanced between two entries, and stands still when that clock went back. If a
 * clock is set wrong, or differs from that of the next leader, claims end earlier or later by the difference once, and
 * at every replica alike.
 */
import { CodedError, type UnixMs, unixMs } from '../base/index.ts'
import { Inbox } from './inbox.ts'
import {
  type AcknowledgedMessage,
  claimFormat,
  lastImportedIdFormat,
  type MailboxCounters,
  type MailMessage,
  type MessageClaim,
  mailboxCountersFormat,
  messageFormat,
} from './legacy-rows.ts'
import { ReplicatedTable } from './table.ts'

const COUNTERS_KEY = 'marks'
/** The approximate per-message overhead in memory and in the store, rounded up. */
const MESSAGE_OVERHEAD_BYTES = 512

export class Mailbox {
  private readonly messages = new ReplicatedTable<MailMessage | AcknowledgedMessage>('mail', messageFormat)
  private readonly claims = new ReplicatedTable<MessageClaim>('claim', claimFormat)
  private readonly countersTable = new ReplicatedTable<MailboxCounters>('mailbox', mailboxCountersFormat)
  /** The highest message id imported from each former hub, keyed by hub name. */
  readonly taken = new ReplicatedTable<number>('hub', lastImportedIdFormat)
  readonly tables = [this.messages, this.claims, this.countersTable, this.taken] as const

  /** Derived: the ids of unacknowledged messages, by receiver. */
  private readonly inboxes = new Map<string, Inbox>()
  /** Derived index: the id of each unacknowledged message, by its `dedupeKey`. */
  private readonly idOfKey = new Map<string, number>()
  /** Derived: the size of all messages that are not acknowledged. */
  private bytes = 0

  private get counters(): MailboxCounters {
    return this.countersTable.get(COUNTERS_KEY) ?? { nextId: 1, timeMs: 0, wallUnixMs: unixMs(0) }
  }

  /** The id of the oldest row. */
  private get firstId(): number {
    return this.counters.nextId - this.messages.size
  }

  /** The message, if it is not acknowledged. */
  open(id: number): MailMessage | undefined {
    const row = this.messages.get(id)
    return row?.content === undefined ? undefined : row
  }

  /** Whether `receiver` has a message with this id, acknowledged or not. */
  isKnown(receiver: string, id: number): boolean {
    return this.messages.get(id)?.receiver === receiver
  }

  idOf(dedupeKey: string): number | undefined {
    return this.idOfKey.get(dedupeKey)
  }

  /** The total size of unacknowledged messages if a message with `content` were added. */
  bytesWith(content: Uint8Array): number {
    return this.bytes + content.length + MESSAGE_OVERHEAD_BYTES
  }

  add(message: Omit<MailMessage, 'id'>): number {
    const { counters } = this
    const id = counters.nextId
    this.countersTable.put(COUNTERS_KEY, { ...counters, nextId: id + 1 })
    const row = { ...message, id }
    this.messages.put(id, row)
    this.index(row)
    return id
  }

  acknowledge(message: MailMessage): void {
    this.unindex(message)
    this.claims.delete(message.id)
    this.messages.put(message.id, { id: message.id, receiver: message.receiver })
  }

  /** Drops the oldest rows beyond `rowsMax`. @returns how many of them were not acknowledged. */
  trim(rowsMax: number): number {
    let lost = 0
    while (this.messages.size > rowsMax) {
      const id = this.firstId
      const message = this.open(id)
      if (message !== undefined) {
        lost += 1
        this.unindex(message)
        this.claims.delete(id)
      }
      this.messages.delete(id)
    }
    return lost
  }

  /** Advances the mailbox clock to the wall time of a log entry. */
  advanceTime(wallUnixMs: UnixMs): void {
    const { counters } = this
    if (wallUnixMs !== counters.wallUnixMs)
      this.countersTable.put(COUNTERS_KEY, { ...counters, timeMs: this.timeAt(wallUnixMs), wallUnixMs })
  }

  /** The node that has claimed the message, and until when; `undefined` if there is no claim or it has expired. */
  claimOf(id: number, now: UnixMs): { readonly nodeId: string; readonly untilUnixMs: UnixMs } | undefined {
    const claim = this.claims.get(id)
    if (claim === undefined || claim.untilMs <= this.timeAt(now)) return undefined
    const { timeMs, wallUnixMs } = this.counters
    return { nodeId: claim.nodeId, untilUnixMs: unixMs(wallUnixMs + claim.untilMs - timeMs) }
  }

  /** Claims a message for `nodeId`. @param now the time last passed to `advanceTime`. @returns the claim's expiry time. */
  claim(id: number, nodeId: string, ttlMs: number, now: UnixMs): UnixMs {
    this.claims.put(id, { nodeId, untilMs: this.timeAt(now) + ttlMs })
    return unixMs(now + ttlMs)
  }

  /** The receiver's next message that passes the `may` filter and is not claimed by another node. */
  next(
    receiver: string,
    nodeId: string,
    now: UnixMs,
    may: (message: MailMessage) => boolean,
  ): MailMessage | undefined {
    for (const id of this.inboxes.get(receiver)?.inOrder() ?? []) {
      const holder = this.claimOf(id, now)?.nodeId
      if (holder !== undefined && holder !== nodeId) continue
      const message = this.open(id)
      if (message !== undefined && may(message)) return message
    }
    return undefined
  }

  /** Lists the receiver's unacknowledged messages with ids below `beforeId`, newest first. */
  list(receiver: string, beforeId: number, countMax: number): readonly MailMessage[] {
    const ids = this.inboxes.get(receiver)?.newest(beforeId, countMax) ?? []
    return ids.flatMap((id) => this.open(id) ?? [])
  }

  /** Every message that is neither acknowledged nor claimed. */
  *waiting(now: UnixMs): Generator<MailMessage, void> {
    for (const row of this.messages.values())
      if (row.content !== undefined && this.claimOf(row.id, now) === undefined) yield row
  }

  /** Validates the loaded tables and rebuilds the indexes. @throws CodedError `wire.malformed` if the rows are inconsistent. */
  restored(): void {
    const { nextId } = this.counters
    const rows = [...this.messages.values()].sort((left, right) => left.id - right.id)
    const isWhole = rows.every(
      (row, at) => row.id === nextId - rows.length + at && this.messages.get(row.id) === row,
    )
    if (!isWhole)
      throw new CodedError('wire.malformed', { what: 'mailbox', reason: 'its messages leave a gap' })
    for (const [id] of this.claims.entries())
      if (this.open(Number(id)) === undefined)
        throw new CodedError('wire.malformed', { what: 'mailbox', reason: 'a claim without a message' })
    for (const row of rows) if (row.content !== undefined) this.index(row)
  }

  private timeAt(wall: UnixMs): number {
    const { timeMs, wallUnixMs } = this.counters
    return timeMs + Math.max(0, wall - wallUnixMs)
  }

  private index({ id, receiver, priority, dedupeKey, content }: MailMessage): void {
    const inbox = this.inboxes.get(receiver) ?? new Inbox()
    this.inboxes.set(receiver, inbox)
    inbox.add(id, priority)
    if (dedupeKey !== undefined) this.idOfKey.set(dedupeKey, id)
    this.bytes += content.length + MESSAGE_OVERHEAD_BYTES
  }

  private unindex({ id, receiver, priority, dedupeKey, content }: MailMessage): void {
    const inbox = this.inboxes.get(receiver)
    inbox?.remove(id, priority)
    if (inbox?.isEmpty) this.inboxes.delete(receiver)
    if (dedupeKey !== undefined) this.idOfKey.delete(dedupeKey)
    this.bytes -= content.length + MESSAGE_OVERHEAD_BYTES
  }
}
