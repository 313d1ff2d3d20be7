/** Queries all machines for their tasks, and answers their queries. */

import { z } from 'zod'
import {
  CodedError,
  isErrorWithCode,
  isNetworkError,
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
import { type Host, sleep } from '../../../node/index.ts'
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

const ASK_AGAIN_MS = 1000
/** One wait for the whole time would be in vain if the request or its answer was lost with a connection. */
const TIMEOUT_GROWTH = 4

interface Holder {
  readonly peer: PeerId
  readonly task: TaskView
}

export class MeshTaskLookup {
  private readonly host: Host
  private readonly known: LocalTaskLookup
  /** How often a query has gone without the answer of a machine that may only be busy. */
  private lateAnswers = 0
  /** The machines that fell silent with their connection open. A node that ends closes it. */
  private readonly silent = new Set<PeerId>()
  private isStopped = false

  constructor(host: Host, known: LocalTaskLookup) {
    this.host = host
    this.known = known
  }

  /** Starts answering other machines' task queries. Call after the journals have been loaded. */
  start(): void {
    const { node, network, config } = this.host
    this.host.onStop(() => {
      this.isStopped = true
    })
    node.membership.watch((peer) => {
      const status = node.membership.member(peer)?.status
      if (status !== 'suspect' && status !== 'dead') this.silent.delete(peer)
      else if (network.isConnected(peer)) this.silent.add(peer)
    })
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

  async search(query: TaskQuery, timeoutMs: number = LIMITS.taskSearchTimeoutMs): Promise<TaskPage> {
    const { node, identity } = this.host
    if (query.mesh !== true) return { ...this.known.list(query, 'here'), unasked: [] }
    const refusal = node.rights.refusalHere(ADMIN)
    if (refusal !== undefined) throw refusal
    const pages = new Map<NodeId, TaskPageSlice>([[identity.nodeId, this.known.list(query, 'mesh')]])
    const hidden: UnqueriedNode[] = []
    const unasked = await this.askAll(async ({ peer, nodeId }) => {
      const page = await node.rpc.request(peer, LIST, query, timeoutMs)
      pages.set(nodeId, page)
      if (page.isPrivate) hidden.push({ node: nodeId, why: 'it keeps them private' })
    })
    const told = [...pages].map(([from, { tasks, next }]) => ({
      next,
      tasks: tasks
        .map((task) => ({ ...task, submitter: task.submitter ?? from }))
        .filter((task) => !(mayLagBehindSubmitter(task) && pages.has(task.submitter))),
    }))
    return { ...mergeTaskPages(told, query.limit), unasked: [...unasked, ...hidden] }
  }

  /** Finds the machine with the most reliable view of a task. The search ends as soon as the submitter has answered. */
  async locate(
    taskId: TaskId,
    timeoutMs: number = LIMITS.taskSearchTimeoutMs,
  ): Promise<{ holder: Holder | undefined; unasked: readonly UnqueriedNode[] }> {
    const { node, identity } = this.host
    const own = this.known.get(taskId, 'mesh')
    const holders: Holder[] = own === undefined ? [] : [{ peer: identity.peerId, task: own }]
    if (!this.mayAsk || (own !== undefined && rankTaskSource(own) <= 1))
      return { holder: holders[0], unasked: [] }
    const found = Promise.withResolvers<readonly UnqueriedNode[]>()
    const asking = this.askAll(async ({ peer }) => {
      const { task } = await node.rpc.request(peer, LOCATE, { taskId }, timeoutMs)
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

  /**
   * Notes that an answer is missing. A machine under heavy load misses its probes and is declared dead, like one that has just gone to sleep.
   * @returns whether the machine may only be busy.
   */
  noteUnanswered(peer: PeerId): boolean {
    const { node, scheduler } = this.host
    const { status, lastSeen } = node.membership.member(peer) ?? {}
    const isRecent = lastSeen !== undefined && scheduler.now() - lastSeen < LIMITS.taskSlowAnswerMsMax
    const mayBeBusy = status === 'alive' || (isRecent && this.silent.has(peer))
    if (mayBeBusy) this.lateAnswers += 1
    return mayBeBusy
  }

  /** Repeats a lookup that has failed while the answer of a busy machine was missing. It tells `attempt` how long to wait for answers. */
  async retryWhileBusy<Answer>(attempt: (timeoutMs: number) => Promise<Answer>): Promise<Answer> {
    const { scheduler } = this.host
    const until = scheduler.now() + LIMITS.taskSlowAnswerMsMax
    for (let timeoutMs: number = LIMITS.taskSearchTimeoutMs; ; timeoutMs *= TIMEOUT_GROWTH) {
      const { lateAnswers } = this
      try {
        return await attempt(Math.min(timeoutMs, until - scheduler.now()))
      } catch (thrown) {
        const isUnanswered = isErrorWithCode(thrown, 'task.submitter_away', 'task.not_found')
        if (!isUnanswered || this.lateAnswers === lateAnswers) throw thrown
        await sleep(scheduler, ASK_AGAIN_MS)
        if (this.isStopped || scheduler.now() >= until) throw thrown
      }
    }
  }

  private async askAll(ask: (member: MemberView) => Promise<void>): Promise<readonly UnqueriedNode[]> {
    const { membership, orders } = this.host.node
    const whyNot = async (member: MemberView): Promise<string | undefined> => {
      const { peer, status } = member
      if (!membership.isReachable(peer) || status === 'dead') {
        if (status !== 'alive') this.noteUnanswered(peer)
        return 'it is out of reach'
      }
      return ask(member).then(
        () => undefined,
        (thrown: unknown) => {
          const error = toCodedError(thrown)
          if (!isNetworkError(error)) return error.message
          this.noteUnanswered(peer)
          return 'it does not answer'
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

/** If the submitter has answered without such a task, the task no longer matches the query. */
const mayLagBehindSubmitter = ({ source, endedUnixMs, needsThisNode }: TaskView): boolean =>
  source === 'worker' || (source === 'note' && (endedUnixMs ?? needsThisNode) === undefined)

function shrinkToSizeLimit(page: TaskPageSlice): TaskPageSlice {
  const { length } = page.tasks
  if (length <= 1 || Buffer.byteLength(toJson(page)) <= LIMITS.taskPageBytesMax) return page
  return shrinkToSizeLimit(mergeTaskPages([page], Math.floor(length / 2)))
}
