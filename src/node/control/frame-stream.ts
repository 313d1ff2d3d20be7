/**
 * An answer that consists of many frames. When the connection closes, `signal` aborts. A frame counts as taken when the
 * connection has room again, so a slow reader holds back at most one frame and the connection's own buffer.
 */

import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { type CodedError, LIMITS } from '../../base/index.ts'
import { toJson } from '../transport/json.ts'
import { encodeFrame, type FrameKind } from './run-frames.ts'
import type { RunEvent } from './views/task-view.ts'

export class FrameStream {
  /** Aborts when the caller has gone or the node stops, and also after the normal end. */
  readonly signal: AbortSignal
  private readonly response: ServerResponse
  private readonly gone = new AbortController()

  /** Sends the head of the answer at once, so that the caller knows that its request has arrived. */
  constructor(response: ServerResponse, stopping: AbortSignal) {
    this.response = response
    this.signal = AbortSignal.any([this.gone.signal, stopping])
    response.once('close', () => this.gone.abort())
    response.on('error', () => this.gone.abort())
    response.writeHead(200, { 'content-type': 'application/octet-stream' })
    response.flushHeaders()
  }

  /** Settles when there is room for the next frame. Frames for a caller that has gone are dropped. */
  async write(kind: FrameKind, payload: string | Uint8Array): Promise<void> {
    if (this.gone.signal.aborted || this.response.write(encodeFrame(kind, payload))) return
    try {
      await once(this.response, 'drain', { signal: this.gone.signal })
    } catch {
      // The caller went away during the wait. `signal` has told everything that depends on it.
    }
  }

  /** Output crosses as raw bytes, and every other event as JSON. */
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
