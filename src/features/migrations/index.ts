/** Converts the data of earlier versions, once. No other code knows their formats (ADR 0157). */

import { defineFeature } from '../feature.ts'
import { guessReleasedVersion } from './core/released-greeting.ts'

export const migrationsFeature = defineFeature({
  name: 'migrations',
  calls: {},
  load: async () => ({
    create: () => ({
      handlers: {},
      upgradeReattachState: async (state) =>
        (await import('./node/records/tasks.ts')).upgradeReattachState(state),
    }),
  }),
  guessVersion: guessReleasedVersion,
  migrate: async (context) => (await import('./node/index.ts')).migrate(context),
})
