/** Connects `/metrics` with the parts of the node that have its figures. */
import type { MeshNetwork } from '../../../net/index.ts'
import type { StatusView } from '../../../node/control/index.ts'
import type { ExecutionParts } from '../../../node/execution-parts.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import { MeshMetrics } from './mesh-metrics.ts'
import type { MeshFigures } from './mesh-series.ts'
import type { OpenedNode } from '../../../node/open-node.ts'
import type { OtelExport } from '../../otel/node/otel-export.ts'
import type { RuleControl } from '../../reactions/node/rule-control.ts'
import { VERSION } from '../../../node/version.ts'
import { countMembers } from '../../../node/local/views.ts'

interface Sources {
  readonly otel: OtelExport | undefined
  readonly rules: Pick<RuleControl, 'view'>
  readonly status: () => Promise<StatusView>
}

export function createMetrics(
  { identity, config, audit }: OpenedNode,
  node: MeshNode,
  network: MeshNetwork,
  { gpus }: ExecutionParts,
  { otel, rules, status }: Sources,
): MeshMetrics {
  const { rpc, rights, membership, orders, features } = node
  return new MeshMetrics({
    self: identity,
    version: VERSION,
    config: config.metrics,
    ...{ rpc, rights, gpus },
    rules: () => rules.view(),
    problems: async () => (await status()).problems ?? [],
    members: () => membership.members(),
    standing: (peer) => orders.standing(peer),
    isTooOld: (peer) => features.lacks(peer, 'metrics'),
    figures: () => ({ ...figuresOf(node, network), changes: audit.counts, exported: otel?.counts }),
  })
}

function figuresOf(
  { membership, core, rights, authority, events, submitter, worker }: MeshNode,
  { traffic }: MeshNetwork,
): MeshFigures {
  return {
    members: countMembers(membership.members()),
    isLeader: core.status.role === 'leader',
    leases: rights.role === 'admin' ? authority.machine.leaseCount : undefined,
    counts: events.counts,
    tasks: submitter.unfinished().map(({ task }) => task.record),
    running: worker.running,
    refusedResults: submitter.refusedResults,
    traffic,
  }
}
