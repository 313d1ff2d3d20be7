/** `/metrics` for Prometheus, of this node and of the others. */

import { defineFeature } from '../feature.ts'
import { METRICS_SETTINGS } from './spec.ts'

export const metricsFeature = defineFeature({
  name: 'metrics',
  calls: {},
  load: () => import('./node/index.ts'),
  settings: METRICS_SETTINGS,
})
