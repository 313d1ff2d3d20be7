/** Connects `populi depends` with the parts of a real node. */
import { Dependents } from './fleet/dependents.ts'
import type { MeshNode } from './mesh-node.ts'
import type { Models } from './models/models.ts'
import type { OpenedNode } from './open-node.ts'

export function fleetParts(
  opened: OpenedNode,
  { node, models }: { readonly node: MeshNode; readonly models: Models },
): { readonly dependents: Dependents } {
  const { peerId: peer, nodeId } = opened.identity
  const context = { ...opened, node, self: { peer, nodeId } }
  const dependents = new Dependents({
    ...context,
    clients: opened.clients.list,
    models: async () => (models.version === undefined ? [] : (await models.control({})).models),
  })
  return { dependents }
}
