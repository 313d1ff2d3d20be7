/** Forwards that other nodes have opened to ports of this machine. A forward ends when the two nodes disconnect, and the peer reopens it on demand. */

import type { Duplex } from 'node:stream'
import { CodedError, checkLimit, LIMITS, type NodeId, type PeerId } from '../../../base/index.ts'
import {
  ACCESS_CHECK_MS,
  findInboundAccessError,
  type GuestSandboxPolicy,
  KEEP_CONNECTED_MS,
  type PeerAccessContext,
  type StopTimer,
} from '../../../node/index.ts'
import {
  refuseStream,
  resetConnection,
  STREAM_STATUS,
  spliceToLoopbackPort,
} from '../../../node/peers/index.ts'
import { listLoopbackListeners } from '../../../os/index.ts'
import { CLOSE_FORWARD, FORWARD_CLOSED, FORWARD_STREAM, OPEN_FORWARD } from './messages.ts'

const CLOSED_TIMEOUT_MS = 5000

export interface IncomingPortForwardsInit extends PeerAccessContext {
  /** Ports on which this node itself listens. */
  readonly ownPorts: () => ReadonlySet<number>

  /** An admin may use this machine's ports at any time; other machines only while one of their tasks runs here. */
  readonly isAdmin: (peer: PeerId) => boolean
  readonly hasTaskHere: (peer: PeerId) => boolean
  readonly findLoopback: GuestSandboxPolicy['findLoopback']
}

interface Served {
  readonly peer: PeerId
  readonly id: string
  readonly port: number
  readonly taskId: string | undefined
  readonly connections: Set<Duplex>
  readonly stopChecks: StopTimer
}

export class IncomingPortForwards {
  private readonly init: IncomingPortForwardsInit
  private readonly open = new Map<string, Served>()

  constructor(init: IncomingPortForwardsInit) {
    this.init = init
    const { rpc, streams, transport } = init
    rpc.handle(OPEN_FORWARD, ({ id, port, taskId }, from) => this.onOpen(from, id, port, taskId))
    rpc.handle(CLOSE_FORWARD, ({ id }, from) => {
      const forward = this.open.get(keyOf(from, id))
      if (forward !== undefined) this.close(forward)
      return {}
    })
    streams.handle(FORWARD_STREAM, (from, stream, id) => this.serve(from, stream, id))
    transport.onPeer(({ type, peer }) => {
      if (type === 'disconnected')
        for (const one of [...this.open.values()]) if (one.peer === peer) this.close(one)
    })
  }

  stop(): void {
    for (const forward of [...this.open.values()]) this.close(forward)
  }

  private async onOpen(
    from: PeerId,
    id: string,
    port: number,
    taskId: string | undefined,
  ): Promise<{ listens?: boolean }> {
    const refusal = this.refusalOf(from, false) ?? this.refusalOfPort(port)
    if (refusal !== undefined) throw refusal
    const key = keyOf(from, id)
    if (!this.open.has(key))
      checkLimit('the number of forwards to one machine', this.open.size + 1, LIMITS.forwardsServedMax)
    if (!this.open.has(key)) {
      const stopChecks = this.init.scheduler.every(ACCESS_CHECK_MS, () => this.check(key))
      this.open.set(key, { peer: from, id, port, taskId, connections: new Set(), stopChecks })
      this.record('link:forward_served', from, port)
    }
    const ofTask = await this.init.findLoopback(from, port, taskId).catch((refused: unknown) => {
      const forward = this.open.get(key)
      if (forward !== undefined) this.close(forward)
      throw refused
    })
    const listens = ofTask?.listens ?? (await listLoopbackListeners())?.has(port)
    return listens === undefined ? {} : { listens }
  }

  private refusalOf(user: PeerId, isOpen: boolean): CodedError | undefined {
    const { isAdmin, hasTaskHere, nameOf, transport } = this.init
    const refusal = findInboundAccessError(this.init, 'forward', user, isOpen)
    if (refusal !== undefined || isAdmin(user) || hasTaskHere(user)) return refusal
    return new CodedError('forward.no_task', { user: nameOf(user), node: nameOf(transport.self) })
  }

  private refusalOfPort(port: number): CodedError | undefined {
    const { ownPorts, transport, nameOf } = this.init
    if (!ownPorts().has(port)) return undefined
    return new CodedError('forward.node_port', { port, node: nameOf(transport.self) })
  }

  /** Closes a forward that is not allowed any more, and tells the other node why. */
  private check(key: string): void {
    const forward = this.open.get(key)
    if (forward === undefined) return
    const refusal = this.refusalOf(forward.peer, true)
    // Keeps the peer connected, because a forwarded connection may be idle for days.
    if (refusal === undefined) return void this.init.transport.want(forward.peer, KEEP_CONNECTED_MS)
    this.close(forward, refusal)
    const { code, message, hint } = refusal.toShape()
    const request = { id: forward.id, error: { code, message, hint } }
    // If this request is lost, the peer gets the reason when it opens its next connection.
    this.init.rpc.request(forward.peer, FORWARD_CLOSED, request, CLOSED_TIMEOUT_MS).catch(() => undefined)
  }

  private close(forward: Served, refusal?: CodedError): void {
    forward.stopChecks()
    this.open.delete(keyOf(forward.peer, forward.id))
    for (const connection of forward.connections) resetConnection(connection)
    this.record('link:forward_closed', forward.peer, forward.port, refusal?.code)
  }

  private async serve(from: PeerId, stream: Duplex, id: string): Promise<void> {
    const forward = this.open.get(keyOf(from, id))
    // Check the port again, as this node may have bound it since. `unknown` makes the peer reopen the forward and get `forward.node_port`.
    if (forward === undefined || this.refusalOfPort(forward.port) !== undefined)
      return refuseStream(stream, STREAM_STATUS.unknown)
    const { connections, port } = forward
    if (connections.size >= LIMITS.forwardConnectionsMax) return refuseStream(stream, STREAM_STATUS.tooMany)
    // Registers the stream before connecting to the program, so that a reset during the connect ends both.
    connections.add(stream)
    stream.once('close', () => connections.delete(stream))
    await this.init.findLoopback(from, port, forward.taskId).then(
      (ofTask) => spliceToLoopbackPort(stream, port, ofTask?.connect),
      // The peer then reopens the forward, and gets the error.
      () => refuseStream(stream, STREAM_STATUS.unknown),
    )
  }

  private record(
    type: 'link:forward_served' | 'link:forward_closed',
    peer: PeerId,
    port: number,
    reason?: string,
  ): void {
    const node = this.init.nameOf(peer) as NodeId
    this.init.events.record({ kind: 'link', type, node, reason, detail: { port, at: 'worker' } })
  }
}

const keyOf = (peer: PeerId, id: string): string => `${peer} ${id}`
