/** Makes ports of other machines available on this machine's loopback. */

import { defineFeature } from '../feature.ts'
import { addForward } from './cli/forward.ts'
import { FORWARD_CALLS } from './spec.ts'

export const forwardFeature = defineFeature({
  name: 'forward',
  calls: FORWARD_CALLS,
  load: () => import('./node/index.ts'),
  commands: { forward: addForward },
})
