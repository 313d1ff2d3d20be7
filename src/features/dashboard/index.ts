/** The web dashboard, which shows the mesh overview in a browser. */

import { defineFeature } from '../feature.ts'
import { addDashboardCommand } from './cli/dashboard.ts'
import { DASHBOARD_CALLS } from './spec.ts'

export const dashboardFeature = defineFeature({
  name: 'dashboard',
  calls: DASHBOARD_CALLS,
  load: () => import('./node/index.ts'),
  commands: { dashboard: addDashboardCommand },
})
