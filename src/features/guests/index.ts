/** Confines the tasks of submitters (docs/guides/guests.md, ADR 0087), and keeps which submitters and workers are trusted. */

import { defineFeature } from '../feature.ts'
import { addGuests } from './cli/guests.ts'
import { GUESTS_CALLS } from './spec.ts'

export const guestsFeature = defineFeature({
  name: 'guests',
  calls: GUESTS_CALLS,
  load: () => import('./node/index.ts'),
  commands: { guests: addGuests },
})

export { GUEST_DEFAULT_ENV } from './core/variables.ts'
