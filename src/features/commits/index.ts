/** Makes the commits and refs that a command has added to its copy of `.git` a result, as a git bundle (ADR 0118). */

import { defineFeature } from '../feature.ts'

export const commitsFeature = defineFeature({
  name: 'commits',
  calls: {},
  load: () => import('./node/index.ts'),
})
