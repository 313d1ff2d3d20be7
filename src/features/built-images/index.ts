/** An image that the user has built on this machine is on no registry. So a task prefers the machines that have it, and learns of another build. */

import { defineFeature } from '../feature.ts'

export const builtImagesFeature = defineFeature({
  name: 'built-images',
  calls: {},
  load: () => import('./node/index.ts'),
})
