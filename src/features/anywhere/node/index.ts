import { join } from 'node:path'
import type { TaskView } from '../../../node/control/index.ts'
import { type FeatureParts, type Host, noSuchNode, readCausingRules, taskView } from '../../../node/index.ts'
import { commandOf } from '../../../task/index.ts'
import type { ANYWHERE_CALLS } from '../spec.ts'
import { TaskCallForwarder } from './forwarding.ts'
import { TaskHistory } from './history.ts'
import { KnownTasks } from './known-tasks.ts'
import { MeshTasks } from './mesh-tasks.ts'
import { findTask } from './task-names.ts'

// Exported for benchmarks.
export { TaskHistory } from './history.ts'

/** Task lookup and call forwarding, exposed to the keeper feature. */
export interface TaskLookupService {
  readonly history: Pick<TaskHistory, 'add' | 'get'>
  readonly forwarding: Pick<TaskCallForwarder, 'forward' | 'callAt'>
  readonly mesh: Pick<MeshTasks, 'locate'>
}

export function create(host: Host): FeatureParts<typeof ANYWHERE_CALLS, TaskLookupService> {
  const history = new TaskHistory({ ...host, path: join(host.dataDir, 'history.sqlite') })
  host.onStop(() => history.close())
  const known = new KnownTasks(host, history)
  const mesh = new MeshTasks(host, known)
  const forwarding = new TaskCallForwarder(host, known, mesh)
  const isTyped = ({ taskId, typedOn = host.identity.nodeId }: TaskView): boolean => {
    const { schedule, model, work } = host.node.submitter.get(taskId)?.task.record ?? {}
    const isDerived =
      (schedule ?? model ?? readCausingRules(work) ?? (work && commandOf(work)?.inside)) !== undefined
    return typedOn === host.identity.nodeId && !isDerived
  }
  const search: MeshTasks['search'] = async (query) => {
    const node = query.node && host.core.existing(query.node)
    if (node && !host.registry.everyone().some(({ nodeId }) => nodeId === node))
      throw noSuchNode(node, host.registry.names())
    return mesh.search({ ...query, node })
  }
  return {
    handlers: {
      searchTasks: search,
      findTask: (request) =>
        findTask({ mesh: mesh.mayAsk, search, isTyped, own: (id) => known.get(id, 'here') }, request),
    },
    service: { history, forwarding, mesh },
    onWorkStart: () => {
      mesh.start()
      forwarding.start()
    },
    answerForTask: (_, call, args) => forwarding.forward(call, args),
    onTasksForgotten: (records) =>
      history.add(records.filter(({ model }) => model === undefined).map(taskView)),
  }
}
