/** Serves Prometheus metrics at `/metrics`, for this node and for the other nodes. */

import { defineFeature } from '../feature.ts'
import { METRICS_SETTINGS } from './spec.ts'

export const metricsFeature = defineFeature({
  name: 'metrics',
  calls: {},
  load: () => import('./node/index.ts'),
  settings: METRICS_SETTINGS,
})
