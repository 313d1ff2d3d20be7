/** `--live PATH`: downloads what a running command writes there, such as the logs of TensorBoard (ADR 0118). */

import { defineFeature } from '../feature.ts'

export const liveFeature = defineFeature({
  name: 'live',
  calls: {},
  taskOptions: [
    {
      flag: '--live <path>',
      help: 'download what the command writes to this file or folder within seconds, while it runs; can be repeated, and includes --files',
      field: 'demand.resources.extra.live',
      entries: ['run', 'submit', 'mcp', 'shell'],
      isList: true,
      includesFiles: 'paths',
      since: '0.5',
    },
  ],
  load: () => import('./node/index.ts'),
})
