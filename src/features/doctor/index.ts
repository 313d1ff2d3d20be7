/** `populi doctor`: the node collects facts, and the command line judges them. */

import { defineFeature } from '../feature.ts'
import { addDoctorCommand } from './cli/doctor.ts'
import { listPermissionWarnings } from './cli/owner-advice.ts'
import { DOCTOR_CALLS } from './spec.ts'

export const doctorFeature = defineFeature({
  name: 'doctor',
  calls: DOCTOR_CALLS,
  load: () => import('./node/index.ts'),
  commands: { doctor: addDoctorCommand },
  adviseOwner: listPermissionWarnings,
})
