/**
 * Finds links that are broken between two nodes only, in one direction or in both: other nodes get an answer from the
 * member, but this node does not.
 *
 * Other nodes have probed the member on behalf of this one, and the member says whether it had heard this node's own
 * ping. If it had, its answers get lost (`from_peer`). If not, the pings get lost (`to_peer`), and if nothing arrived
 * from the member meanwhile, perhaps both. A single such probe may be a slow packet. After `linkFaultProbes` of them
 * without even a late answer, the fault is reported and the connection is closed, so that it is dialled again, perhaps on another path. If
 * that does not help, this is repeated, each time after twice as many probes.
 *
 * The member counts as alive during all this: a member that any node can reach is not accused (SWIM §3.1).
 */
import type { MembershipContext } from './context.ts'
import type { LinkFault } from './events.ts'
import type { Member } from './member.ts'
import type { Probe } from './probe.ts'

/** Clears the member's link fault. Called when the member answers a probe directly. */
export function clearLinkFault(context: MembershipContext, member: Member): void {
  setLinkFault(context, member, undefined)
}

/** Counts a probe that the member answered only indirectly, through other nodes. */
export function recordLinkFailure(context: MembershipContext, member: Member, probe: Probe): void {
  // A probe that is older than the connection says nothing about it.
  if (probe.sentAt < member.connectedAt) return
  probe.faults += 1
  const { linkFaultProbes } = context.options
  if (probe.faults < linkFaultProbes) return
  const fault = faultOf(member, probe)
  setLinkFault(context, member, fault)
  if (member.isConnected && Number.isInteger(Math.log2(probe.faults / linkFaultProbes)))
    context.emit({ type: 'hang_up', peer: member.peer, why: fault })
}

/** Downgrades a two-way link fault to `to_peer`, because a direct message from the member proves that the inbound direction works. */
export function recordDirectMessage(context: MembershipContext, member: Member): void {
  if (member.linkFault === 'both') setLinkFault(context, member, 'to_peer')
}

function faultOf({ heardAt }: Member, { relayed, sentAt }: Probe): LinkFault {
  if (relayed === true) return 'from_peer'
  return heardAt !== undefined && heardAt >= sentAt ? 'to_peer' : 'both'
}

function setLinkFault(context: MembershipContext, member: Member, fault: LinkFault | undefined): void {
  if (member.linkFault === fault) return
  member.linkFault = fault
  context.emit({ type: 'link_fault', peer: member.peer, fault })
}
