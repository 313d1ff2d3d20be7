import { join } from 'node:path'
import { traitsOfView } from '../../../base/index.ts'
import type { TaskView } from '../../../node/control/index.ts'
import { buildTaskView, createNoSuchNodeError, type FeatureParts, type Host } from '../../../node/index.ts'
import type { ANYWHERE_CALLS } from '../spec.ts'
import { TaskCallForwarder } from './forwarding.ts'
import { TaskHistory } from './history.ts'
import { LocalTaskLookup } from './known-tasks.ts'
import { MeshTaskLookup } from './mesh-tasks.ts'
import { findTask } from './task-names.ts'

// Exported for benchmarks.
export { TaskHistory } from './history.ts'

/** Task lookup and call forwarding, exposed to the keeper feature. */
export interface TaskLookupService {
  readonly history: Pick<TaskHistory, 'save' | 'get'>
  readonly forwarding: Pick<TaskCallForwarder, 'forward' | 'callAt'>
  readonly mesh: Pick<MeshTaskLookup, 'locate'>
}

export function create(host: Host): FeatureParts<typeof ANYWHERE_CALLS, TaskLookupService> {
  const history = new TaskHistory({ ...host, path: join(host.dataDir, 'history.sqlite') })
  host.onStop(() => history.close())
  const known = new LocalTaskLookup(host, history)
  const mesh = new MeshTaskLookup(host, known)
  const forwarding = new TaskCallForwarder(host, known, mesh)
  const isLast = (task: TaskView): boolean =>
    (task.typedOn ?? host.identity.nodeId) === host.identity.nodeId && traitsOfView(task).isLast
  const search: MeshTaskLookup['search'] = async (query) => {
    const node = query.node && host.core.existing(query.node)
    if (node && !host.registry.everyone().some(({ nodeId }) => nodeId === node))
      throw createNoSuchNodeError(node, host.registry.names())
    return mesh.search({ ...query, node })
  }
  return {
    handlers: {
      searchTasks: search,
      findTask: (request) =>
        mesh.retryWhileBusy((timeoutMs) =>
          findTask(
            {
              mesh: mesh.mayAsk,
              search: (query) => mesh.search(query, timeoutMs),
              isLast,
              own: (id) => known.get(id, 'here'),
            },
            request,
          ),
        ),
    },
    service: { history, forwarding, mesh },
    onWorkStart: () => {
      mesh.start()
      forwarding.start()
    },
    answerForTask: (_, call, args) => forwarding.forward(call, args),
    onTasksForgotten: (records) =>
      history.save(records.filter(({ model }) => model === undefined).map(buildTaskView)),
  }
}
