/** The HTTP contract of the legacy server, its workers and orchestrators, and the import of its data. */

import { defineFeature } from '../feature.ts'
import { addImportHub } from './cli/import-hub.ts'
import { LEGACY_CALLS } from './spec.ts'

export const legacyFeature = defineFeature({
  name: 'legacy',
  calls: LEGACY_CALLS,
  load: () => import('./node/index.ts'),
  commands: { 'import-hub': addImportHub },
})
