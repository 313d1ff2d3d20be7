/** Connects `populi depends` and `populi absence` with the parts of a real node. */

import { present } from '../../../base/index.ts'
import { applyMeshSwitch, type FeatureParts, type Host } from '../../../node/index.ts'
import { legacyFeature } from '../../legacy/index.ts'
import { modelsFeature } from '../../models/index.ts'
import { schedulesFeature } from '../../schedules/index.ts'
import type { FLEET_CALLS } from '../spec.ts'
import { AbsenceControl } from './absence-control.ts'
import { NodeDependentsFinder } from './dependents.ts'
import { LocalAbsenceTest } from './own-absence.ts'

export function create(host: Host): FeatureParts<typeof FLEET_CALLS> {
  const { node, network, listening, identity, stores } = host
  const self = { peer: identity.peerId, nodeId: identity.nodeId }
  const context = {
    ...host,
    meta: stores.meta,
    self,
    schedules: () => present(host.use(schedulesFeature), 'the feature schedules'),
  }
  const dependents = new NodeDependentsFinder({
    ...context,
    clients: () => host.use(legacyFeature)?.clients.list() ?? [],
    models: async () => {
      const models = host.use(modelsFeature)
      return models?.version === undefined ? [] : (await models.control({})).models
    },
  })
  const ownAbsence = new LocalAbsenceTest(context)
  const absence = new AbsenceControl({
    ...context,
    ownAbsence,
    dependents,
    rights: node.rights,
    followCut: () => applyMeshSwitch(network, listening),
  })
  return {
    handlers: { depends: (request) => dependents.of(request), absence: (request) => absence.ask(request) },
    absence: ownAbsence,
    ready: () => host.onStop(absence.start()),
  }
}
