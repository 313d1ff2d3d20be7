/**
 * Nodes that joined over HTTP, with the rules of the legacy server: a join replaces the record, a heartbeat changes a few of its fields,
 * and neither changes the state that admins have set.
 */
import { LIMITS } from '../base/index.ts'
import { type AuthorityAnswer, acceptedAnswer, refusedAnswer } from './answers.ts'
import type { ApplyContext } from './apply-context.ts'
import type { CommandOf } from './commands.ts'
import type { LegacyNode } from './legacy-rows.ts'

type Fields = LegacyNode['record']

/** Fields that a node may not set for itself. They are stripped from the record it sends. */
const FIELDS_OF_OTHERS = ['quarantined', 'last_seen_unix_ms'] as const
/** Fields that keep the value from the node's first join. Later joins do not overwrite them. */
const KEPT_FIELDS = ['maintenance', 'maintenance_until_unix_ms'] as const
/** The fields that a heartbeat changes, if it contains them. */
const HEARTBEAT_FIELDS = [
  'listen_addr',
  'scope_id',
  'visibility',
  'pool_id',
  'trust_tier',
  'workload_classes',
  'privacy_class',
  'provider',
  'advertised_models',
  'donation_policy',
  'owner_vox_user_id',
  'ed25519_pub_key_b64',
] as const

export function joinLegacyNode(context: ApplyContext, command: CommandOf<'legacy.join'>): AuthorityAnswer {
  const { nodeId, record } = command
  const known = context.tables.legacy.nodes.get(nodeId)
  if (known === undefined) return addNode(context, command)
  return keep(context, known, {
    ...without(record, [...FIELDS_OF_OTHERS, ...KEPT_FIELDS]),
    ...only(known.record, KEPT_FIELDS),
  })
}

export function applyLegacyHeartbeat(
  context: ApplyContext,
  command: CommandOf<'legacy.beat'>,
): AuthorityAnswer {
  const known = context.tables.legacy.nodes.get(command.nodeId)
  if (known === undefined) return addNode(context, command)
  return keep(context, known, { ...known.record, ...only(command.record, HEARTBEAT_FIELDS) })
}

/** Removes a legacy node. Its leases and message claims stay until they expire. */
export function leaveLegacyNode(
  context: ApplyContext,
  { nodeId }: CommandOf<'legacy.leave'>,
): AuthorityAnswer {
  const known = context.tables.legacy.nodes.get(nodeId)
  if (known === undefined) return refusedAnswer('member.unknown', { node: nodeId })
  removeNode(context, known, 'left')
  return acceptedAnswer()
}

export function degradeLegacyNode(
  context: ApplyContext,
  { nodeId }: CommandOf<'legacy.degrade'>,
): AuthorityAnswer {
  const known = context.tables.legacy.nodes.get(nodeId)
  if (known !== undefined)
    context.tables.legacy.nodes.put(nodeId, { ...known, record: { ...known.record, trust_tier: 'degraded' } })
  return acceptedAnswer()
}

function addNode(
  context: ApplyContext,
  { nodeId, record }: CommandOf<'legacy.join' | 'legacy.beat'>,
): AuthorityAnswer {
  const { tables, index, proposal } = context
  const max = LIMITS.legacyNodesMax
  if (tables.legacy.nodes.size >= max && !makeSpace(context))
    return refusedAnswer('limit.exceeded', { what: 'number of legacy nodes', got: max + 1, max })
  const node: LegacyNode = {
    nodeId,
    since: index,
    seenUnixMs: proposal.atUnixMs,
    record: without(record, FIELDS_OF_OTHERS),
  }
  tables.legacy.nodes.put(nodeId, node)
  context.events.push({ type: 'legacy-joined', node })
  return acceptedAnswer(index)
}

function keep({ tables, index, proposal }: ApplyContext, known: LegacyNode, record: Fields): AuthorityAnswer {
  tables.legacy.nodes.put(known.nodeId, { ...known, seenUnixMs: proposal.atUnixMs, record })
  return acceptedAnswer(index)
}

/** Evicts the least recently seen node, if it has been silent for `LIMITS.legacyNodeKeptMs`. */
function makeSpace(context: ApplyContext): boolean {
  const [first, ...others] = context.tables.legacy.nodes.values()
  if (first === undefined) return true
  const longest = others.reduce(
    (oldest, node) => (node.seenUnixMs < oldest.seenUnixMs ? node : oldest),
    first,
  )
  if (longest.seenUnixMs + LIMITS.legacyNodeKeptMs > context.proposal.atUnixMs) return false
  removeNode(context, longest, 'forgotten')
  return true
}

function removeNode(context: ApplyContext, node: LegacyNode, how: 'left' | 'forgotten'): void {
  context.tables.legacy.nodes.delete(node.nodeId)
  context.events.push({ type: 'legacy-left', node, how })
}

const without = (record: Fields, names: readonly string[]): Fields =>
  Object.fromEntries(Object.entries(record).filter(([name]) => !names.includes(name)))

/** Picks the named fields from `record`, skipping any that are missing or `null`. */
const only = (record: Fields, names: readonly string[]): Fields =>
  Object.fromEntries(names.filter((name) => record[name] != null).map((name) => [name, record[name]]))
