/** Converts the data of earlier versions, once. No other code knows their formats (ADR 0157). */

import { defineFeature } from '../feature.ts'

export const migrationsFeature = defineFeature({
  name: 'migrations',
  calls: {},
  load: async () => ({ create: () => ({ handlers: {} }) }),
  migrate: async (context) => (await import('./node/index.ts')).migrate(context),
})
