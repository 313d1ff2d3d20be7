/**
 * The client for the control socket. Each call opens its own connection, because callers are short-lived commands. Connection failures
 * are translated into specific errors: the node is not running, is hung, or has stopped.
 */

import type { IncomingMessage, RequestOptions } from 'node:http'
import { type Duplex, Readable } from 'node:stream'
import { z } from 'zod'
import {
  CodedError,
  checkLimit,
  countStreamedBytes,
  isErrorWithCode,
  LIMITS,
  present,
  type TaskId,
} from '../../base/index.ts'
import { readUpTo } from '../transport/bytes.ts'
import { fromJson, toJson } from '../transport/json.ts'
import {
  BYTE_STREAM_INPUT,
  buildCallClient,
  type Call,
  type Calls,
  type Client,
  type EventCallback,
  takesTaskId,
} from './call.ts'
import { buildAgentHeader, buildTaskHeader } from './calling-task.ts'
import { controlSocketPath, findControlSocket, systemErrorCode } from './control-socket.ts'
import { decodeFrames, type Frame } from './run-frames.ts'
import { UPGRADE_CALLS } from './upgrade-calls.ts'
import { isNewerVersion, VERSION } from './version.ts'
import type { RunEvent } from './views/task-view.ts'

const ANSWER = 'answer of the node'

const errorSchema = z.object({ code: z.string(), message: z.string(), hint: z.string() })

/** Stops Node.js from computing a TLS server name per request, which takes 8 ms the first time. A unix socket needs none. */
const NO_SERVER_NAME = { servername: '' }

interface Outgoing {
  readonly method: string
  readonly path: string
  readonly body: unknown
  /** Raw bytes to stream instead of `body`. */
  readonly pieces: AsyncIterable<Uint8Array> | undefined
  readonly signal: AbortSignal | undefined
  readonly isSlow: boolean
  /** How long the node may wait for another machine before it answers. */
  readonly peerWaitMs: number
}

/**
 * A client for the node that uses `dataDir`. It connects at each call, so creating it never fails. Every call can throw CodedError
 * `store.absent`, `node.not_running`, `control.socket_unusable`, `control.older_node`, `control.interrupted`, `net.disconnected`,
 * `operation.timeout`, or the node's own error.
 * @param agent the name under which the audit log records the calls.
 */
export function createControlClient<Of extends Calls>(
  dataDir: string,
  calls: Of,
  silenceMsMax: number = LIMITS.controlSilenceMsMax,
  agent?: string,
): Client<Of> {
  const caller = new Caller({
    open: async () => ({ socketPath: await findControlSocket(dataDir), agent: false }),
    failure: (cause) => socketFailure(dataDir, cause),
    silenceMsMax,
    agent,
  })
  return buildCallClient(calls, (call, args) => {
    if (call.isForAnyVersion) return caller.call(call, args)
    return caller.call(call, args, `/${VERSION}`).catch(async (thrown: unknown) => {
      if (!isErrorWithCode(thrown, 'wire.unknown_type')) throw thrown
      const { version } = (await caller.call(UPGRADE_CALLS.status, [])) as { version: string }
      throw isNewerVersion(VERSION, version)
        ? new CodedError('control.older_node', { version, installed: VERSION })
        : thrown
    })
  })
}

/** Makes one call over a stream to another machine. It sets no timeout; that is up to the code that owns the stream. */
export const callOverStream = (stream: Duplex, peer: string, call: Call, args: unknown[]): Promise<unknown> =>
  new Caller({
    open: async () => ({ createConnection: () => stream }),
    failure: (cause) => new CodedError('net.disconnected', { peer }, { cause }),
  }).call(call, args)

interface Channel {
  open(): Promise<RequestOptions>
  failure(cause: unknown): CodedError
  readonly silenceMsMax?: number
  readonly agent?: string | undefined
}

class Caller {
  private readonly channel: Channel

  constructor(channel: Channel) {
    this.channel = channel
  }

  async call(call: Call, args: unknown[], prefix = ''): Promise<unknown> {
    const [method = '', route = ''] = call.route.split(' ')
    const input = call.input && args[takesTaskId(call) ? 1 : 0]
    const signal = call.answer === 'value' ? undefined : (args.at(-1) as AbortSignal)
    const outgoing = {
      method,
      path: prefix + route.replace(':id', () => String(args[0])),
      signal,
      body: call.input === BYTE_STREAM_INPUT ? undefined : input,
      pieces: call.input === BYTE_STREAM_INPUT ? (input as Outgoing['pieces']) : undefined,
      isSlow: call.isSlow === true || call.isSlow?.(...args) === true,
      peerWaitMs:
        call.answer === 'value' && (takesTaskId(call) || call.findsTask) ? LIMITS.taskSlowAnswerMsMax : 0,
    }
    const response = await this.send(outgoing, await this.channel.open())
    if (response.statusCode !== 200)
      throw CodedError.fromShape(fromJson(errorSchema, await this.text(response), ANSWER))
    if (signal !== undefined) return readFrames(response, call, args, signal)
    const answer = fromJson(call.output ?? z.object({}), await this.text(response), ANSWER)
    return call.output && answer
  }

  private send(call: Outgoing, connection: RequestOptions): Promise<IncomingMessage> {
    const { silenceMsMax } = this.channel
    const body = call.body === undefined ? undefined : Buffer.from(toJson(call.body))
    if (body !== undefined) checkLimit('the request', body.length, LIMITS.controlRequestBytesMax, 'bytes')
    return new Promise((resolve, reject) => {
      const request = process.getBuiltinModule('node:http').request({
        ...connection,
        method: call.method,
        path: call.path,
        ...NO_SERVER_NAME,
        headers: {
          ...(body !== undefined && { 'content-type': 'application/json', 'content-length': body.length }),
          ...buildTaskHeader(process.env),
          ...buildAgentHeader(this.channel.agent),
        },
        ...(call.signal === undefined ? {} : { signal: call.signal }),
      })
      if (!call.isSlow && silenceMsMax !== undefined)
        request.setTimeout(silenceMsMax + call.peerWaitMs, () =>
          request.destroy(
            CodedError.fromShape({
              code: 'operation.timeout',
              message: `the ${ANSWER} took longer than ${silenceMsMax + call.peerWaitMs} ms`,
              hint: 'try again; if it stays silent, `ps x` shows the process of `populi up`, and `kill -CONT PID` continues one that is stopped (state T)',
            }),
          ),
        )
      request.once('response', (response) => {
        if (silenceMsMax !== undefined) request.setTimeout(0)
        resolve(response)
      })
      request.on('error', (cause) => reject(call.signal?.aborted === true ? aborted() : this.failure(cause)))
      if (call.pieces === undefined) request.end(body)
      else
        Readable.from(call.pieces)
          .on('error', (cause) => request.destroy(cause))
          .on('data', (piece: Uint8Array) => countStreamedBytes('out', piece.length))
          .pipe(request)
    })
  }

  private async text(response: IncomingMessage): Promise<string> {
    const chunks = readable(response, (cause) => this.failure(cause))
    const body = await readUpTo(chunks, LIMITS.controlAnswerBytesMax)
    checkLimit(`the ${ANSWER}`, body.length, LIMITS.controlAnswerBytesMax, 'bytes')
    return body.toString()
  }

  private failure(cause: unknown): CodedError {
    if (cause instanceof CodedError) return cause
    if (!systemErrorCode(cause).startsWith('HPE_')) return this.channel.failure(cause)
    return new CodedError('wire.malformed', { what: ANSWER, reason: 'not HTTP' }, { cause })
  }
}

function socketFailure(dataDir: string, cause: unknown): CodedError {
  const code = systemErrorCode(cause)
  if (code === 'ENOENT' || code === 'ECONNREFUSED')
    return new CodedError('node.not_running', { path: dataDir }, { cause })
  if (code === 'EACCES' || code === 'EPERM')
    return new CodedError(
      'control.socket_unusable',
      { path: controlSocketPath(dataDir), reason: 'it belongs to another user' },
      { cause },
    )
  return new CodedError('net.disconnected', { peer: `the node on ${dataDir}` }, { cause })
}

/** Reads a streamed response and passes each event to the caller's `report`. If `report` throws, the connection closes and the error is rethrown. */
async function readFrames(
  response: IncomingMessage,
  call: Call,
  args: unknown[],
  signal: AbortSignal,
): Promise<unknown> {
  const report = args.at(-2) as EventCallback<RunEvent>
  let task: TaskId | undefined
  let isComplete = false
  const interrupted = (cause?: unknown): CodedError =>
    new CodedError('control.interrupted', present(call.about, 'the subject of a stream')(task, ...args), {
      cause,
    })
  const chunks = readable(response, (cause) => {
    if (isComplete) return undefined
    return signal.aborted ? aborted() : interrupted(cause)
  })
  for await (const frame of decodeFrames(chunks)) {
    const event = valueIn(frame, present(call.output, 'the output of a stream')) as RunEvent
    if (call.answer === 'late') return event
    if (event.type === 'state') task = event.taskId
    isComplete ||= event.type === call.lastEvent
    await report(event)
  }
  if (call.answer === 'late' || (call.lastEvent !== undefined && !isComplete)) throw interrupted()
  return undefined
}

/** @throws the error in the frame, CodedError `wire.malformed` */
function valueIn({ kind, payload }: Frame, schema: z.ZodType): unknown {
  if (kind === 'stdout' || kind === 'stderr') return { type: 'output', stream: kind, chunk: payload }
  const text = Buffer.from(payload).toString()
  if (kind === 'error') throw CodedError.fromShape(fromJson(errorSchema, text, ANSWER))
  // Use `jitless`, because most streams have so few events that compiling the schema would cost more than it saves.
  return fromJson(schema, text, ANSWER, { jitless: true })
}

/** Yields the response's chunks. `failure` converts a read error, or returns `undefined` to ignore it. Errors thrown by the consumer pass through. */
async function* readable(
  response: IncomingMessage,
  failure: (cause: unknown) => CodedError | undefined,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of response) {
      countStreamedBytes('in', chunk.length)
      yield chunk
    }
  } catch (cause) {
    const told = failure(cause)
    if (told !== undefined) throw told
  }
}

function aborted(): CodedError {
  return new CodedError('operation.cancelled', { what: 'the command' })
}
