/** Queries all machines for their tasks, and answers their queries. */

import { z } from 'zod'
import {
  CodedError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import { findNewWorkBlocker, type MemberView } from '../../../membership/index.ts'
import {
  absent,
  type TaskPage,
  type TaskQuery,
  type TaskView,
  taskIdField,
  taskPageSchema,
  taskQuerySchema,
  taskSchema,
  toJson,
  type UnqueriedNode,
} from '../../../node/control/index.ts'
import type { Host } from '../../../node/index.ts'
import { jsonBodyCodec, peerRequest } from '../../../node/peers/index.ts'
import { ADMIN } from '../../../node/roles/index.ts'
import { abridgeTaskView, mergeTaskPages, rankTaskSource, type TaskPageSlice } from '../listing.ts'
import type { LocalTaskLookup } from './known-tasks.ts'

const LIST = peerRequest('tasks.list', {
  roles: ADMIN,
  isIdempotent: true,
  input: jsonBodyCodec(taskQuerySchema),
  output: jsonBodyCodec(taskPageSchema.omit({ unasked: true }).extend({ isPrivate: z.boolean() })),
})
const LOCATE = peerRequest('tasks.locate', {
  roles: ADMIN,
  isIdempotent: true,
  input: z.object({ taskId: taskIdField }),
  output: jsonBodyCodec(z.object({ task: absent(taskSchema) })),
})

interface Holder {
  readonly peer: PeerId
  readonly task: TaskView
}

export class MeshTaskLookup {
  private readonly host: Host
  private readonly known: LocalTaskLookup

  constructor(host: Host, known: LocalTaskLookup) {
    this.host = host
    this.known = known
  }

  /** Starts answering other machines' task queries. Call after the journals have been loaded. */
  start(): void {
    const { node, config } = this.host
    node.rpc.handle(LIST, (query, from) => {
      this.refuseBarred(from)
      const { tasks, next } = this.known.list(query, 'other machine')
      return {
        ...shrinkToSizeLimit({ tasks: tasks.map(abridgeTaskView), next }),
        isPrivate: config.hasPrivateTasks,
      }
    })
    node.rpc.handle(LOCATE, ({ taskId }, from) => {
      this.refuseBarred(from)
      const task = this.known.get(taskId, 'other machine')
      return { task: task && abridgeTaskView(task) }
    })
  }

  get mayAsk(): boolean {
    return this.host.node.rights.role === 'admin'
  }

  refuseBarred(peer: PeerId): void {
    const { orders, rpc } = this.host.node
    const blocker = findNewWorkBlocker({ ...orders.adminState(peer), maintenance: undefined })
    if (blocker !== undefined)
      throw new CodedError('task.asker_barred', { node: rpc.nameOf(peer), how: blocker })
  }

  async search(query: TaskQuery): Promise<TaskPage> {
    const { node, identity } = this.host
    if (query.mesh !== true) return { ...this.known.list(query, 'here'), unasked: [] }
    const refusal = node.rights.refusalHere(ADMIN)
    if (refusal !== undefined) throw refusal
    const pages = new Map<NodeId, TaskPageSlice>([[identity.nodeId, this.known.list(query, 'mesh')]])
    const hidden: UnqueriedNode[] = []
    const unasked = await this.askAll(async ({ peer, nodeId }) => {
      const page = await node.rpc.request(peer, LIST, query, LIMITS.taskSearchTimeoutMs)
      pages.set(nodeId, page)
      if (page.isPrivate) hidden.push({ node: nodeId, why: 'it keeps them private' })
    })
    const told = [...pages].map(([from, { tasks, next }]) => ({
      next,
      tasks: tasks
        .map((task) => ({ ...task, submitter: task.submitter ?? from }))
        // Use a worker's entry only if the task's submitter did not answer.
        .filter(({ source, submitter }) => source !== 'worker' || !pages.has(submitter)),
    }))
    return { ...mergeTaskPages(told, query.limit), unasked: [...unasked, ...hidden] }
  }

  /** Finds the machine with the most reliable view of a task. The search ends as soon as the submitter has answered. */
  async locate(taskId: TaskId): Promise<{ holder: Holder | undefined; unasked: readonly UnqueriedNode[] }> {
    const { node, identity } = this.host
    const own = this.known.get(taskId, 'mesh')
    const holders: Holder[] = own === undefined ? [] : [{ peer: identity.peerId, task: own }]
    if (!this.mayAsk || (own !== undefined && rankTaskSource(own) <= 1))
      return { holder: holders[0], unasked: [] }
    const found = Promise.withResolvers<readonly UnqueriedNode[]>()
    const asking = this.askAll(async ({ peer }) => {
      const { task } = await node.rpc.request(peer, LOCATE, { taskId }, LIMITS.taskSearchTimeoutMs)
      if (task?.taskId !== taskId) return
      holders.push({ peer, task })
      if (task.source === undefined) found.resolve([])
    })
    const unasked = await Promise.race([asking, found.promise])
    return {
      holder: holders.toSorted((one, other) => rankTaskSource(one.task) - rankTaskSource(other.task))[0],
      unasked,
    }
  }

  private async askAll(ask: (member: MemberView) => Promise<void>): Promise<readonly UnqueriedNode[]> {
    const { membership, orders, features } = this.host.node
    const whyNot = async (member: MemberView): Promise<string | undefined> => {
      const { peer, status, record } = member
      if (!membership.isThere(peer) || status === 'dead') return 'it is out of reach'
      if (features.lacks(peer, 'shared_tasks')) return `populi ${record?.version} there needs an update`
      return ask(member).then(
        () => undefined,
        (thrown: unknown) => {
          const { code, message } = toCodedError(thrown)
          return /^(net|operation)\./.test(code) ? 'it does not answer' : message
        },
      )
    }
    const others = membership
      .members()
      .filter(({ self, peer }) => !self && !orders.adminState(peer).isRetired)
    const whys = await Promise.all(others.map(whyNot))
    return others.flatMap(({ nodeId: node }, at) => (whys[at] === undefined ? [] : [{ node, why: whys[at] }]))
  }
}

function shrinkToSizeLimit(page: TaskPageSlice): TaskPageSlice {
  const { length } = page.tasks
  if (length <= 1 || Buffer.byteLength(toJson(page)) <= LIMITS.taskPageBytesMax) return page
  return shrinkToSizeLimit(mergeTaskPages([page], Math.floor(length / 2)))
}
