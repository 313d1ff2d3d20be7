/** Connects `populi depends` and `populi absence` with the parts of a real node. */
import type { MeshNetwork } from '../../../net/index.ts'
import { AbsenceControl } from './absence-control.ts'
import { Dependents } from './dependents.ts'
import type { Listening } from '../../../node/listening.ts'
import type { MeshNode } from '../../../node/mesh/mesh-node.ts'
import type { Models } from '../../models/node/models.ts'
import { followMeshSwitch } from '../../../node/networking.ts'
import type { OpenedNode } from '../../../node/open-node.ts'

interface Parts {
  readonly node: MeshNode
  readonly models: Models
  readonly network: MeshNetwork
  readonly listening: Listening
}

export interface FleetParts {
  readonly dependents: Dependents
  readonly absence: AbsenceControl
}

export function fleetParts(opened: OpenedNode, { node, models, network, listening }: Parts): FleetParts {
  const { peerId: peer, nodeId } = opened.identity
  const context = { ...opened, node, self: { peer, nodeId } }
  const dependents = new Dependents({
    ...context,
    clients: opened.clients.list,
    models: async () => (models.version === undefined ? [] : (await models.control({})).models),
  })
  const absence = new AbsenceControl({
    ...{ ...context, dependents, rights: node.rights, meta: opened.stores.meta },
    followCut: () => followMeshSwitch(network, listening),
  })
  return { dependents, absence }
}
