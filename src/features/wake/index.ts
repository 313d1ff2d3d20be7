/** Wakes a sleeping machine for work that needs it, and suspends it again when it is idle (docs/guides/waking.md). */

import { defineFeature } from '../feature.ts'
import { addSleepWhenIdle, addWakeable } from './cli/settings.ts'
import { addWake, wakeBeforeCommand } from './cli/wake.ts'
import { WAKE_CALLS, WAKE_SETTINGS } from './spec.ts'

export const wakeFeature = defineFeature({
  name: 'wake',
  calls: WAKE_CALLS,
  settings: WAKE_SETTINGS,
  load: () => import('./node/index.ts'),
  commands: { wake: addWake, wakeable: addWakeable, 'sleep-when-idle': addSleepWhenIdle },
  wake: wakeBeforeCommand,
})
