/** Tasks that do nothing: `--idle-timeout` ends them, and one that is silent on its GPUs is a problem (ADR 0152). */

import { LIMITS } from '../../base/index.ts'
import { durationKind } from '../../base/values/index.ts'
import { defineFeature } from '../feature.ts'

export const idleFeature = defineFeature({
  name: 'idle',
  calls: {},
  load: () => import('./node/index.ts'),
  taskOptions: [
    {
      flag: '--idle-timeout <duration>',
      help: 'end the command when it has had no output, input or load for this long',
      field: 'demand.resources.idle_timeout',
      entries: ['run', 'submit', 'shell', 'mcp'],
      kind: durationKind({ minMs: LIMITS.idleTimeoutMsMin, maxMs: LIMITS.commandTimeoutMsMax }),
    },
  ],
})
