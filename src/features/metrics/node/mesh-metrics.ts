/**
 * Serves `/metrics`. Each scrape computes the metrics from the node's current state. Another node's metrics are fetched from that node,
 * so Prometheus sees an unreachable machine as down.
 */

import { hostname } from 'node:os'
import { z } from 'zod'
import { LIMITS, type NodeId, type PeerId } from '../../../base/index.ts'
import { findMatchingName } from '../../../base/values/index.ts'
import type { MetricsHandler } from '../../../http/index.ts'
import type { AdminState, MemberView } from '../../../membership/index.ts'
import type { ProblemView } from '../../../node/control/index.ts'
import { createNoSuchNodeError, type GpuManager, type MetricFamily } from '../../../node/index.ts'
import { EMPTY_OBJECT_SCHEMA, peerRequest, type Rpc } from '../../../node/peers/index.ts'
import { ADMIN, type RoleChecker } from '../../../node/roles/index.ts'
import { buildDcgmMetrics } from './dcgm-series.ts'
import { buildGpuMetrics } from './gpu-series.ts'
import { buildMeshMetrics, buildNodeInfoFamily, buildProblemMetrics, type MeshStats } from './mesh-series.ts'
import { formatPrometheusText } from './text-format.ts'

const READ_METRICS = peerRequest('metrics.read', {
  roles: ADMIN,
  input: EMPTY_OBJECT_SCHEMA,
  output: z.object({ text: z.string().max(LIMITS.metricsCharsMax) }),
})

interface MeshMetricsInit {
  readonly self: { readonly peerId: PeerId; readonly nodeId: NodeId }
  readonly version: string
  /** `dcgm`: whether the GPUs also have series under the names of NVIDIA's exporter. */
  readonly config: { readonly dcgm: boolean; readonly hostLabel: 'Hostname' | 'hostname' }
  readonly rpc: Pick<Rpc, 'handle' | 'request'>
  readonly rights: Pick<RoleChecker, 'refusalHere' | 'role'>
  readonly members: () => readonly MemberView[]
  readonly adminState: (peer: PeerId) => AdminState
  readonly stats: () => MeshStats
  readonly featureFamilies: () => readonly MetricFamily[]
  readonly problems: () => Promise<readonly ProblemView[]>
  readonly gpus: Pick<GpuManager, 'facts' | 'tasksOn' | 'lastXids'>
}

export class MeshMetrics implements MetricsHandler {
  private readonly init: MeshMetricsInit
  private readonly hostname = hostname()

  constructor(init: MeshMetricsInit) {
    this.init = init
    init.rpc.handle(READ_METRICS, async () => ({ text: await this.own() }))
  }

  /**
   * @param name the machine to read, or `undefined` for the local machine.
   * @throws CodedError `task.no_such_node`; `net.peer_unreachable` and others when the machine does not answer.
   */
  async read(name: string | undefined): Promise<string> {
    if (name === undefined) return this.own()
    const { rpc, members } = this.init
    const all = members()
    const names = all.map(({ nodeId }) => nodeId)
    const meant = findMatchingName(name, names)
    const member = all.find(({ nodeId }) => nodeId === meant)
    if (member === undefined) throw createNoSuchNodeError(name, names)
    if (member.self) return this.own()
    return (await rpc.request(member.peer, READ_METRICS, {}, LIMITS.metricsReadMsMax)).text
  }

  /** The machines to scrape, including unreachable ones. A machine that may not query the others returns only itself. */
  targets(): readonly string[] {
    const { self, rights, members, adminState } = this.init
    if (rights.refusalHere(READ_METRICS.roles) !== undefined) return [self.nodeId]
    const isExpected = ({ self: isSelf, status, peer }: MemberView): boolean =>
      isSelf || (status !== 'left' && status !== 'unseen' && !adminState(peer).isRetired)
    return members()
      .filter(isExpected)
      .map(({ nodeId }) => nodeId)
  }

  private async own(): Promise<string> {
    const problems = await this.init.problems()
    const { self, version, rights, stats, gpus, config } = this.init
    const { gpus: offered, sample } = gpus.facts
    const info = { nodename: this.hostname, version, role: rights.role }
    const families = [
      buildNodeInfoFamily(info),
      ...buildMeshMetrics(stats()),
      ...buildProblemMetrics(problems),
      ...this.init.featureFamilies(),
      ...buildGpuMetrics(offered, (uuid) => gpus.tasksOn(uuid)),
    ]
    const text = formatPrometheusText(families, { node: self.nodeId })
    if (!config.dcgm || sample?.state !== 'ready') return text
    const machine = {
      hostname: this.hostname,
      hostLabel: config.hostLabel,
      lastXidOf: (uuid: string) => gpus.lastXids.of(uuid),
    }
    return text + formatPrometheusText(buildDcgmMetrics(sample, machine))
  }
}
