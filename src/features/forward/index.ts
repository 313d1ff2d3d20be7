/** Ports of other machines on the loopback of this one. */

import { defineFeature } from '../feature.ts'
import { addForward } from './cli/forward.ts'
import { FORWARD_CALLS } from './spec.ts'

export const forwardFeature = defineFeature({
  name: 'forward',
  calls: FORWARD_CALLS,
  load: () => import('./node/index.ts'),
  commands: [addForward],
})
