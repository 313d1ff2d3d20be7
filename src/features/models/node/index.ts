/** Connects the drivers for models with the parts of the node that they use. */

import { knowsFeature } from '../../../membership/index.ts'
import type { MeshNetwork } from '../../../net/index.ts'
import type { KeepAwake } from '../../../node/awake/keep-awake.ts'
import type { WholeConfig } from '../../../node/config/index.ts'
import type { CoreClient } from '../../../node/control/core-calls.ts'
import type { ExecutionParts } from '../../../node/execution-parts.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import type { ModelsContext } from './context.ts'
import { Models } from './models.ts'
import type { OpenedNode } from '../../../node/open-node.ts'

const DRIVER_PATIENCE_MS = 1000

export function createModels(
  opened: OpenedNode & { readonly awake: KeepAwake },
  node: MeshNode,
  network: MeshNetwork,
  { gpus, devices, guardian }: ExecutionParts,
  readConfig: () => WholeConfig,
  control: () => Pick<CoreClient, 'run'>,
): Models {
  const { rpc, rights, orders, membership, queue } = node
  const context: ModelsContext = {
    ...opened,
    ...{ rpc, rights, gpus, transport: network, streams: node.streams },
    self: opened.identity.nodeId,
    logger: opened.logger.child({ room: 'models' }),
    standing: (peer) => orders.standing(peer),
    nameOf: (peer) => orders.nameOf(peer) ?? peer,
    ownerOf: (pid) => guardian.ownerOfProcess(pid),
    lookAtGpus: () => devices.renew(DRIVER_PATIENCE_MS),
    nodes: () => queue.members(),
    versionAt: (peer) => {
      const record = membership.member(peer)?.record
      return knowsFeature(record, 'models') ? (record?.models_version ?? undefined) : undefined
    },
    knowsRoutes: (peer) => knowsFeature(membership.member(peer)?.record, 'model_routes'),
    runTask: (...task) => control().run(...task),
    refreshRecord: () => membership.refreshRecord(),
    awakeDuring: (request) => opened.awake.during(request),
  }
  return new Models(context, { dataDir: opened.dataDir, readConfig: () => readConfig().models })
}
