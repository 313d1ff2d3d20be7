/**
 * Sends task messages to peers, in order. Messages that do not fit into the network's queue are buffered and retried. They are dropped
 * when the connection closes, because both ends resend important messages after a reconnect. Messages to this node itself are delivered
 * directly, so that local and remote tasks share one code path.
 *
 * The senders bound the buffer: one window of output per attempt, and a few control messages.
 */

import type { CodedError, Logger, PeerId, Reason } from '../../base/index.ts'
import { decodeTaskMessage, encodeTaskMessage, type TaskMessage } from '../../task/index.ts'
import { ALLOW_ALL_ROLE_GUARD, type RoleGuard } from '../roles/role-checker.ts'
import { ROLE_TABLE } from '../roles/role-table.ts'
import { DialOnDemandQueue, ON_DEMAND_DIAL_TIMEOUT_MS } from './demand-queue.ts'
import type { Scheduler, Transport } from './ports.ts'

const RETRY_MS = 20
/** How long a non-urgent message may wait to be batched with the next. A delayed result acknowledgement keeps the worker's attempt that much longer. */
const HOLD_MS = 10

type TaskMessageHandler = (from: PeerId, message: TaskMessage) => void

export class TaskMessageChannel {
  private readonly transport: Transport
  private readonly scheduler: Scheduler
  private readonly dialQueue: DialOnDemandQueue
  private readonly logger: Logger
  private readonly rights: RoleGuard
  private readonly waiting = new Map<PeerId, Uint8Array[]>()
  /** Messages that are not urgent: they leave with the next message to the peer, or after `HOLD_MS`. */
  private readonly held = new Map<PeerId, TaskMessage[]>()
  private readonly handlers: TaskMessageHandler[] = []
  private readonly opened = Promise.withResolvers<void>()
  private isOpen = false

  constructor(
    transport: Transport,
    scheduler: Scheduler,
    logger: Logger,
    rights: RoleGuard = ALLOW_ALL_ROLE_GUARD,
  ) {
    this.transport = transport
    this.scheduler = scheduler
    this.logger = logger
    this.rights = rights
    this.dialQueue = new DialOnDemandQueue(transport, scheduler, 'task')
    transport.onMessage('task', (from, bytes) => this.handOver(from, decodeTaskMessage(bytes)))
    transport.onPeer(({ type, peer }) => {
      if (type !== 'disconnected') return
      this.waiting.delete(peer)
      this.held.delete(peer)
    })
  }

  onMessage(handler: TaskMessageHandler): void {
    this.handlers.push(handler)
  }

  /**
   * Starts delivery, once the worker and the submitter have loaded their journals. Until then incoming messages are held, with
   * backpressure, because they would be answered with "unknown task".
   */
  open(): void {
    this.isOpen = true
    this.opened.resolve()
  }

  /** Sends a non-urgent message: together with the next message to that peer, or after `holdMs` at the latest. */
  sendSoon(to: PeerId, message: TaskMessage, holdMs = HOLD_MS): void {
    const held = this.held.get(to)
    if (held !== undefined) return void held.push(message)
    this.held.set(to, [message])
    this.scheduler.after(holdMs, () => this.sendHeld(to))
  }

  /** @param unsent called when the peer could not be connected to. */
  send(to: PeerId, message: TaskMessage, unsent?: () => void): void {
    if (to === this.transport.self) {
      // Deliver asynchronously, like a network message, so that the sender finishes updating its state first.
      queueMicrotask(() => void this.handOver(to, message))
      return
    }
    this.sendHeld(to)
    const bytes = encodeTaskMessage(message)
    const queue = this.waiting.get(to)
    if (queue !== undefined) queue.push(bytes)
    else if (this.dialQueue.send(to, bytes, ON_DEMAND_DIAL_TIMEOUT_MS, unsent) === 'full')
      this.wait(to, bytes)
  }

  private sendHeld(to: PeerId): void {
    const held = this.held.get(to) ?? []
    this.held.delete(to)
    for (const message of held) this.send(to, message)
  }

  private wait(to: PeerId, bytes: Uint8Array): void {
    const queue = [bytes]
    this.waiting.set(to, queue)
    const retry = (): void => {
      if (this.waiting.get(to) !== queue) return
      for (let next = queue[0]; next !== undefined; next = queue[0]) {
        if (this.transport.send(to, 'task', next) === 'full') {
          this.scheduler.after(RETRY_MS, retry)
          return
        }
        queue.shift()
      }
      this.waiting.delete(to)
    }
    this.scheduler.after(RETRY_MS, retry)
  }

  private handOver(from: PeerId, message: TaskMessage): Promise<void> | undefined {
    if (!this.isOpen) return this.opened.promise.then(() => this.dispatch(from, message))
    this.dispatch(from, message)
    return undefined
  }

  private dispatch(from: PeerId, message: TaskMessage): void {
    this.logger.debug({ peer: from, type: message.type, key: message.idempotency_key }, 'task message')
    const refusal =
      from === this.transport.self ? undefined : this.rights.refusal(from, ROLE_TABLE.task[message.type])
    if (refusal !== undefined) return this.refuse(from, message, refusal)
    for (const handler of this.handlers) handler(from, message)
  }

  /** A refused offer gets a negative acknowledgement. Other messages have no reply and are dropped. */
  private refuse(from: PeerId, { type, idempotency_key, exec_lease_id }: TaskMessage, err: CodedError): void {
    this.logger.debug({ peer: from, type, err }, 'a task message was refused')
    if (type !== 'remote_task_envelope') return
    const detail: Reason = 'submitter_is_worker'
    this.send(from, { type: 'remote_task_ack', idempotency_key, exec_lease_id, accepted: false, detail })
  }
}
