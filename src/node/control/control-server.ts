/**
 * The node's side of the control socket: HTTP over a unix socket that only its owner can open.
 *
 * There is no framework: a call is found by its path alone, and fastify cost every node 6 MiB.
 */

import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { dirname } from 'node:path'
import type { Duplex } from 'node:stream'
import { addAbortSignal } from 'node:stream'
import type { z } from 'zod'
import {
  CodedError,
  checkLimit,
  InvariantError,
  LIMITS,
  type Logger,
  limitExceeded,
  requireEncodableData,
  taskId,
  toCodedError,
} from '../../base/index.ts'
import { UNSUPPORTED_CODES } from '../../os/index.ts'
import type { RoleChecker } from '../roles/role-checker.ts'
import { readUpTo } from '../transport/bytes.ts'
import { describeFirstIssue, toJson } from '../transport/json.ts'
import { BYTE_STREAM_INPUT, type Call } from './call.ts'
import { readAgentHeader, readTaskHeader } from './calling-task.ts'
import type { ControlDispatcher } from './control.ts'
import {
  acquireControlSocket,
  linkControlSocket,
  systemErrorCode,
  unlinkControlSocket,
} from './control-socket.ts'
import { encodeFrame, encodeFrameBuffers, type FrameKind } from './run-frames.ts'
import { isNewerVersion, VERSION } from './version.ts'
import type { RunEvent } from './views/task-view.ts'

/** The umask that gives the new socket mode 0600: read and write for its owner only. */
const SOCKET_UMASK = 0o177

/** The caller's version, with which a path may begin (`upgrade-calls.ts`). */
const VERSION_PREFIX = /^\/(\d[^/]*)(.*)$/
const TASK_PATH = /^(\/v1\/tasks\/)([^/]+)(.*)$/

interface ControlServerInit {
  /** The caller must open the store first. The store's lock, not the socket, keeps two nodes from starting in one data directory. */
  readonly dataDir: string
  readonly logger: Logger
  readonly rights: Pick<RoleChecker, 'refusalHere'>
  /** The caller name for the audit log when a task running on this node makes a control call. */
  readonly callerOfTask?: (taskId: string) => string | undefined
  /** Called when a call broke an invariant, so that the node has to stop. */
  readonly onFatal: (error: InvariantError) => void
}

interface Served {
  readonly find: ControlDispatcher['find']
  invoke(who: string, call: Call, args: unknown[]): unknown
}

/** Serves control calls on the node's unix socket. It cannot be restarted after `stop`. */
export class ControlServer {
  private readonly control: Served
  private readonly init: ControlServerInit
  private readonly stopping = new AbortController()
  private listening: { readonly server: Server; readonly path: string } | undefined
  private calls = 0

  constructor(control: Served, init: ControlServerInit) {
    this.control = control
    this.init = init
  }

  /** @throws CodedError `store.in_use`, `control.socket_unusable` */
  async start(): Promise<void> {
    const { dataDir } = this.init
    const path = await acquireControlSocket(dataDir)
    const server = process.getBuiltinModule('node:http').createServer()
    server.on('request', (request, response) => void this.handle(request, response))
    await listenPrivately(server, path)
    this.listening = { server, path }
    await linkControlSocket(dataDir, path)
  }

  /** Serves a control call that another machine sends over `stream`. Works without `start`. */
  accept(stream: Duplex, who: string): void {
    const server = process.getBuiltinModule('node:http').createServer()
    server.on('request', (request, response) => void this.handle(request, response, who))
    server.emit('connection', stream)
  }

  /** Refuses new calls, aborts the running ones, gives their streams `controlStopMsMax` to end, and removes the socket. */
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

  private async handle(request: IncomingMessage, response: ServerResponse, who?: string): Promise<void> {
    this.calls += 1
    response.once('close', () => {
      this.calls -= 1
    })
    try {
      this.refuseBeyondLimits()
      await this.answer(request, response, who)
    } catch (thrown) {
      const error = this.coded(thrown)
      send(response, error.httpStatus, error.toShape())
    }
  }

  private async answer(request: IncomingMessage, response: ServerResponse, peer?: string): Promise<void> {
    const { method = '' } = request
    const [, version = VERSION, url = request.url ?? ''] = VERSION_PREFIX.exec(request.url ?? '') ?? []
    const [, tasks, id, rest] = TASK_PATH.exec(url) ?? []
    const call = this.control.find(`${method} ${id === undefined ? url : `${tasks}:id${rest}`}`)
    if (call === undefined || isNewerVersion(version, VERSION))
      throw new CodedError('wire.unknown_type', { what: 'control call', got: `${method} ${url}` })
    const refusal = this.init.rights.refusalHere(call.roles)
    if (refusal !== undefined) throw refusal
    const body = method === 'GET' || call.input === BYTE_STREAM_INPUT ? undefined : await readJson(request)
    const asked: unknown[] = id === undefined ? [] : [taskId(id)]
    // Abort on shutdown: an endless input such as keystrokes would otherwise keep the node from stopping.
    if (call.input === BYTE_STREAM_INPUT) asked.push(addAbortSignal(this.stopping.signal, request))
    else if (call.input !== undefined) asked.push(checked(call.input, body))
    const task = readTaskHeader(request.headers)
    const local = (task && this.init.callerOfTask?.(task)) ?? readAgentHeader(request.headers)
    const who = peer ?? local ?? 'command line'
    const invoke = (...more: unknown[]): unknown => this.control.invoke(who, call, [...asked, ...more])
    if (call.answer === 'value') {
      const result = await invoke()
      return send(response, 200, call.output === undefined ? {} : result)
    }
    const stream = new FrameStream(response, this.stopping.signal)
    try {
      if (call.answer === 'late') await stream.write('event', toJson(await invoke(stream.signal)))
      else await invoke(stream.report, stream.signal)
      stream.end()
    } catch (thrown) {
      const error = this.coded(thrown)
      // A call that was forwarded to another machine knows only that it was aborted, and not why.
      const isStopped = this.stopping.signal.aborted && error.code === 'operation.cancelled'
      stream.fail(isStopped ? new CodedError('node.stopping') : error)
    }
  }

  private refuseBeyondLimits(): void {
    if (this.stopping.signal.aborted) throw new CodedError('node.stopping')
    checkLimit('the number of simultaneous calls to the node', this.calls, LIMITS.controlCallsMax)
  }

  private coded(thrown: unknown): CodedError {
    if (thrown instanceof InvariantError) this.init.onFatal(thrown)
    const error = toCodedError(thrown)
    if (error.code === 'internal') this.init.logger.error({ err: thrown }, 'a control call failed')
    return error
  }
}

/** Sets the umask around `listen`, which creates the socket, so that the socket never has wider permissions. */
function listenPrivately(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause) => {
      const reason = systemErrorCode(cause)
      reject(
        UNSUPPORTED_CODES.includes(reason)
          ? new CodedError('store.wrong_file_system', { path: dirname(path), feature: 'sockets' }, { cause })
          : new CodedError('control.socket_unusable', { path, reason }, { cause }),
      )
    })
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
  const tooLong = limitExceeded('the request', 'too long', `${max} bytes`)
  if (Number(request.headers['content-length']) > max) throw tooLong
  try {
    // A client that sends an oversized body without Content-Length is disconnected without a response.
    const body = await readUpTo(request, max)
    if (body.length > max) throw tooLong
    return body.length === 0 ? undefined : JSON.parse(body.toString())
  } catch (cause) {
    if (cause === tooLong) throw tooLong
    const reason = cause instanceof SyntaxError ? 'not JSON' : 'it ended too early'
    throw new CodedError('wire.malformed', { what: 'request', reason }, { cause })
  }
}

function checked(schema: z.ZodType, body: unknown): unknown {
  const result = schema.safeParse(body)
  if (!result.success)
    throw new CodedError('wire.malformed', { what: 'request', reason: describeFirstIssue(result.error) })
  requireEncodableData(body, 'request')
  return result.data
}

/** Sends a JSON response and closes the connection, which serves only one call. Does nothing if the caller has disconnected. */
function send(response: ServerResponse, status: number, value: unknown): void {
  const body = Buffer.from(toJson(value))
  const headers = { 'content-type': 'application/json', 'content-length': body.length, connection: 'close' }
  response.writeHead(status, headers)
  response.end(body)
}

/**
 * A streamed response made of frames. `signal` aborts when the connection closes. Each write waits for the connection to drain, so a slow
 * reader ties up at most one frame plus the connection's own buffer.
 */
class FrameStream {
  /** Aborts when the client disconnects, the node stops, or the response ends normally. */
  readonly signal: AbortSignal
  private readonly response: ServerResponse
  private readonly gone = new AbortController()

  /** Sends the response headers at once, so that the caller knows that its request has arrived. */
  constructor(response: ServerResponse, stopping: AbortSignal) {
    this.response = response
    this.signal = AbortSignal.any([this.gone.signal, stopping])
    response.once('close', () => this.gone.abort())
    response.on('error', () => this.gone.abort())
    response.writeHead(200, { 'content-type': 'application/octet-stream' })
    response.flushHeaders()
  }

  /** Writes a frame, and resolves when the connection can take another. The frame is dropped if the client has disconnected. */
  async write(kind: FrameKind, payload: string | Uint8Array): Promise<void> {
    if (this.gone.signal.aborted) return
    for (const part of encodeFrameBuffers(kind, payload)) this.response.write(part)
    if (!this.response.writableNeedDrain) return
    try {
      await once(this.response, 'drain', { signal: this.gone.signal })
    } catch {
      // The caller disconnected during the wait, which `signal` has already reported.
    }
  }

  /** Sends command output as raw bytes, and every other event as JSON. */
  readonly report = async (event: RunEvent): Promise<void> => {
    if (event.type !== 'output') return this.write('event', toJson(event))
    const step = LIMITS.controlOutputChunkBytesMax
    for (let start = 0; start < event.chunk.length; start += step)
      await this.write(event.stream, event.chunk.subarray(start, start + step))
  }

  end(): void {
    this.response.end()
  }

  fail(error: CodedError): void {
    this.response.end(encodeFrame('error', toJson(error.toShape())))
  }
}
