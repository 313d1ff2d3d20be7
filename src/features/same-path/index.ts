/** Lets a path that a tool has remembered lead into the task's own copy of its folder (ADR 0118). */

import { defineFeature } from '../feature.ts'

const COMMON = { entries: ['run', 'submit', 'mcp', 'shell'], since: '0.5' } as const

export const samePathFeature = defineFeature({
  name: 'same-path',
  calls: {},
  taskOptions: [
    {
      ...COMMON,
      flag: '--same-path',
      help: 'the command sees its folder at the path that it has here; includes --files (default: only if a tool has remembered that path)',
      field: 'demand.resources.extra.same_path',
      includesFiles: true,
    },
    {
      ...COMMON,
      flag: '--no-same-path',
      help: 'never mount the folder at another path, and do not tell the worker its path here',
      field: 'demand.resources.extra.no_same_path',
    },
  ],
  load: () => import('./node/index.ts'),
})
