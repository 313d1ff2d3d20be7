/**
 * Nodes that joined over HTTP, as subjects of admin orders. They have no credential; the replicated state says that
 * such a node exists and has not left. Its peer id contains the index of the entry with which it joined, so an order
 * that arrives before that entry is accepted. Orders about a node that has left no longer count, also when another peer
 * sends them again.
 */
import { type AuthorityStateMachine, type LegacyNode, sinceOf } from '../../authority/index.ts'
import type { PeerId, UnixMs } from '../../base/index.ts'
import {
  type AdminState,
  type Blocker,
  blockerOf,
  type OrderField,
  type OrderStatement,
} from '../../membership/index.ts'

/** The orders that this node knows. */
interface OrdersInForce {
  readonly adminState: (subject: PeerId) => AdminState
  readonly says: (subject: PeerId, field: OrderField) => OrderStatement | undefined
}

export class LegacySubjects {
  private readonly machine: AuthorityStateMachine

  constructor(machine: AuthorityStateMachine) {
    this.machine = machine
  }

  /** Whether orders about this peer can count: `undefined` for a peer that is not a legacy node. */
  isThere(peer: PeerId): boolean | undefined {
    const since = sinceOf(peer)
    if (since === undefined) return undefined
    return since > this.machine.appliedIndex || this.machine.legacy.nodeOf(peer) !== undefined
  }

  nameOf(peer: PeerId): string | undefined {
    return this.machine.legacy.nodeOf(peer)?.nodeId
  }

  /** The reason why the node with this name gets no work. */
  blockerOf(nodeId: string, orders: OrdersInForce, now: UnixMs): Blocker | undefined {
    const peer = this.machine.peerOf(nodeId)
    if (peer === undefined) return undefined
    const ordered = blockerOf(orders.adminState(peer))
    if (ordered !== undefined) return ordered
    const node = this.machine.legacy.nodes.get(nodeId)
    if (node === undefined || !isInMaintenance(node, now)) return undefined
    // A legacy node's own word about maintenance does not concern the machine with the same name.
    const isOpen = sinceOf(peer) === undefined || orders.says(peer, 'maintenance') !== undefined
    return isOpen ? undefined : 'maintenance'
  }
}

/** A node's own word counts until an admin order says something about it. */
function isInMaintenance({ record }: LegacyNode, now: UnixMs): boolean {
  const until = record['maintenance_until_unix_ms']
  return record['maintenance'] === true && (typeof until !== 'number' || now < until)
}
