/** The mailbox for legacy clients. */

import { decodeAnswerExpiry, type MailMessage } from '../../../authority/index.ts'
import { CodedError } from '../../../base/index.ts'
import type { LegacyMesh, NewMessage, QueueStats, StoredMessage } from '../../../http/index.ts'
import { adminBlockReasonOfError } from '../../../node/index.ts'
import type { LegacyAuthority, LegacyAuthorityInit } from './legacy-authority.ts'
import { decodeMailMessage, encodeMailMessage, queueStats } from './legacy-messages.ts'
import { parseClaimerName, parseMessageAddress } from './legacy-names.ts'

export class LegacyMailbox {
  private readonly authority: LegacyAuthority
  private readonly init: LegacyAuthorityInit

  constructor(authority: LegacyAuthority, init: LegacyAuthorityInit) {
    this.authority = authority
    this.init = init
  }

  async queueStats(): Promise<QueueStats> {
    await this.authority.refreshed()
    return queueStats(this.mailbox.waiting(this.authority.now))
  }

  async deliver(message: NewMessage): Promise<number> {
    const rowsMax = this.init.messagesMax
    const { id } = await this.authority.execute({
      type: 'mail.deliver',
      ...encodeMailMessage(message),
      rowsMax,
    })
    return id
  }

  async messages(query: Parameters<LegacyMesh['messages']>[0]): Promise<readonly StoredMessage[]> {
    await this.authority.confirmed()
    const { receiver, limit, beforeId = Number.POSITIVE_INFINITY } = query
    const { now } = this.authority
    return this.mailbox
      .list(receiver, beforeId, limit)
      .map((message) => decodeMailMessage(message, this.mailbox.claimOf(message.id, now)))
  }

  async claim(receiver: string, claimer: string): Promise<StoredMessage | undefined> {
    const { authority, init } = this
    // Check the local replica first: most requests find nothing to claim, and so need no Raft log entry.
    if (this.next(receiver, claimer) === undefined) {
      await authority.confirmed()
      if (authority.machine.peerOf(claimer) === undefined)
        throw new CodedError('claimer.unknown', { claimer })
      if (this.next(receiver, claimer) === undefined) return undefined
    }
    const wanted = { receiver, claimer: parseClaimerName(claimer), ttlMs: init.leaseTtlMs }
    const command = { type: 'mail.claim', ...wanted } as const
    const claimed = await authority.attempt(command, (code) => adminBlockReasonOfError(code) !== undefined)
    if (claimed === undefined || claimed.id === 0) return undefined
    if (this.mailbox.open(claimed.id) === undefined) await authority.confirmed()
    const message = this.mailbox.open(claimed.id)
    // Another client has acknowledged the message meanwhile, so the next one is tried.
    if (message === undefined) return this.claim(receiver, claimer)
    return decodeMailMessage(message, { nodeId: claimer, untilUnixMs: decodeAnswerExpiry(claimed) })
  }

  async acknowledge(receiver: string, id: number): Promise<void> {
    await this.authority.execute({ type: 'mail.acknowledge', ...parseMessageAddress(receiver, id) })
  }

  async renewClaim(receiver: string, id: number, claimer: string): Promise<void> {
    const ttlMs = this.init.leaseTtlMs
    const wanted = { ...parseMessageAddress(receiver, id), claimer: parseClaimerName(claimer), ttlMs }
    await this.authority.execute({ type: 'mail.renew', ...wanted })
  }

  private get mailbox() {
    return this.authority.machine.legacy.mailbox
  }

  private next(receiver: string, claimer: string): MailMessage | undefined {
    return this.authority.machine.legacy.nextMessage(receiver, claimer, this.authority.now)
  }
}
