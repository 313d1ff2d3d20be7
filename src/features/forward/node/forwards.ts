/** Manages this node's port forwards: outgoing ones that the local user opened, and incoming ones from other nodes. */

import { CodedError, type PeerId, type TaskId, taskId } from '../../../base/index.ts'
import type { PeerAccessContext } from '../../../node/index.ts'
import { isFinal, type TaskRecord } from '../../../task/index.ts'
import type { ForwardNotice, ForwardRequest } from '../spec.ts'
import { FORWARD_CLOSED } from './messages.ts'
import { type ForwardTarget, OutgoingPortForward } from './open-forward.ts'
import { IncomingPortForwards, type IncomingPortForwardsInit } from './served-forwards.ts'

export interface ForwardedTask {
  readonly task: {
    readonly record: Pick<TaskRecord, 'state'> & { readonly attempt?: { readonly peer: PeerId } | undefined }
  }
}

interface ForwardsInit extends PeerAccessContext, Omit<IncomingPortForwardsInit, 'ownPorts'> {
  readonly peerOf: (node: string) => PeerId | undefined
  readonly noSuchNode: (node: string) => CodedError
  /** @throws CodedError `task.unknown` */
  readonly findTask: (id: TaskId) => ForwardedTask | Promise<ForwardedTask>
  /** Whether the node is known to run a version without forwards. */
  readonly describeMissingPath: (peer: PeerId) => string | undefined
  /** Ports on which the node listens, apart from those of its forwards. */
  readonly nodePorts: () => readonly number[]
}

export class Forwards {
  private readonly init: ForwardsInit
  private readonly open = new Set<OutgoingPortForward>()
  private readonly served: IncomingPortForwards

  constructor(init: ForwardsInit) {
    this.init = init
    this.served = new IncomingPortForwards({ ...init, ownPorts: () => this.ownPorts() })
    init.rpc.handle(FORWARD_CLOSED, ({ id, error }, from) => {
      for (const forward of this.open)
        if (forward.id === id && forward.isKnownTo(from)) forward.fail(CodedError.fromShape(error))
      return {}
    })
    init.transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected') for (const forward of this.open) forward.disconnected(peer)
    })
  }

  /** Answers the control call `forward`. @param server the machine of a server that was given by its name, which its next task has too. */
  async run(
    request: ForwardRequest,
    report: (notice: ForwardNotice) => Promise<void>,
    signal: AbortSignal,
    server?: PeerId,
  ): Promise<void> {
    const ofTask = await this.targetOf(request.to)
    const target = server === undefined ? ofTask : () => ({ ...ofTask(), peer: server, hasEnded: false })
    const forward = new OutgoingPortForward({ ...this.init, request, target, report })
    this.open.add(forward)
    try {
      await forward.run(signal)
    } finally {
      this.open.delete(forward)
    }
  }

  stop(): void {
    this.served.stop()
    for (const forward of this.open) forward.fail(new CodedError('node.stopping'))
  }

  /** Resolves a node name or task id to a getter for the current target. @throws CodedError `task.no_such_node`, `task.unknown`, `task.ended` */
  private async targetOf(to: string): Promise<() => ForwardTarget> {
    const { peerOf, noSuchNode, findTask } = this.init
    const peer = peerOf(to)
    if (peer !== undefined) return () => ({ taskId: undefined, peer, hasEnded: false })
    if (!/^\d+$/.test(to)) throw noSuchNode(to)
    const id = taskId(to)
    const { task } = await findTask(id)
    if (isFinal(task.record.state)) throw new CodedError('task.ended', { taskId: id })
    return () => {
      const { state, attempt } = task.record
      return { taskId: id, peer: state === 'running' ? attempt?.peer : undefined, hasEnded: isFinal(state) }
    }
  }

  private ownPorts(): ReadonlySet<number> {
    const forwarded = [...this.open].flatMap(({ localPort }) => localPort ?? [])
    return new Set([...this.init.nodePorts(), ...forwarded])
  }
}
