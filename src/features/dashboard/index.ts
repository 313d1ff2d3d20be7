/** The overview as a page for browsers. */

import { defineFeature } from '../feature.ts'
import { addDashboard } from './cli/dashboard.ts'
import { DASHBOARD_CALLS } from './spec.ts'

export const dashboardFeature = defineFeature({
  name: 'dashboard',
  calls: DASHBOARD_CALLS,
  load: () => import('./node/index.ts'),
  commands: [addDashboard],
})
