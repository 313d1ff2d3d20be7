/** The nodes of the mesh for legacy clients: listing them, joining and leaving over HTTP, and admin orders. */

import type { ClientCommand, LegacyNode } from '../../../authority/index.ts'
import {
  type BootMs,
  CodedError,
  checkLimit,
  encode,
  LIMITS,
  type PeerId,
  present,
  type UnixMs,
} from '../../../base/index.ts'
import type { LegacyNodeRecord } from '../../../http/index.ts'
import type { MemberView, OrderField, OrderStatement } from '../../../membership/index.ts'
import type { AdminOrderDraft } from '../../../node/index.ts'
import type { LegacyAuthority, LegacyAuthorityInit } from './legacy-authority.ts'
import { requireMaxByteLength } from './legacy-messages.ts'

/** How often a join evicts a node and retries, since another client may take the freed slot. Enough for a few dozen concurrent joins. */
const JOIN_TRIES_MAX = 8
/** How long to wait for peers to confirm an admin order. Every responsive peer has received it by then. */
const TELL_MS = 1000

type RegisterCommand = Extract<ClientCommand, { readonly type: 'legacy.join' | 'legacy.beat' }>

export class LegacyRegistry {
  private readonly authority: LegacyAuthority
  private readonly init: LegacyAuthorityInit

  constructor(authority: LegacyAuthority, init: LegacyAuthorityInit) {
    this.authority = authority
    this.init = init
  }

  async nodes(): Promise<readonly LegacyNodeRecord[]> {
    await this.authority.refreshed()
    const { node, clock } = this.init
    const moment = { now: clock.now(), wall: clock.wall() }
    const machines = node.membership
      .members()
      .flatMap((member) => machineRecord(member, node.orders.says, moment) ?? [])
    const names = new Set(machines.map(({ id }) => id))
    const joined = [...this.authority.machine.legacy.nodes.values()].filter(
      ({ nodeId }) => !names.has(nodeId),
    )
    return [...machines, ...joined.map((one) => this.recordOf(one))]
  }

  join(record: LegacyNodeRecord): Promise<LegacyNodeRecord> {
    return this.register('legacy.join', record)
  }

  heartbeat(record: LegacyNodeRecord): Promise<LegacyNodeRecord> {
    return this.register('legacy.beat', record)
  }

  async leave(id: string): Promise<boolean> {
    if (Buffer.byteLength(id) > LIMITS.legacyNodeIdBytesMax) return false
    const left = await this.authority.attempt(
      { type: 'legacy.leave', nodeId: id },
      (code) => code === 'member.unknown',
    )
    return left !== undefined
  }

  async degrade(id: string): Promise<void> {
    await this.authority.execute({ type: 'legacy.degrade', nodeId: id })
  }

  async quarantine(nodeId: string, on: boolean): Promise<void> {
    await this.order(nodeId, (subject) => ({ field: 'quarantine', subject, on, reason: undefined }))
  }

  async maintenance(nodeId: string, on: boolean, untilUnixMs: UnixMs | undefined): Promise<void> {
    const latest = this.init.clock.wall() + LIMITS.orderSpanMsMax
    const until = !on || untilUnixMs === undefined ? undefined : Math.min(untilUnixMs, latest)
    const order = { field: 'maintenance', on, untilUnixMs: until, reason: undefined } as const
    await this.order(nodeId, (subject) => ({ ...order, subject }))
  }

  private async register(type: RegisterCommand['type'], record: LegacyNodeRecord): Promise<LegacyNodeRecord> {
    const { authority } = this
    requireMaxByteLength('node id', record.id, LIMITS.legacyNodeIdBytesMax)
    checkLimit('size of the node record in bytes', encode(record).length, LIMITS.legacyRecordBytesMax)
    const command = { type, nodeId: record.id, record } as const
    const { id } = (await this.registerWithEviction(command)) ?? (await authority.execute(command))
    await authority.applied(id)
    const node = authority.machine.legacy.nodes.get(record.id)
    // The node has left again meanwhile.
    if (node === undefined) return { ...record, last_seen_unix_ms: this.init.clock.wall() }
    return this.recordOf(node)
  }

  /**
   * Registers a node, evicting the longest-silent one if the table is full. Clients that pick a new name at each start would otherwise
   * fill it for an hour. Eviction is a separate command, so that all versions apply it identically. Returns `undefined` if no slot could
   * be obtained.
   */
  private async registerWithEviction(command: RegisterCommand): Promise<{ readonly id: number } | undefined> {
    for (let tries = 0; tries < JOIN_TRIES_MAX; tries += 1) {
      const registered = await this.authority.attempt(command, (code) => code === 'limit.exceeded')
      if (registered !== undefined) return registered
      await this.authority.confirmed()
      const silent = this.longestSilent()
      if (silent === undefined) return undefined
      await this.leave(silent.nodeId)
    }
    return undefined
  }

  /** Picks the node to evict: the one silent longest. Nodes with a lease or an active admin order are skipped, since eviction would end those. */
  private longestSilent(): LegacyNode | undefined {
    const { machine } = this.authority
    const holders = new Set(machine.leases().map(({ client }) => client?.nodeId))
    const { says } = this.init.node.orders
    const isOrdered = (subject: PeerId) =>
      (['quarantine', 'retire', 'maintenance'] as const).some((field) => says(subject, field)?.on === true)
    return [...machine.legacy.nodes.values()]
      .sort((left, right) => left.seenUnixMs - right.seenUnixMs)
      .find(({ nodeId }) => {
        const subject = machine.peerOf(nodeId)
        return !holders.has(nodeId) && subject !== undefined && !isOrdered(subject)
      })
  }

  /** Builds a legacy node's record. Admin orders for a mesh machine of the same name apply to it too. */
  private recordOf(node: LegacyNode): LegacyNodeRecord {
    const { machine } = this.authority
    const { authority, orders, wallClocks } = this.init.node
    const subject = present(machine.peerOf(node.nodeId), 'the peer id of a legacy node')
    const { leader } = authority
    const seenUnixMs = leader === undefined ? node.seenUnixMs : wallClocks.here(leader, node.seenUnixMs)
    return legacyRecord({ ...node, seenUnixMs }, subject, orders.says, this.init.clock.wall())
  }

  /** Issues an admin order for a node. No Raft leader is needed if the local replica already knows that node. */
  private async order(nodeId: string, orderOf: (subject: PeerId) => AdminOrderDraft): Promise<void> {
    const { machine } = this.authority
    if (machine.peerOf(nodeId) === undefined) await this.authority.refreshed()
    const subject = machine.peerOf(nodeId)
    if (subject === undefined) throw new CodedError('member.unknown', { node: nodeId })
    await this.init.node.orders.giveToAll(orderOf(subject), TELL_MS)
  }
}

type Says = (subject: PeerId, field: OrderField) => OrderStatement | undefined

interface Moment {
  readonly now: BootMs
  readonly wall: UnixMs
}

/**
 * Converts a mesh node to a legacy record, or `undefined` if it was never seen or has left. Its self-reported admin state may be wrong,
 * so the actual orders replace it.
 */
function machineRecord(
  { peer, nodeId, record, lastSeen, status }: MemberView,
  says: Says,
  { now, wall }: Moment,
): LegacyNodeRecord | undefined {
  if (record === undefined || lastSeen === undefined || status === 'left') return undefined
  const { quarantined: _, maintenance: __, maintenance_until_unix_ms: ___, ...own } = record
  const seen = Math.round(wall - Math.max(0, now - lastSeen))
  return { ...own, id: nodeId, last_seen_unix_ms: seen, ...orderFields(peer, says, wall) }
}

/** @param subject the peer id that orders use for the node. */
function legacyRecord(
  { nodeId, seenUnixMs, record }: LegacyNode,
  subject: PeerId,
  says: Says,
  wall: UnixMs,
): LegacyNodeRecord {
  const { maintenance, maintenance_until_unix_ms: until, ...own } = record
  // Drop the maintenance fields once an active maintenance has expired. Otherwise return them as the node sent them.
  const isOver = maintenance === true && typeof until === 'number' && until <= wall
  const kept = isOver ? {} : { maintenance, maintenance_until_unix_ms: until }
  return { ...own, ...kept, id: nodeId, last_seen_unix_ms: seenUnixMs, ...orderFields(subject, says, wall) }
}

/** The record fields for admin orders. A lifted order is reported as `false`, and an expired maintenance is omitted. */
function orderFields(subject: PeerId, says: Says, now: UnixMs): Readonly<Record<string, unknown>> {
  const quarantine = says(subject, 'quarantine')
  const retire = says(subject, 'retire')
  const maintenance = says(subject, 'maintenance')
  const isStopped = quarantine?.on === true || retire?.on === true
  return {
    ...(quarantine === undefined && retire === undefined ? {} : { quarantined: isStopped }),
    ...(maintenance?.field === 'maintenance' ? maintenanceFields(maintenance, now) : {}),
  }
}

function maintenanceFields(
  { on, untilUnixMs }: Extract<OrderStatement, { field: 'maintenance' }>,
  now: UnixMs,
): Readonly<Record<string, unknown>> {
  const isOver = on && untilUnixMs !== undefined && untilUnixMs <= now
  return {
    maintenance: isOver ? undefined : on,
    maintenance_until_unix_ms: on && !isOver ? untilUnixMs : undefined,
  }
}
