/** A machine that sleeps hands its tasks to one that stays on, which becomes their submitter (ADR 0080). */

import { defineFeature } from '../feature.ts'

export const keepersFeature = defineFeature({
  name: 'keepers',
  calls: {},
  load: () => import('./node/index.ts'),
})
