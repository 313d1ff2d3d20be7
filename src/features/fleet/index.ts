/** Finds what depends on a machine, tests the mesh without it, and removes it from the mesh. */

import { defineFeature } from '../feature.ts'
import { addAbsence } from './cli/absence.ts'
import { addDepends, listShutdownBlockers } from './cli/depends.ts'
import { addLeave } from './cli/leave.ts'
import { FLEET_CALLS } from './spec.ts'

export const fleetFeature = defineFeature({
  name: 'fleet',
  calls: FLEET_CALLS,
  load: () => import('./node/index.ts'),
  commands: { depends: addDepends, absence: addAbsence, leave: addLeave },
  stopsWith: listShutdownBlockers,
})
