/** features: the parts of the program that the core does not know. */

import { type Client, CORE_CALLS } from '../node/control/index.ts'
import { ARTIFACT_CALLS } from './artifacts/spec.ts'
import { BACKUP_CALLS } from './backup/spec.ts'
import { DASHBOARD_CALLS } from './dashboard/spec.ts'
import { DOCTOR_CALLS } from './doctor/spec.ts'
import { FILES_CALLS } from './files/spec.ts'
import { FLEET_CALLS } from './fleet/spec.ts'
import { FORWARD_CALLS } from './forward/spec.ts'
import { LEGACY_CALLS } from './legacy/spec.ts'
import { MODELS_CALLS } from './models/spec.ts'
import { OVERVIEW_CALLS } from './overview/spec.ts'
import { REACTIONS_CALLS } from './reactions/spec.ts'
import { ROLLOUT_CALLS } from './rollout/spec.ts'
import { SCHEDULE_CALLS } from './schedules/spec.ts'

export const ALL_CALLS = {
  ...CORE_CALLS,
  ...FILES_CALLS,
  ...SCHEDULE_CALLS,
  ...ARTIFACT_CALLS,
  ...FORWARD_CALLS,
  ...LEGACY_CALLS,
  ...FLEET_CALLS,
  ...OVERVIEW_CALLS,
  ...DASHBOARD_CALLS,
  ...MODELS_CALLS,
  ...REACTIONS_CALLS,
  ...BACKUP_CALLS,
  ...ROLLOUT_CALLS,
  ...DOCTOR_CALLS,
}
export type NodeControlClient = Client<typeof ALL_CALLS>
