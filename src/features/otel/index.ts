/** Sends traces of tasks and the audit log to an OpenTelemetry collector. */

import { defineFeature } from '../feature.ts'
import { OTEL_SETTINGS } from './spec.ts'

export const otelFeature = defineFeature({
  name: 'otel',
  calls: {},
  load: () => import('./node/index.ts'),
  settings: OTEL_SETTINGS,
})
