import type { NodeId } from '../../../src/base/index.ts'
import { selectTaskPage } from '../../../src/features/anywhere/listing.ts'
import type { TaskQuery, TaskView } from '../../../src/node/control/index.ts'

/** What the resolver of `self` can ask, in a mesh with these tasks. Those without a `submitter` are in its own journal. */
export function createNameSources(tasks: readonly TaskView[], self = 'laptop' as NodeId) {
  const local = tasks.filter(
    ({ submitter, typedOn, partOf }) => submitter === undefined || (typedOn === self && !partOf),
  )
  return {
    self,
    mesh: true,
    search: async (query: TaskQuery) => ({
      ...selectTaskPage(query.mesh ? tasks : local, query),
      unasked: [],
    }),
    get: (id: string) => local.find(({ taskId }) => taskId === id),
    locate: async (id: string) => tasks.find(({ taskId }) => taskId === id),
  }
}
