/** The model proxy: one address for the model servers of all machines. */

import { defineFeature } from '../feature.ts'
import { addModels, explainModel } from './cli/models.ts'
import { MODELS_SETTINGS } from './settings.ts'
import { MODELS_CALLS } from './spec.ts'

export const modelsFeature = defineFeature({
  name: 'models',
  calls: MODELS_CALLS,
  load: () => import('./node/index.ts'),
  commands: { models: addModels },
  settings: MODELS_SETTINGS,
  explain: explainModel,
})
