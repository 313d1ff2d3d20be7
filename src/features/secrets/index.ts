/** Keeps the values of secrets outside the database: those of `populi secret`, and those of unfinished tasks (ADR 0086). */

import { defineFeature } from '../feature.ts'
import { addSecret } from './cli/secret.ts'
import { SECRET_CALLS } from './spec.ts'

export const secretsFeature = defineFeature({
  name: 'secrets',
  calls: SECRET_CALLS,
  load: () => import('./node/index.ts'),
  commands: { secret: addSecret },
})
