/** Tasks with `--restart always`: the key under which their data stays, `populi restart`, and the problem of one that is down (ADR 0122). */

import { defineFeature } from '../feature.ts'
import { addRestart } from './cli/restart.ts'

export const serversFeature = defineFeature({
  name: 'servers',
  calls: {},
  load: () => import('./node/index.ts'),
  commands: { restart: addRestart },
})
