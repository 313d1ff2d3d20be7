/** A command gets what it finds at home: ignored files, paths outside its folder, variables and logins (ADR 0144). */

import { defineFeature } from '../feature.ts'
import { completeFoundInputs, planTask } from './cli/plan-task.ts'
import { listRetryNotices, readLogins, readRetryVariables } from './cli/retries.ts'
import { INPUT_LEVELS } from './core/plan.ts'

export const inputsFeature = defineFeature({
  name: 'inputs',
  calls: {},
  taskOptions: [
    {
      flag: '--inputs <level>',
      help: 'what goes with the folder: only what git would commit (git), also small ignored files, typed paths and exported variables (project), or also all that the project names (all); ask repeats the questions (default: $POPULI_INPUTS, or your answers)',
      field: 'demand.resources.outside',
      entries: ['run', 'submit', 'shell'],
      choices: [...INPUT_LEVELS, 'ask'],
      isDerived: true,
      includesFiles: true,
    },
  ],
  load: async () => ({ create: () => ({ handlers: {} }) }),
  planInputs: planTask,
  completeRequest: completeFoundInputs,
  readLogins,
  readRetryVariables,
  listRetryNotices,
})
