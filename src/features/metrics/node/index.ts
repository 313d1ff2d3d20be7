/** Connects `/metrics` with the parts of the node that it reports on. */

import { present } from '../../../base/index.ts'
import type { MetricsParts } from '../../../http/index.ts'
import type { MeshNetwork } from '../../../net/index.ts'
import { loadFacadeCredentials, readFeatureSettings } from '../../../node/config/index.ts'
import { countMembers, type FeatureParts, type Host, type MeshNode, VERSION } from '../../../node/index.ts'
import { legacyFeature } from '../../legacy/index.ts'
import { METRICS_SETTINGS } from '../spec.ts'
import { MeshMetrics } from './mesh-metrics.ts'
import type { MeshStats } from './mesh-series.ts'

export function create(host: Host): FeatureParts {
  const { identity, config, audit, node, network, gpus, hooks, core } = host
  const { rpc, rights, membership, orders } = node
  const { metricsDcgm: dcgm, metricsHostLabel: hostLabel } = readFeatureSettings(config, METRICS_SETTINGS)
  const handler = new MeshMetrics({
    self: identity,
    version: VERSION,
    config: { dcgm, hostLabel },
    rpc,
    rights,
    gpus,
    featureFamilies: () => hooks.all('metrics').flatMap((families) => families()),
    problems: async () => (await core.status(0)).problems ?? [],
    members: () => membership.members(),
    adminState: (peer) => orders.adminState(peer),
    stats: () => ({ ...statsOf(node, network), changes: audit.counts }),
  })
  // Single-use tokens for `/metrics` are tracked in the same table as the tokens of legacy clients.
  const mesh: MetricsParts['mesh'] = {
    useOnce: (...all) => present(host.use(legacyFeature), 'the feature legacy').mesh.useOnce(...all),
  }
  return { handlers: {}, facade: { metrics: { ...loadFacadeCredentials(config), mesh, handler } } }
}

function statsOf(
  { membership, core, rights, authority, events, submitter, worker }: MeshNode,
  { traffic }: MeshNetwork,
): MeshStats {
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
