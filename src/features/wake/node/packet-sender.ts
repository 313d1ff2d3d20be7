/** Sends a magic packet into a sleeping machine's network, from this node and through a peer in that network. */

import { CodedError, LIMITS, type NodeId, type PeerId } from '../../../base/index.ts'
import { findNewWorkBlocker, type MemberView } from '../../../membership/index.ts'
import { buildWakeBroadcasts, subnetContainsHost } from '../core/magic-packet.ts'
import type { WakeContext } from './context.ts'
import { SEND_WAKE_PACKET } from './messages.ts'
import type { LocalNetworkCards } from './own-cards.ts'
import type { WakeableTable } from './wakeable-table.ts'

const REQUEST_TIMEOUT_MS = 3000

export class PacketSender {
  private readonly context: WakeContext
  private readonly wakeable: WakeableTable
  private readonly cards: LocalNetworkCards
  /** When a magic packet was last sent to each peer, for rate limiting. At most one entry per machine in the roster. */
  private readonly sentAt = new Map<PeerId, number>()

  constructor(context: WakeContext, wakeable: WakeableTable, cards: LocalNetworkCards) {
    const { node, registry } = context
    this.context = context
    this.wakeable = wakeable
    this.cards = cards
    node.rpc.handle(SEND_WAKE_PACKET, async ({ node: name }, from) => {
      const how = findNewWorkBlocker(node.orders.adminState(from))
      if (how !== undefined && how !== 'maintenance')
        throw new CodedError('wake.barred', { node: registry.nameOf(from), how })
      const peer = registry.peerOf(name)
      return { isSent: peer !== undefined && (await this.sendHere(peer)) }
    })
  }

  /**
   * Sends the magic packet locally and also through a peer, because two sites can use the same private subnet. Each round tries a
   * different peer first.
   * @returns the machines that sent the packet, and the last error from a peer.
   */
  async send(
    peer: PeerId,
    round: number,
  ): Promise<{ by: readonly NodeId[]; error?: CodedError | undefined }> {
    const { node, registry, self } = this.context
    const by = (await this.sendHere(peer)) ? [registry.nameOf(self)] : []
    let error: CodedError | undefined
    for (const helper of this.helpersFor(peer, round)) {
      try {
        const asked = { node: registry.nameOf(peer) }
        const { isSent } = await node.rpc.request(helper.peer, SEND_WAKE_PACKET, asked, REQUEST_TIMEOUT_MS)
        if (isSent) return { by: [...by, helper.nodeId] }
      } catch (thrown) {
        if (!(thrown instanceof CodedError)) throw thrown
        error = thrown
      }
    }
    return { by, error }
  }

  /** A fingerprint of the available networks and helper nodes. When it changes, an undeliverable packet is worth retrying. */
  reach(peer: PeerId): string {
    return [...this.ownCidrs, ...this.helpersFor(peer, 0).map(({ nodeId }) => nodeId)].join()
  }

  private get ownCidrs(): readonly string[] {
    return this.cards.connected.map(({ cidr }) => cidr)
  }

  private helpersFor(peer: PeerId, round: number): readonly MemberView[] {
    const { membership } = this.context.node
    const cards = this.wakeable.cardsOf(peer)
    const all = membership
      .members()
      .filter((one) => !one.self && one.peer !== peer && one.status === 'alive')
      .filter((one) => membership.isReachable(one.peer))
    // Try peers with an address in the target's subnet first. The rest follow, because a node that listens only on a VPN may be on that LAN too.
    const isNear = ({ record }: MemberView): boolean =>
      (record?.addresses ?? []).some((address) =>
        cards.some(({ cidr }) => subnetContainsHost(cidr, address.split('/')[2] ?? '')),
      )
    const turned = (members: readonly MemberView[]): readonly MemberView[] => {
      const first = round % members.length
      return [...members.slice(first), ...members.slice(0, first)]
    }
    const [near, far] = [turned(all.filter(isNear)), turned(all.filter((one) => !isNear(one)))]
    return [...near, ...far].slice(0, LIMITS.wakeSendersMax)
  }

  private async sendHere(peer: PeerId): Promise<boolean> {
    const { clock, system, logger, registry } = this.context
    const broadcasts = buildWakeBroadcasts(this.wakeable.cardsOf(peer), this.ownCidrs)
    if (broadcasts.length === 0) return false
    if (clock.now() - (this.sentAt.get(peer) ?? Number.NEGATIVE_INFINITY) < LIMITS.wakePacketGapMsMin)
      return true
    this.sentAt.set(peer, clock.now())
    const results = await Promise.allSettled(broadcasts.map((one) => system.broadcast(one)))
    const member = registry.nameOf(peer)
    const failures = results.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []))
    if (failures.length < results.length) {
      logger.info({ member, to: broadcasts.map(({ to }) => to) }, 'the magic packet was sent')
      return true
    }
    logger.warn({ member, failures }, 'the magic packet could not be sent')
    this.sentAt.delete(peer)
    return false
  }
}
