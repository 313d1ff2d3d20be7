/** features: the single list of the parts that plug into the core. Only the entry points of the program and the library import it. */

import { CORE_CALLS } from '../node/control/index.ts'
import { anywhereFeature } from './anywhere/index.ts'
import { artifactsFeature } from './artifacts/index.ts'
import { backupFeature } from './backup/index.ts'
import { builtImagesFeature } from './built-images/index.ts'
import { dashboardFeature } from './dashboard/index.ts'
import { datasetsFeature } from './datasets/index.ts'
import { doctorFeature } from './doctor/index.ts'
import { environmentsFeature } from './environments/index.ts'
import type { Feature } from './feature.ts'
import { filesFeature } from './files/index.ts'
import { fleetFeature } from './fleet/index.ts'
import { forwardFeature } from './forward/index.ts'
import { guestsFeature } from './guests/index.ts'
import { idleFeature } from './idle/index.ts'
import { inputsFeature } from './inputs/index.ts'
import { keepersFeature } from './keepers/index.ts'
import { legacyFeature } from './legacy/index.ts'
import { mcpFeature } from './mcp/index.ts'
import { metricsFeature } from './metrics/index.ts'
import { migrationsFeature } from './migrations/index.ts'
import { modelsFeature } from './models/index.ts'
import { otelFeature } from './otel/index.ts'
import { overviewFeature } from './overview/index.ts'
import { rayFeature } from './ray/index.ts'
import { reactionsFeature } from './reactions/index.ts'
import { rolloutFeature } from './rollout/index.ts'
import { runsFeature } from './runs/index.ts'
import { schedulesFeature } from './schedules/index.ts'
import { secretsFeature } from './secrets/index.ts'
import { serversFeature } from './servers/index.ts'
import { sshFeature } from './ssh/index.ts'
import { wakeFeature } from './wake/index.ts'

/** Features are created, started and asked in this order, and stopped in reverse. */
export const FEATURES = [
  secretsFeature,
  filesFeature,
  inputsFeature,
  datasetsFeature,
  environmentsFeature,
  artifactsFeature,
  keepersFeature,
  anywhereFeature,
  forwardFeature,
  sshFeature,
  serversFeature,
  runsFeature,
  builtImagesFeature,
  legacyFeature,
  fleetFeature,
  overviewFeature,
  dashboardFeature,
  modelsFeature,
  otelFeature,
  reactionsFeature,
  metricsFeature,
  backupFeature,
  rolloutFeature,
  schedulesFeature,
  doctorFeature,
  idleFeature,
  wakeFeature,
  guestsFeature,
  mcpFeature,
  rayFeature,
  migrationsFeature,
] as const satisfies readonly Feature[]

type Both<Each> = (Each extends unknown ? (one: Each) => void : never) extends (all: infer All) => void
  ? All
  : never
type Merged<Part extends 'calls' | 'settings'> = Both<NonNullable<(typeof FEATURES)[number][Part]>>

export type FeatureSettings = Merged<'settings'>

/** The calls of the core and of all features. */
export const ALL_CALLS: typeof CORE_CALLS & Merged<'calls'> = Object.assign(
  {},
  CORE_CALLS,
  ...FEATURES.map(({ calls }) => calls),
)
