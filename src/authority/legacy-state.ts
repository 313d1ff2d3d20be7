/** The state that the scope keeps for legacy clients: their nodes, messages and consumed single-use keys. Part of `Tables`. */
import type { PeerId, UnixMs } from '../base/index.ts'
import { mayHandleMessage } from './claim-policy.ts'
import { buildLegacyPeerId, parseLegacyJoinIndex } from './legacy-peer.ts'
import { type LegacyNode, legacyNodeFormat, type MailMessage, singleUseKeyRowFormat } from './legacy-rows.ts'
import { Mailbox } from './mailbox.ts'
import { ReplicatedTable } from './table.ts'

const NOTHING: LegacyNode['record'] = {}

export class LegacyState {
  /** By node id, in the order in which they joined. */
  readonly nodes = new ReplicatedTable<LegacyNode>('legacy', legacyNodeFormat)
  readonly mailbox = new Mailbox()
  readonly usedOnce = new ReplicatedTable<UnixMs>('once', singleUseKeyRowFormat)
  readonly tables = [this.nodes, this.usedOnce, ...this.mailbox.tables] as const
  /** Cache of the legacy nodes' peer ids, because every lease request needs one. */
  private readonly peers = new WeakMap<LegacyNode, PeerId>()

  peerOf(nodeId: string): PeerId | undefined {
    const node = this.nodes.get(nodeId)
    if (node === undefined) return undefined
    const peer = this.peers.get(node) ?? buildLegacyPeerId(node.since)
    this.peers.set(node, peer)
    return peer
  }

  /** The node with this peer id, if it has not left. */
  nodeOf(peer: PeerId): LegacyNode | undefined {
    const since = parseLegacyJoinIndex(peer)
    if (since === undefined) return undefined
    for (const node of this.nodes.values()) if (node.since === since) return node
    return undefined
  }

  /**
   * The message that the claimer should handle next. The claimer may be a machine of the mesh, which has no record
   * here.
   */
  nextMessage(receiver: string, claimer: string, now: UnixMs): MailMessage | undefined {
    const record = this.nodes.get(claimer)?.record ?? NOTHING
    return this.mailbox.next(receiver, claimer, now, (message) =>
      mayHandleMessage(message, record, this.ownerOf(message)),
    )
  }

  /** Restores the node order and the mailbox after the tables were loaded. @throws CodedError `wire.malformed` */
  restored(): void {
    const byAge = [...this.nodes.values()].sort((left, right) => left.since - right.since)
    for (const { nodeId } of byAge) this.nodes.makeLast(nodeId)
    this.mailbox.restored()
  }

  private ownerOf({ senderNodeId }: MailMessage): string | undefined {
    const sender = senderNodeId === undefined ? undefined : this.nodes.get(senderNodeId)
    const owner = sender?.record['owner_vox_user_id']
    return typeof owner === 'string' ? owner : undefined
  }
}

/** A read-only view of `LegacyState`. */
export type LegacyView = Pick<LegacyState, 'nodeOf' | 'nextMessage'> & {
  readonly nodes: Pick<LegacyState['nodes'], 'get' | 'values'>
  readonly usedOnce: Pick<LegacyState['usedOnce'], 'get'>
  readonly mailbox: Pick<Mailbox, 'open' | 'claimOf' | 'list' | 'waiting'> & {
    readonly taken: Pick<Mailbox['taken'], 'get'>
  }
}
