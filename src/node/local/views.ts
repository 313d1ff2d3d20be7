import { buildLegacyPeerId, type LegacyNode } from '../../authority/index.ts'
import { type NodeId, type PeerId, PROTOCOL_NUMBER, type Role, unixMs } from '../../base/index.ts'
import type { MemberView, NodeRecord } from '../../membership/index.ts'
import type { RaftStatus } from '../../raft/index.ts'
import { type OfferRecord, type TaskRecord, traitsOfTask } from '../../task/index.ts'
import type { AuthorityStatusReply } from '../authority/authority-protocol.ts'
import type { NodeConfig } from '../config/index.ts'
import type { LeaseView } from '../control/views/lease-view.ts'
import type { AuthorityView, MemberStatus, NodeView, StatusView } from '../control/views/node-view.ts'
import { buildNodeOrdersView } from '../members/order-views.ts'
import type { MeshNode, NodeParts } from '../mesh/mesh-node.ts'

type NameOf = (peer: PeerId) => NodeId | undefined

/** Returns the peer's node name, or its peer id if the peer is not in the roster. */
const named = (peer: PeerId, nameOf: NameOf): NodeId => nameOf(peer) ?? (peer as string as NodeId)

/** Builds the view of the authority from this node's own Raft state. */
export function buildLocalAuthorityView(
  status: RaftStatus,
  appliedIndex: number,
  advice: string | undefined,
  nameOf: NameOf,
): AuthorityView {
  const facts = { ...status, ...status.committedConfiguration, appliedIndex, advice }
  return { ...buildAuthorityView(facts, nameOf), role: partIn(status) }
}

function partIn({ role, committedConfiguration: configuration, self }: RaftStatus): AuthorityView['role'] {
  if (configuration.learners.includes(self) && !configuration.votersOutgoing.includes(self)) return 'learner'
  return role === 'pre-candidate' ? 'candidate' : role
}

type AuthorityFacts = Pick<AuthorityStatusReply, 'term' | 'commitIndex' | 'appliedIndex' | 'advice'> &
  Pick<RaftStatus['configuration'], 'voters' | 'learners'> &
  Pick<RaftStatus, 'leader'>

/** The authority as a node outside the Raft group sees it. `view` is `undefined` if no leader answered. */
export function buildAuthorityView(view: AuthorityFacts | undefined, nameOf: NameOf): AuthorityView {
  const {
    leader,
    voters = [],
    learners = [],
    advice,
    term = 0,
    commitIndex = 0,
    appliedIndex = 0,
  } = view ?? {}
  return {
    role: 'none',
    leader: leader === undefined ? undefined : named(leader, nameOf),
    term,
    commitIndex,
    appliedIndex,
    voters: voters.map((peer) => named(peer, nameOf)),
    learners: learners.map((peer) => named(peer, nameOf)),
    advice,
  }
}

/** The nodes whose wall clock is skewed against this node's. */
export function listClockSkews({ membership, wallClocks }: MeshNode): Pick<StatusView, 'clocksApart'> {
  const all = membership
    .members()
    .map(({ peer, nodeId: node }) => ({ node, aheadMs: wallClocks.aheadMs(peer) }))
  const apart = all.filter(({ aheadMs }) => aheadMs !== 0)
  return apart.length === 0 ? {} : { clocksApart: apart }
}

export function buildLeaseViews(view: AuthorityStatusReply, nameOf: NameOf): readonly LeaseView[] {
  return view.leases.map(({ leaseId, scopeKey, holder, ttlMs, grantedUnixMs, renewals, revoked }) => ({
    leaseId,
    scopeKey,
    holder: named(holder, nameOf),
    ttlMs,
    grantedUnixMs,
    renewals,
    revoked,
  }))
}

/** Counts the cores reserved by the node's tasks, excluding cores that are only set aside for a waiting task. */
const reservedCoresOf = ({ reserved }: NodeRecord): number =>
  (reserved ?? []).reduce((sum, { cores, tasks }) => sum + (tasks > 0 ? cores : 0), 0)

const lesserRole = (role: Role | undefined): Pick<NodeView, 'role'> =>
  role === undefined || role === 'admin' ? {} : { role }

export function buildNodeView(
  member: MemberView,
  { node, registry, clock }: NodeParts,
  authority: AuthorityView,
): NodeView {
  const { peer, nodeId, self, status, incarnation, record, lastSeen } = member
  const isOnline = status === 'alive' || status === 'suspect'
  const clockAheadMs = node.wallClocks.aheadMs(peer)
  return {
    nodeId,
    peerId: peer,
    self,
    status,
    incarnation,
    lastSeenAgoMs: self ? 0 : lastSeen === undefined ? undefined : Math.max(0, clock.now() - lastSeen),
    authority: partOf(nodeId, authority),
    ...lesserRole(registry.roleOf(peer)),
    fleetRole: record?.fleet_role ?? undefined,
    untilUnixMs: registry.endOf(peer),
    remoteExecute: record?.remote_execute === true,
    ...(record?.no_commands && { runsNoCommands: true }),
    ...(record?.laptop && { isLaptop: true }),
    ...(record?.account && { account: record.account }),
    runningTasks: self ? node.worker.running : isOnline ? (record?.running_tasks ?? 0) : 0,
    cores: record?.capabilities.cpu_cores ?? undefined,
    freeMemoryBytes: (isOnline ? record?.memory_free_bytes : undefined) ?? undefined,
    ...(record?.capacity && {
      givenCores: record.capacity.cores,
      reservedCores: isOnline ? reservedCoresOf(record) : 0,
    }),
    addresses: record?.addresses ?? [],
    labels: record?.capabilities.labels ?? [],
    ...(record?.path_names && { paths: record.path_names }),
    disk: node.disks.stateOf(peer),
    ...describeVersion(member, node),
    link: self ? undefined : linkView(member, node),
    orders: buildNodeOrdersView(node.orders.adminState(peer), record),
    gpusWithheld: (record?.gpus_withheld ?? []).map(({ uuid, reason, name, since_unix_ms: since }) => ({
      uuid,
      reason,
      detail: name ?? undefined,
      sinceUnixMs: unixMs(since),
    })),
    ...(clockAheadMs === 0 ? {} : { clockAheadMs }),
    ...(typeof record?.unreliable_clock === 'string' && { unreliableClock: record.unreliable_clock }),
  }
}

/** The greeting of a node with another protocol is newer than its record. */
function describeVersion(
  { peer, record }: MemberView,
  { otherProtocols }: MeshNode,
): Pick<NodeView, 'version' | 'update'> {
  const greeting = otherProtocols.greetingOf(peer)
  if (greeting === undefined) return { version: record?.version }
  const { protocol, version } = greeting
  const advice = otherProtocols.describe(peer)
  return { version, update: { isNeeded: protocol < PROTOCOL_NUMBER, features: [], protocol, advice } }
}

/** Views of the legacy nodes (joined over HTTP) that are not also machines of the mesh. */
export function legacyNodeViews(node: MeshNode, machines: readonly NodeView[]): readonly NodeView[] {
  const names = new Set<string>(machines.map(({ nodeId }) => nodeId))
  const joined = [...node.authority.machine.legacy.nodes.values()].filter(({ nodeId }) => !names.has(nodeId))
  return joined.map((one) => legacyNodeView(one, node))
}

/** The view of a node that joined over HTTP. Its data is self-reported and not verified by probes. */
function legacyNodeView(
  { nodeId, since, seenUnixMs, record }: LegacyNode,
  { authorityNow, orders }: MeshNode,
): NodeView {
  const { version, listen_addr: address } = record
  const peerId = buildLegacyPeerId(since)
  return {
    nodeId: nodeId as NodeId,
    peerId,
    self: false,
    status: 'legacy',
    incarnation: 0,
    lastSeenAgoMs: Math.max(0, authorityNow - seenUnixMs),
    authority: 'none',
    remoteExecute: false,
    runningTasks: 0,
    addresses: typeof address === 'string' ? [address] : [],
    labels: [],
    version: typeof version === 'string' ? version : undefined,
    link: undefined,
    // A legacy node does not acknowledge admin orders, so they count as followed.
    orders: { ...buildNodeOrdersView(orders.adminState(peerId), undefined), isFollowed: true },
    gpusWithheld: [],
  }
}

/** Builds the view of the connection to a node. The round-trip time and fault remain visible after the connection has closed. */
function linkView(member: MemberView, { links, hooks, rpc }: MeshNode): NodeView['link'] {
  const { peer, rttMs, rttVariationMs, linkFault: fault } = member
  const link = links.linkOf(peer)
  if (link === undefined && rttMs === undefined && fault === undefined) return undefined
  const { path, remoteAddress, downgradedFrom } = link ?? {}
  const losesLong = hooks.all('losesLongMessagesTo').some((loses) => loses(peer))
  const long = losesLong ? { losesLong } : {}
  const relay = link?.relay && { relay: rpc.nameOf(link.relay) as NodeId }
  return { path, remoteAddress, ...relay, downgradedFrom, rttMs, rttVariationMs, fault, ...long }
}

function partOf(node: NodeId, { leader, voters, learners }: AuthorityView): NodeView['authority'] {
  if (node === leader) return 'leader'
  if (voters.includes(node)) return 'voter'
  return learners.includes(node) ? 'learner' : 'none'
}

export function countMembers(members: readonly MemberView[]): Readonly<Record<MemberStatus, number>> {
  const count = (status: MemberStatus): number => members.filter((member) => member.status === status).length
  return { alive: count('alive'), suspect: count('suspect'), dead: count('dead'), left: count('left') }
}

export function buildRemoteExecuteView({ remote, runsNoCommands }: NodeConfig): StatusView['remoteExecute'] {
  const { remoteExecute, leaseGating, lends } = remote
  if (!remoteExecute) return { enabled: false, reason: 'remote_execute_disabled' }
  if (!leaseGating) return { enabled: false, reason: 'lease_gating_disabled' }
  if (runsNoCommands) return { enabled: false, reason: 'worker_runs_no_commands' }
  return lends ? { enabled: true, reason: 'enabled' } : { enabled: false, reason: 'worker_refuses_remote' }
}

type TaskHolder = { readonly task: { readonly record: TaskRecord | OfferRecord } }

export function countUnlistedTasks(
  submitted: readonly TaskHolder[],
  running: readonly TaskHolder[],
): Pick<StatusView, 'unlisted'> {
  const count = (all: readonly TaskHolder[]): number =>
    all.filter(({ task }) => traitsOfTask(task.record).listed === 'on request').length
  const unlisted = { unfinishedTasks: count(submitted), runningHere: count(running) }
  return unlisted.unfinishedTasks + unlisted.runningHere === 0 ? {} : { unlisted }
}
