/** Imports the data of a former hub into a running node. Each item is imported once, even if the import is repeated. */

import { checkLimit, type ErrorCode, LIMITS, type ScopeKey, toCodedError } from '../../../base/index.ts'
import type { LegacyNodeRecord } from '../../../http/index.ts'
import type { HubImportOutcome, HubImportRequest, LegacyHubImportItem } from '../spec.ts'
import { LegacyAuthority, type LegacyAuthorityInit } from './legacy-authority.ts'
import { encodeMailMessage } from './legacy-messages.ts'
import { LegacyRegistry } from './legacy-registry.ts'

/**
 * With these errors one item is refused, and the import continues. Every other error ends the import, which can be
 * repeated.
 */
const REFUSALS: ReadonlySet<ErrorCode> = new Set([
  'limit.exceeded',
  'lease.held',
  'lease.cooling',
  'lease.holder_quarantined',
  'lease.holder_in_maintenance',
  'member.unknown',
])

type Item<Kind extends LegacyHubImportItem['kind']> = Extract<LegacyHubImportItem, { kind: Kind }>

export class HubImport {
  private readonly init: LegacyAuthorityInit
  private readonly authority: LegacyAuthority
  private readonly registry: LegacyRegistry

  constructor(init: LegacyAuthorityInit) {
    this.init = init
    this.authority = new LegacyAuthority(init)
    this.registry = new LegacyRegistry(this.authority, init)
  }

  /** Imports the items sequentially, because messages must arrive in ascending order of id. @throws CodedError `authority.no_leader`, `mail.full`, … */
  async take({ source, isTrial, items }: HubImportRequest): Promise<readonly HubImportOutcome[]> {
    await this.authority.confirmed()
    const outcomes: HubImportOutcome[] = []
    for (const item of items) outcomes.push(await this.outcomeOf(item, source, isTrial))
    return outcomes
  }

  private async outcomeOf(
    item: LegacyHubImportItem,
    source: string,
    isTrial: boolean,
  ): Promise<HubImportOutcome> {
    if (this.isKnown(item, source)) return 'known'
    if (isTrial) return 'taken'
    try {
      await this.takeOne(item, source)
      return 'taken'
    } catch (thrown) {
      const { code } = toCodedError(thrown)
      if (REFUSALS.has(code)) return code
      throw thrown
    }
  }

  private isKnown(item: LegacyHubImportItem, source: string): boolean {
    const { machine } = this.authority
    switch (item.kind) {
      case 'message':
        return item.id <= (machine.legacy.mailbox.taken.get(source) ?? 0)
      case 'lease':
        return machine
          .leases()
          .some(({ scopeKey, client }) => scopeKey === item.scopeKey && client?.nodeId === item.holder)
      case 'token':
        return machine.legacy.usedOnce.get(item.key) !== undefined
      case 'quarantine': {
        const peer = machine.peerOf(item.nodeId)
        return peer !== undefined && this.init.node.orders.adminState(peer).isQuarantined
      }
    }
  }

  private async takeOne(item: LegacyHubImportItem, source: string): Promise<void> {
    switch (item.kind) {
      case 'message':
        return this.takeMessage(item, source)
      case 'lease':
        return this.takeLease(item)
      case 'token':
        await this.authority.execute({ type: 'once.use', key: item.key, untilUnixMs: item.forgetUnixMs })
        return
      case 'quarantine':
        await this.registerIfUnknown(item.record)
        await this.registry.quarantine(item.nodeId, true)
    }
  }

  private async takeMessage(
    { kind: _, id, createdUnixMs, ...message }: Item<'message'>,
    source: string,
  ): Promise<void> {
    const origin = { source, id, createdUnixMs }
    const rowsMax = this.init.messagesMax
    await this.authority.execute({ type: 'mail.deliver', ...encodeMailMessage(message), origin, rowsMax })
  }

  /** Imports a lease under a new id. The holder cannot renew it with the old id, but the key stays reserved until the original expiry. */
  private async takeLease({ scopeKey, holder, expiresUnixMs, record }: Item<'lease'>): Promise<void> {
    const leftMs = expiresUnixMs - this.init.clock.wall()
    if (leftMs <= 0) return
    await this.registerIfUnknown(record ?? { id: holder })
    const ttlMs = Math.min(Math.max(leftMs, LIMITS.leaseTtlMsMin), LIMITS.leaseTtlMsMax)
    checkLimit('a scope key', Buffer.byteLength(scopeKey), LIMITS.scopeKeyBytesMax, 'bytes')
    await this.authority.execute({
      type: 'exec.grant',
      scopeKey: scopeKey as ScopeKey,
      claimer: holder,
      ttlMs,
    })
  }

  /** Registers a node that the mesh does not know yet, using the hub's record of it. */
  private async registerIfUnknown(record: LegacyNodeRecord): Promise<void> {
    if (this.authority.machine.peerOf(record.id) !== undefined) return
    await this.registry.heartbeat({ capabilities: {}, version: 'unknown', ...record })
  }
}
