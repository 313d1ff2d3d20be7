/** One outgoing port forward. It lasts from `populi forward` until the user presses Ctrl-C. */

import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import {
  CodedError,
  isNetworkError,
  LIMITS,
  type NodeId,
  type PeerId,
  type TaskId,
  toCodedError,
} from '../../../base/index.ts'
import {
  ACCESS_CHECK_MS,
  findOutboundAccessError,
  KEEP_CONNECTED_MS,
  type PeerAccessContext,
} from '../../../node/index.ts'
import {
  ignoreStreamErrors,
  readFirstBytes,
  resetConnection,
  STREAM_HEADER_CHARS,
  STREAM_STATUS,
  spliceConnections,
} from '../../../node/peers/index.ts'
import type { ForwardNotice, ForwardProblem, ForwardRequest } from '../spec.ts'
import { type LocalListener, listenOnPort, listenOnSocket } from './local-listener.ts'
import { CLOSE_FORWARD, OPEN_FORWARD } from './messages.ts'

const TIMEOUT_MS = 10_000

/** Where the forward leads. `peer` is absent while no node runs the task. */
export interface ForwardTarget {
  readonly taskId: TaskId | undefined
  readonly peer: PeerId | undefined
  readonly hasEnded: boolean
}

interface OpenForwardInit extends PeerAccessContext {
  readonly request: ForwardRequest
  readonly target: () => ForwardTarget
  readonly describeMissingPath: (peer: PeerId) => string | undefined
  readonly report: (notice: ForwardNotice) => Promise<void>
}

export class OutgoingPortForward {
  readonly id = randomBytes(STREAM_HEADER_CHARS / 2).toString('hex')
  private readonly init: OpenForwardInit
  private readonly sockets = new Set<Socket>()
  private readonly end = Promise.withResolvers<void>()
  private readonly ending = new AbortController()
  /** The peer at which this forward is currently registered. */
  private knownTo: PeerId | undefined
  private lastProblem: string | undefined
  localPort: number | undefined

  constructor(init: OpenForwardInit) {
    this.init = init
    this.end.promise.catch(() => undefined)
  }

  /** Resolves when `signal` aborts or the task ends. @throws CodedError when the forward is not allowed, or stops being allowed. */
  async run(signal: AbortSignal): Promise<void> {
    const { request, scheduler } = this.init
    const { taskId, peer } = this.init.target()
    const problem = peer === undefined ? 'task_not_running' : await this.registerAt(peer).catch(unreachableOr)
    const listener = await this.listen()
    this.localPort = listener.port
    const stop = (): void => this.end.resolve()
    signal.addEventListener('abort', stop, { once: true })
    if (signal.aborted) stop()
    const stopChecks = scheduler.every(ACCESS_CHECK_MS, () => this.check())
    this.record('link:forward_opened', peer)
    try {
      const { port, socket } = request
      this.tell({ type: 'open', node: this.nameOf(peer), port, taskId, localPort: listener.port, socket })
      if (problem !== undefined) this.tellProblem(problem)
      await this.end.promise
      this.record('link:forward_closed', this.knownTo)
    } catch (thrown) {
      this.record('link:forward_closed', this.knownTo, toCodedError(thrown).code)
      throw thrown
    } finally {
      signal.removeEventListener('abort', stop)
      stopChecks()
      this.close(listener)
    }
  }

  fail(error: CodedError): void {
    this.end.reject(error)
  }

  /** Marks the forward as unregistered, because a peer drops its forwards when the connection ends. */
  disconnected(peer: PeerId): void {
    if (this.knownTo === peer) this.knownTo = undefined
  }

  isKnownTo(peer: PeerId): boolean {
    return this.knownTo === peer
  }

  private listen(): Promise<LocalListener> {
    const { to, port, localPort = port, socket } = this.init.request
    const onConnection = (connection: Socket): void => void this.connect(connection)
    return socket === undefined
      ? listenOnPort(localPort, { to, remote: port }, onConnection)
      : listenOnSocket(socket, onConnection)
  }

  private close(listener: LocalListener): void {
    this.ending.abort()
    listener.close()
    for (const socket of this.sockets) resetConnection(socket)
    const { knownTo: peer, id } = this
    if (peer === undefined) return
    // If this request is lost, the peer drops the forward when the connection ends.
    this.init.rpc.request(peer, CLOSE_FORWARD, { id }, TIMEOUT_MS).catch(() => undefined)
  }

  private check(): void {
    const { taskId, peer, hasEnded } = this.init.target()
    if (hasEnded && taskId !== undefined) {
      this.tell({ type: 'task_ended', taskId })
      return this.end.resolve()
    }
    if (peer === undefined) return
    const refusal = this.refusal(peer, true)
    if (refusal !== undefined) this.fail(refusal)
    else this.init.transport.want(peer, KEEP_CONNECTED_MS)
  }

  private refusal(peer: PeerId, isOpen: boolean): CodedError | undefined {
    const { transport, request } = this.init
    if (peer === transport.self) return new CodedError('forward.runs_here', { port: request.port })
    return findOutboundAccessError(this.init, 'forward', peer, isOpen)
  }

  /** Opens the forward at the other node. */
  private async registerAt(peer: PeerId): Promise<'nothing_listens' | undefined> {
    const { transport, rpc, request } = this.init
    const refusal = this.refusal(peer, false)
    if (refusal !== undefined) throw refusal
    if (!transport.canReach(peer)) throw rpc.buildUnreachableError(peer)
    const { listens } = await rpc.request(
      peer,
      OPEN_FORWARD,
      { id: this.id, port: request.port, taskId: this.init.target().taskId },
      TIMEOUT_MS,
    )
    this.knownTo = peer
    return listens === false ? 'nothing_listens' : undefined
  }

  private async connect(socket: Socket): Promise<void> {
    ignoreStreamErrors(socket)
    const isFull = this.sockets.size >= LIMITS.forwardConnectionsMax
    this.sockets.add(socket)
    socket.once('close', () => this.sockets.delete(socket))
    // Reject connections from sandboxed guest tasks. Only TCP needs this check, because a guest cannot see this machine's unix sockets.
    if (!isFull && this.localPort !== undefined && (await this.init.mayBeGuest?.(socket)))
      return resetConnection(socket)
    const stream = isFull ? 'too_many_connections' : await this.dial()
    if (typeof stream === 'string') {
      resetConnection(socket)
      this.tellProblem(stream)
      return
    }
    this.lastProblem = undefined
    spliceConnections(socket, stream)
  }

  private async dial(): Promise<Duplex | ForwardProblem> {
    try {
      // Dials twice, because a restarted peer no longer knows the forward, and the second attempt registers it again.
      return (await this.dialOnce()) ?? (await this.dialOnce()) ?? 'unreachable'
    } catch (thrown) {
      if (toCodedError(thrown).code === 'limit.exceeded') return 'too_many_connections'
      if (!isUnreachable(toCodedError(thrown))) this.fail(toCodedError(thrown))
      return 'unreachable'
    }
  }

  /** Opens a stream to the forwarded port. Returns `undefined` if the peer does not know this forward. */
  private async dialOnce(): Promise<Duplex | ForwardProblem | undefined> {
    const { peer } = this.init.target()
    if (peer === undefined) return 'task_not_running'
    if (this.knownTo !== peer) await this.registerAt(peer)
    const signal = AbortSignal.any([this.ending.signal, AbortSignal.timeout(TIMEOUT_MS)])
    const stream = await this.init.streams.open(peer, signal).catch((cause: CodedError) => {
      throw cause.code === 'net.peer_unreachable'
        ? new CodedError(cause.code, { peer: this.init.nameOf(peer) })
        : cause
    })
    ignoreStreamErrors(stream).write(this.id)
    const [answer] = (await readFirstBytes(stream, 1)) ?? []
    if (answer === STREAM_STATUS.connected) return stream
    stream.destroy()
    if (answer === STREAM_STATUS.nothingListens) return 'nothing_listens'
    if (answer === STREAM_STATUS.tooMany) return 'too_many_connections'
    this.disconnected(peer)
    return undefined
  }

  private tellProblem(reason: ForwardProblem): void {
    if (this.ending.signal.aborted) return
    const { target, request, describeMissingPath } = this.init
    const { peer } = target()
    const missingPath = peer && describeMissingPath(peer)
    if (this.lastProblem === (missingPath ?? reason)) return
    this.lastProblem = missingPath ?? reason
    this.tell({
      type: 'trouble',
      node: this.nameOf(peer),
      port: request.port,
      reason,
      ...(missingPath && { missingPath }),
    })
  }

  private tell(notice: ForwardNotice): void {
    // A failure can be ignored: when the client disconnects, its abort signal ends the forward.
    this.init.report(notice).catch(() => undefined)
  }

  private nameOf(peer: PeerId | undefined): NodeId | undefined {
    return peer && (this.init.nameOf(peer) as NodeId)
  }

  private record(
    type: 'link:forward_opened' | 'link:forward_closed',
    peer: PeerId | undefined,
    reason?: string,
  ): void {
    const { port, socket } = this.init.request
    const detail = { port, localPort: this.localPort, socket, taskId: this.init.target().taskId }
    this.init.events.record({ kind: 'link', type, node: this.nameOf(peer), reason, detail })
  }
}

const isUnreachable = ({ code }: CodedError): boolean =>
  isNetworkError({ code }) || code === 'operation.cancelled' || code.startsWith('node.')

/** Maps connection errors to `unreachable`, because the peer may be back later. @throws every other error */
function unreachableOr(thrown: unknown): 'unreachable' {
  if (isUnreachable(toCodedError(thrown))) return 'unreachable'
  throw thrown
}
