/** The inputs and effects of the membership core. */
import type { BootMs, Incarnation, NodeId, PeerId } from '../base/index.ts'
import type { GossipMessage } from './gossip.ts'
import type { NodeRecord } from './node-record.ts'
import type { StreamMessage } from './stream-messages.ts'

/** Maps each admitted peer, including this node, to the node id in its credential. */
export type MemberRoster = ReadonlyMap<PeerId, NodeId>

/**
 * The states of SWIM. `unseen`: in the roster, but not heard from since this process started. `suspect`: another node
 * reports that the member does not answer; its work continues, but it gets no new work.
 */
export type MemberStatus = 'unseen' | 'alive' | 'suspect' | 'dead' | 'left'

export type MembershipInput =
  /** A gossip message. `from` is its author, whose signature the transport has verified, not the peer that relayed it. */
  | { readonly type: 'gossip'; readonly from: PeerId; readonly message: GossipMessage }
  /** A message on the stream of a connected peer. */
  | { readonly type: 'message'; readonly from: PeerId; readonly message: StreamMessage }
  /** The first connection to `peer` opened. */
  | { readonly type: 'connection_opened'; readonly peer: PeerId }
  /** The last connection to `peer` ended. `byPeer`: the peer or the network ended it, not this node. */
  | { readonly type: 'connection_closed'; readonly peer: PeerId; readonly byPeer: boolean }
  | { readonly type: 'roster'; readonly roster: MemberRoster }
  /** This node's record changed. `canWait`: only counters changed, so publishing can wait for the next regular heartbeat. */
  | { readonly type: 'record'; readonly record: NodeRecord; readonly canWait?: boolean }
  /** This node leaves gracefully: it announces that, and then sends nothing more. */
  | { readonly type: 'leave' }

export type MemberChangeCause =
  /** Reported by the member itself. */
  | 'heartbeat'
  | 'refuted'
  | 'leave'
  /** Detected by this node's own probes. */
  | 'probe_failed'
  | 'connection_lost'
  | 'no_refutation'
  /** Learned from other nodes. */
  | 'told'
  | 'anti_entropy'
  | 'roster'
  /** The member has been `dead` or `left` for `tombstoneMs`, and is shown as `unseen` again. */
  | 'tombstone'

/** The status of a member or its incarnation changed. */
export interface MemberChanged {
  readonly type: 'changed'
  readonly peer: PeerId
  readonly nodeId: NodeId
  /** The previous status, or `undefined` if the member was just added to the roster. */
  readonly from: MemberStatus | undefined
  /** The new status, or `undefined` if the member was removed from the roster. */
  readonly to: MemberStatus | undefined
  readonly cause: MemberChangeCause
  /** The other node that reported the change, if one did. */
  readonly by: PeerId | undefined
  /** The incarnation after the change; 0 when the member was never heard from. */
  readonly incarnation: Incarnation
}

/** The fault that probes found in the path between this node and a peer. */
export type LinkFault =
  /** Messages to the peer are lost, but messages from it arrive. */
  | 'to_peer'
  /** Messages from the peer are lost, but messages to it arrive. */
  | 'from_peer'
  /** Messages are lost in both directions, although other nodes reach both ends. */
  | 'both'

interface LinkFaultChanged {
  readonly type: 'link_fault'
  readonly peer: PeerId
  /** `undefined` when the fault has cleared, and the peer answers direct probes again. */
  readonly fault: LinkFault | undefined
}

export type MembershipEffect =
  | { readonly type: 'publish'; readonly message: GossipMessage }
  /**
   * Send on the stream to `peer`. Without a connection the peer is dialled, and the message is sent if the connection
   * is up within `patienceMs`. 0: send only on an existing connection.
   */
  | {
      readonly type: 'send'
      readonly peer: PeerId
      readonly message: StreamMessage
      readonly patienceMs: number
    }
  /**
   * The peers to which this node should stay connected; all others are dialled on demand. Replaces the previous list.
   */
  | { readonly type: 'neighbours'; readonly peers: readonly PeerId[] }
  /** Close the connection to a dead or unresponsive peer, or one whose link works in only one direction. It is redialled if still needed. */
  | { readonly type: 'hang_up'; readonly peer: PeerId; readonly why: 'dead' | LinkFault }
  /** A new node record for `peer` has arrived. It may contain better addresses to dial. */
  | { readonly type: 'record'; readonly peer: PeerId; readonly record: NodeRecord }
  /** This node has raised its generation, because peers remember a later one than its disk does. The driver must persist `life` before any further effect. */
  | { readonly type: 'life'; readonly life: number }
  | MemberChanged
  | LinkFaultChanged

export interface MemberView {
  readonly peer: PeerId
  readonly nodeId: NodeId
  readonly self: boolean
  readonly status: MemberStatus
  /** 0 while `unseen`. */
  readonly incarnation: Incarnation
  readonly record: NodeRecord | undefined
  /** When the last message from the member arrived. For this node itself, the time of the last `step` or `tick`. */
  readonly lastSeen: BootMs | undefined
  /**
   * Smoothed round trip of this node's own probes, and its variation (RFC 6298); `undefined` before the first answer.
   */
  readonly rttMs: number | undefined
  readonly rttVariationMs: number | undefined
  /** The shortest of the last few round trips. */
  readonly rttLeastMs: number | undefined
  /** The member's round-trip time is longer than on a LAN. */
  readonly isFar: boolean
  readonly linkFault: LinkFault | undefined
}

/** The number of messages since the start that changed nothing, by reason. */
export interface IgnoredMessageCounts {
  /** Messages from or about a peer that is not in the roster. */
  readonly stranger: number
  /** Messages that are duplicates, are superseded, or carry an impossible incarnation number. */
  readonly stale: number
  /** Messages whose node record does not belong to its author, or has an invalid signature. */
  readonly foreignRecord: number
  /** Messages that claim to come from this node. */
  readonly own: number
}
