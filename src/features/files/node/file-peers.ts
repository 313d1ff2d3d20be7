/** Resolves node names, and checks that this node may access their files. */

import { CodedError, type NodeId, type PeerId } from '../../../base/index.ts'
import { type AccessRuleContext, findOutboundAccessError, type Transport } from '../../../node/index.ts'

export interface FilePeersInit extends AccessRuleContext {
  readonly transport: Transport
  readonly peerOf: (node: string) => PeerId | undefined
  readonly noSuchNode: (node: string) => CodedError
  /** Whether the node is known to run a version without file transfers. */
  readonly isTooOld: (peer: PeerId) => boolean
}

export class FilePeers {
  private readonly init: FilePeersInit

  constructor(init: FilePeersInit) {
    this.init = init
  }

  /** Resolves a node name to its peer id. @param node `undefined` for the local node. @throws CodedError `task.no_such_node` */
  at(node: string | undefined): PeerId {
    if (node === undefined) return this.init.transport.self
    const peer = this.init.peerOf(node)
    if (peer === undefined) throw this.init.noSuchNode(node)
    return peer
  }

  /** Checks that files can be exchanged with `peer`. @throws CodedError `files.off_here`, `files.barred`, `files.too_old`, `net.peer_unreachable` */
  require(peer: PeerId): void {
    const { transport, isTooOld } = this.init
    this.requireAllowed(peer, false)
    if (peer === transport.self) return
    if (!transport.canReach(peer)) throw new CodedError('net.peer_unreachable', { peer: this.nameOf(peer) })
    if (isTooOld(peer)) throw new CodedError('files.too_old', { node: this.nameOf(peer) })
  }

  /**
   * Checks that this node may access the peer's files.
   * @param isOpen whether the access is in progress.
   * @throws CodedError `files.off_here`, `files.barred`
   */
  requireAllowed(peer: PeerId, isOpen: boolean): void {
    const isHere = peer === this.init.transport.self
    const refusal = isHere ? undefined : findOutboundAccessError(this.init, 'files', peer, isOpen)
    if (refusal !== undefined) throw refusal
  }

  nameOf(peer: PeerId): NodeId {
    return this.init.nameOf(peer) as NodeId
  }
}
