/** A folder of data is on each worker once, and tasks read it there (ADR 0129). */

import { defineFeature } from '../feature.ts'
import { addDatasets } from './cli/dataset-options.ts'
import { findNeed } from './cli/find-need.ts'
import { listOldCopies } from './cli/old-copies.ts'
import { DATASET_CALLS } from './spec.ts'

export const datasetsFeature = defineFeature({
  name: 'datasets',
  calls: DATASET_CALLS,
  taskOptions: [
    {
      flag: '--dataset <folder>',
      help: 'the command can read this folder, or NODE:FOLDER, under its name; each worker keeps one copy for all tasks; can be repeated, and includes --files',
      field: 'demand.resources.datasets',
      entries: ['run', 'submit', 'mcp', 'shell'],
      isList: true,
      isDerived: true,
      includesFiles: true,
    },
  ],
  load: () => import('./node/index.ts'),
  completeRequest: async ({ io }, flags, request) => addDatasets(io, flags, request),
  findNeed,
  listSubmitNotices: listOldCopies,
})
