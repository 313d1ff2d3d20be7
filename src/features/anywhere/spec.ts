/** The control calls that find tasks, whichever machine they were typed on. */

import { call, NO_AUDIT, taskPageSchema, taskQuerySchema } from '../../node/control/index.ts'
import { ALL } from '../../node/roles/index.ts'

export const ANYWHERE_CALLS = {
  /** One page of tasks, with those of the history. Only an admin can ask other machines. */
  searchTasks: call({
    route: 'POST /v1/task-search',
    roles: ALL,
    input: taskQuerySchema,
    output: taskPageSchema,
    audit: NO_AUDIT,
  }),
}
