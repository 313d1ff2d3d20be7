/** Stages and gates for introducing remote work, and the drill of the kill switches. */

import { defineFeature } from '../feature.ts'
import { addRollout } from './cli/rollout.ts'
import { addMarkWrongCommand } from './cli/wrong-reaction.ts'
import { ROLLOUT_CALLS } from './spec.ts'

export const rolloutFeature = defineFeature({
  name: 'rollout',
  calls: ROLLOUT_CALLS,
  load: () => import('./node/index.ts'),
  commands: { rollout: addRollout, reactions: addMarkWrongCommand },
})
