/** Connects `populi depends` and `populi absence` with the parts of a real node. */
import type { MeshNetwork } from '../net/index.ts'
import { AbsenceControl } from './fleet/absence-control.ts'
import { Dependents } from './fleet/dependents.ts'
import type { Listening } from './listening.ts'
import type { MeshNode } from './mesh-node.ts'
import type { Models } from './models/models.ts'
import { followMeshSwitch } from './networking.ts'
import type { OpenedNode } from './open-node.ts'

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
