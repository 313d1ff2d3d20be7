import { join } from 'node:path'
import type { NodeId, TaskId } from '../../../base/index.ts'
import type { FoundTask, TaskLookupRequest, TaskView } from '../../../node/control/index.ts'
import { buildTaskView, createNoSuchNodeError, type FeatureParts, type Host } from '../../../node/index.ts'
import { type ANYWHERE_CALLS, isFullTaskId } from '../spec.ts'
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
  const search: MeshTaskLookup['search'] = async (query) => {
    const node = query.node && host.core.existing(query.node)
    if (node && !host.registry.everyone().some(({ nodeId }) => nodeId === node))
      throw createNoSuchNodeError(node, host.registry.names())
    return mesh.search({ ...query, node })
  }
  const locate = async (id: TaskId): Promise<TaskView | undefined> => {
    const { holder } = await mesh.locate(id)
    return (
      holder && {
        ...holder.task,
        submitter: holder.task.submitter ?? (host.node.rpc.nameOf(holder.peer) as NodeId),
      }
    )
  }
  const lookUp = (request: TaskLookupRequest): Promise<FoundTask> => {
    const attempt = (timeoutMs?: number): Promise<FoundTask> =>
      findTask(
        {
          self: host.identity.nodeId,
          mesh: mesh.mayAsk,
          search: (query) => mesh.search(query, timeoutMs),
          get: (id) => known.get(id, 'here'),
          locate,
        },
        request,
      )
    // The call that follows a whole id waits for a busy machine itself.
    return isFullTaskId(request.typed) ? attempt() : mesh.retryWhileBusy(attempt)
  }
  return {
    handlers: { searchTasks: search, findTask: lookUp },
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
