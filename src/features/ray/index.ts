/** `--ray` starts a Ray cluster on the machines of a group (ADR 0092). */

import { LAUNCHER_TOKEN_VARIABLE } from '../../base/index.ts'
import { defineFeature } from '../feature.ts'
import { RAY_LAUNCHER_VARIABLE, RAY_OPTION } from './spec.ts'

export const rayFeature = defineFeature({
  name: 'ray',
  calls: {},
  taskOptions: [RAY_OPTION],
  variables: [RAY_LAUNCHER_VARIABLE, LAUNCHER_TOKEN_VARIABLE],
  load: () => import('./node/index.ts'),
})
