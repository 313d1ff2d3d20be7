/** `populi doctor`: the node collects facts, and the command line judges them. */

import { defineFeature } from '../feature.ts'
import { addDoctor } from './cli/doctor.ts'
import { adviseOwner } from './cli/owner-advice.ts'
import { DOCTOR_CALLS } from './spec.ts'

export const doctorFeature = defineFeature({
  name: 'doctor',
  calls: DOCTOR_CALLS,
  load: () => import('./node/index.ts'),
  commands: [addDoctor],
  adviseOwner,
})
