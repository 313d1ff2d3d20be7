/**
 * The node's side of the control socket: HTTP over a unix socket that only its owner can open. The calls are in
 * `control-calls.ts`.
 *
 * There is no framework: a call is found by its path alone, and fastify cost every node 6 MiB.
 */

import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { addAbortSignal } from 'node:stream'
import { CodedError, InvariantError, LIMITS, type Logger, toCodedError } from '../../base/index.ts'
import type { Rights } from '../roles/rights.ts'
import { taskOfCall } from './calling-task.ts'
import { type Fill, findCall, TAKES_BYTES } from './control-calls.ts'
import { claimControlSocket, linkControlSocket, systemCode, unlinkControlSocket } from './control-socket.ts'
import { FrameStream } from './frame-stream.ts'
import { toJson } from './json.ts'
import type { NodeControl } from './node-control.ts'

/** Removes every mode bit from the new socket except reading and writing by its owner. */
const SOCKET_UMASK = 0o177

interface ControlServerInit {
  /**
   * Open the store of this folder first: its lock, not this socket, decides between two nodes that start at the same
   * time.
   */
  readonly dataDir: string
  readonly logger: Logger
  readonly rights: Pick<Rights, 'refusalHere'>
  /** The control for calls from inside a task, which the audit log records under its name. */
  readonly controlOfTask?: (taskId: string) => NodeControl | undefined
  /** Called when a call broke an invariant, so that the node has to stop. */
  readonly onFatal: (error: InvariantError) => void
}

export interface ControlServer {
  /** @throws CodedError `store.in_use`, `control.socket_unusable` */
  start(): Promise<void>
  /**
   * Refuses new calls, aborts the running commands, gives their streams `controlStopMsMax` to end, and removes the
   * socket. A server starts and stops once.
   */
  stop(): Promise<void>
}

export function createControlServer(control: NodeControl, init: ControlServerInit): ControlServer {
  return new HttpControlServer(control, init)
}

class HttpControlServer implements ControlServer {
  private readonly control: NodeControl
  private readonly init: ControlServerInit
  private readonly stopping = new AbortController()
  private listening: { readonly server: Server; readonly path: string } | undefined
  private calls = 0

  constructor(control: NodeControl, init: ControlServerInit) {
    this.control = control
    this.init = init
  }

  async start(): Promise<void> {
    const { dataDir } = this.init
    const path = await claimControlSocket(dataDir)
    const server = process.getBuiltinModule('node:http').createServer()
    server.on('request', (request, response) => void this.handle(request, response))
    await listenPrivately(server, path)
    this.listening = { server, path }
    await linkControlSocket(dataDir, path)
  }

  async stop(): Promise<void> {
    this.stopping.abort(new CodedError('node.stopping'))
    if (this.listening === undefined) return
    const { server, path } = this.listening
    this.listening = undefined
    await unlinkControlSocket(this.init.dataDir, path)
    const closed = once(server, 'close')
    server.close()
    const deadline = setTimeout(() => server.closeAllConnections(), LIMITS.controlStopMsMax)
    await closed
    clearTimeout(deadline)
  }

  private async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.calls += 1
    response.once('close', () => {
      this.calls -= 1
    })
    try {
      this.refuseBeyondLimits()
      const { method = '', url = '' } = request
      const { name, call, id } = findCall(method, url)
      const refusal = this.init.rights.refusalHere('control', name)
      if (refusal !== undefined) throw refusal
      const hasJson = method !== 'GET' && !TAKES_BYTES.has(call)
      const body = hasJson ? await readJson(request) : undefined
      const stream = (fill: Fill): Promise<void> => this.stream(response, fill)
      // Keys have no end of their own, and would hold up the end of the node.
      if (TAKES_BYTES.has(call)) addAbortSignal(this.stopping.signal, request)
      const task = taskOfCall(request.headers)
      const control = (task === undefined ? undefined : this.init.controlOfTask?.(task)) ?? this.control
      const answer = await call(control, { id, body, bytes: request, stream })
      if (answer !== undefined) send(response, 200, answer)
    } catch (thrown) {
      const error = this.coded(thrown)
      send(response, error.httpStatus, error.toShape())
    }
  }

  private refuseBeyondLimits(): void {
    if (this.stopping.signal.aborted) throw new CodedError('node.stopping')
    if (this.calls > LIMITS.controlCallsMax)
      throw new CodedError('limit.exceeded', {
        what: 'the number of simultaneous calls to the node',
        got: this.calls,
        max: LIMITS.controlCallsMax,
      })
  }

  private async stream(response: ServerResponse, fill: Fill): Promise<void> {
    const stream = new FrameStream(response, this.stopping.signal)
    try {
      await fill(stream)
      stream.end()
    } catch (thrown) {
      stream.fail(this.coded(thrown))
    }
  }

  private coded(thrown: unknown): CodedError {
    if (thrown instanceof InvariantError) this.init.onFatal(thrown)
    const error = toCodedError(thrown)
    if (error.code === 'internal') this.init.logger.error({ err: thrown }, 'a control call failed')
    return error
  }
}

/** The socket is created inside `listen`, so it never exists with a wider mode. */
function listenPrivately(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause) =>
      reject(new CodedError('control.socket_unusable', { path, reason: systemCode(cause) }, { cause })),
    )
    const umask = process.umask(SOCKET_UMASK)
    try {
      server.listen(path, resolve)
    } finally {
      process.umask(umask)
    }
  })
}

/** `undefined` for an empty body. @throws CodedError `limit.exceeded`, `wire.malformed` */
async function readJson(request: IncomingMessage): Promise<unknown> {
  const max = LIMITS.controlRequestBytesMax
  const tooLong = new CodedError('limit.exceeded', {
    what: 'the request',
    got: 'too long',
    max: `${max} bytes`,
  })
  if (Number(request.headers['content-length']) > max) throw tooLong
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of request) {
      bytes += chunk.length
      // The program's own client sends the length of its request. Another client with too long a request is cut off
      // without an answer.
      if (bytes > max) throw tooLong
      chunks.push(chunk)
    }
    return bytes === 0 ? undefined : JSON.parse(Buffer.concat(chunks).toString())
  } catch (cause) {
    if (cause === tooLong) throw tooLong
    const reason = cause instanceof SyntaxError ? 'not JSON' : 'it ended too early'
    throw new CodedError('wire.malformed', { what: 'request', reason }, { cause })
  }
}

/** The last response on its connection, because each call has its own. Without effect when the caller has gone. */
function send(response: ServerResponse, status: number, value: unknown): void {
  const body = Buffer.from(toJson(value))
  const headers = { 'content-type': 'application/json', 'content-length': body.length, connection: 'close' }
  response.writeHead(status, headers)
  response.end(body)
}
