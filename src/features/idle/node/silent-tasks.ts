/** Lists the silent tasks of all workers as problems. Guests read node records too, so those have only ids, and each node asks for the names. */

import { CodedError, LIMITS, type NodeId, type TaskId } from '../../../base/index.ts'
import { buildProblem, type Problem } from '../../../node/control/index.ts'
import type { Host } from '../../../node/index.ts'

const SILENT_MINUTES = LIMITS.idleGpuTaskMsMax / 60_000

interface SilentTask {
  readonly taskId: TaskId
  readonly node: NodeId
  readonly hasWaiters: boolean
  readonly isHere: boolean
}

export class SilentTasks {
  private readonly node: Host['node']
  private readonly findName: (id: TaskId) => Promise<string>
  private readonly names = new Map<TaskId, string | undefined>()

  /** @param findName rejects for a task that this machine may not see. */
  constructor(node: Host['node'], findName: (id: TaskId) => Promise<string>) {
    this.node = node
    this.findName = findName
  }

  get problems(): readonly Problem[] {
    return this.list().flatMap(({ taskId, node, hasWaiters, isHere }) => {
      const name = this.names.get(taskId)
      // The task of somebody else concerns a guest or a mere worker only while it keeps others waiting.
      if (name === undefined && !isHere && !hasWaiters && this.node.rights.role !== 'admin') return []
      const task = name === undefined ? taskId : `${taskId} (${name})`
      const waiting = hasWaiters ? ', while other tasks wait' : ''
      const error = new CodedError('task.gpu_idle', { task, taskId, minutes: SILENT_MINUTES, waiting })
      return buildProblem(error, { node, ...(name !== undefined && { taskId }) })
    })
  }

  readNames(): void {
    const ids = this.list().map(({ taskId }) => taskId)
    for (const id of this.names.keys()) if (!ids.includes(id)) this.names.delete(id)
    for (const id of ids.filter((one) => !this.names.has(one))) {
      this.names.set(id, undefined)
      this.findName(id).then(
        (name) => this.names.set(id, name),
        () => undefined,
      )
    }
  }

  private list(): readonly SilentTask[] {
    return this.node.membership.members().flatMap(({ nodeId: node, self: isHere, status, record }) => {
      const { has_gpu_waiters: waiters, silent_tasks: all } = (status === 'alive' && record) || {}
      return (all ?? []).map((id) => ({
        taskId: String(id) as TaskId,
        node,
        hasWaiters: waiters === true,
        isHere,
      }))
    })
  }
}
