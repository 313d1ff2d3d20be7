/**
 * The caller's side of the control socket. Each call has its own connection, because a caller is a short command. A
 * failed connection becomes an error that says what it means: no node runs, the node hangs, or the node has stopped.
 */

import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import type { z } from 'zod'
import { CodedError, LIMITS } from '../../base/index.ts'
import { callingTask } from './calling-task.ts'
import { controlSocketPath, findControlSocket, systemCode } from './control-socket.ts'
import { errorSchema, fromJson, toJson } from './json.ts'

export const ANSWER = 'answer of the node'

/** Without it, Node.js computes the name of a TLS server for each request, which takes 8 ms the first time. A unix socket has none. */
const NO_SERVER_NAME = { servername: '' }

export interface Call {
  readonly method: 'GET' | 'POST'
  readonly path: string
  readonly body?: unknown
  /** Sent as they are, instead of `body`. */
  readonly pieces?: AsyncIterable<Uint8Array>
  readonly signal?: AbortSignal
  /** The answer comes when the task has ended, however long that takes. */
  readonly patient?: boolean
}

export class ControlRequests {
  private readonly dataDir: string
  private readonly silenceMsMax: number

  constructor(dataDir: string, init: { readonly silenceMsMax?: number } = {}) {
    this.dataDir = dataDir
    this.silenceMsMax = init.silenceMsMax ?? LIMITS.controlSilenceMsMax
  }

  protected async ask<Schema extends z.ZodType>(schema: Schema, call: Call): Promise<z.output<Schema>> {
    return fromJson(schema, await this.text(await this.open(call)), ANSWER)
  }

  /** The response, unless it is a refusal. */
  protected async open(call: Call): Promise<IncomingMessage> {
    const response = await this.send(call, await findControlSocket(this.dataDir))
    if (response.statusCode === 200) return response
    throw CodedError.fromShape(fromJson(errorSchema, await this.text(response), ANSWER))
  }

  private send(call: Call, socketPath: string): Promise<IncomingMessage> {
    const body = call.body === undefined ? undefined : Buffer.from(toJson(call.body))
    if (body !== undefined) assertWithin('the request', body.length, LIMITS.controlRequestBytesMax)
    return new Promise((resolve, reject) => {
      const request = process.getBuiltinModule('node:http').request({
        socketPath,
        method: call.method,
        path: call.path,
        agent: false,
        ...NO_SERVER_NAME,
        headers: {
          ...(body !== undefined && { 'content-type': 'application/json', 'content-length': body.length }),
          ...callingTask(process.env),
        },
        ...(call.signal === undefined ? {} : { signal: call.signal }),
      })
      if (call.patient !== true)
        request.setTimeout(this.silenceMsMax, () =>
          request.destroy(
            CodedError.fromShape({
              code: 'operation.timeout',
              message: `the ${ANSWER} took longer than ${this.silenceMsMax} ms`,
              hint: 'try again; if it stays silent, `ps x` shows the process of `populi up`, and `kill -CONT PID` continues one that is stopped (state T)',
            }),
          ),
        )
      request.once('response', (response) => {
        request.setTimeout(0)
        resolve(response)
      })
      request.on('error', (cause) => reject(call.signal?.aborted === true ? aborted() : this.failure(cause)))
      if (call.pieces === undefined) request.end(body)
      else
        Readable.from(call.pieces)
          .on('error', (cause) => request.destroy(cause))
          .pipe(request)
    })
  }

  private async text(response: IncomingMessage): Promise<string> {
    const chunks: Uint8Array[] = []
    let bytes = 0
    for await (const chunk of readable(response, (cause) => this.failure(cause))) {
      bytes += chunk.length
      assertWithin(`the ${ANSWER}`, bytes, LIMITS.controlAnswerBytesMax)
      chunks.push(chunk)
    }
    return Buffer.concat(chunks).toString()
  }

  private failure(cause: unknown): CodedError {
    if (cause instanceof CodedError) return cause
    const code = systemCode(cause)
    if (code === 'ENOENT' || code === 'ECONNREFUSED')
      return new CodedError('node.not_running', { path: this.dataDir }, { cause })
    if (code === 'EACCES' || code === 'EPERM')
      return new CodedError(
        'control.socket_unusable',
        { path: controlSocketPath(this.dataDir), reason: 'it belongs to another user' },
        { cause },
      )
    if (code.startsWith('HPE_'))
      return new CodedError('wire.malformed', { what: ANSWER, reason: 'not HTTP' }, { cause })
    return new CodedError('net.disconnected', { peer: `the node on ${this.dataDir}` }, { cause })
  }
}

/** The stream. `failure` translates errors of the stream, but not those of its reader; `undefined`: not an error. */
export async function* readable(
  response: IncomingMessage,
  failure: (cause: unknown) => CodedError | undefined,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of response) yield chunk
  } catch (cause) {
    const told = failure(cause)
    if (told !== undefined) throw told
  }
}

function assertWithin(what: string, got: number, max: number): void {
  if (got > max) throw new CodedError('limit.exceeded', { what, got: `${got} bytes`, max: `${max} bytes` })
}

export function aborted(): CodedError {
  return new CodedError('operation.cancelled', { what: 'the command' })
}
