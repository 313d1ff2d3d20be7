/** Sends requests to the model servers of other machines. Streams are reused, because a new one costs a round trip. */

import { CodedError, decode, encode, LIMITS, type PeerId } from '../../../base/index.ts'
import { KEEP_CONNECTED_MS, sleep } from '../../../node/index.ts'
import { countBodyBytes, type ModelResponseSink, type RequestCancellation } from '../http/index.ts'
import { MODEL_KEEPALIVE_MS, ModelRequestStream, unexpectedFrameError } from './call-stream.ts'
import type { ModelsContext } from './context.ts'
import { MODELS_STREAM, modelErrorFrameSchema, responseHeadFrameSchema } from './messages.ts'
import type { RoutedModelCall } from './own-models.ts'

const UNUSED_MS = 60_000
/** The timeout for failing over early. Applies if no response has begun and membership no longer reports the peer as alive. */
const DOUBT_MS = 1500
const CONNECT_MS = 3000
const CONNECT_CHECK_MS = 20

export class RemoteModelClient {
  private readonly context: ModelsContext
  private readonly unused = new Map<PeerId, Set<ModelRequestStream>>()

  constructor(context: ModelsContext) {
    this.context = context
  }

  /** @throws CodedError `models.machine_lost`, the error of the other node, or the reason of `cancel`. */
  async ask(
    peer: PeerId,
    call: RoutedModelCall,
    sink: ModelResponseSink,
    cancel: RequestCancellation,
  ): Promise<void> {
    const [kept] = this.unused.get(peer) ?? []
    // Take the stream out of the idle pool by calling its close handler. This does not close the stream.
    kept?.onClose()
    const calls = kept === undefined || kept.stream.destroyed ? await this.open(peer) : kept
    try {
      await this.exchange(peer, calls, call, sink, cancel)
      this.keep(peer, calls)
    } catch (thrown) {
      calls.stream.destroy()
      throw thrown
    }
  }

  stop(): void {
    for (const streams of this.unused.values()) for (const { stream } of streams) stream.destroy()
  }

  private async open(peer: PeerId): Promise<ModelRequestStream> {
    const { transport, streams, scheduler } = this.context
    const signal = AbortSignal.timeout(CONNECT_MS)
    // In a large mesh, nodes connect only when they have something to send.
    transport.want(peer, KEEP_CONNECTED_MS)
    while (!transport.isConnected(peer) && transport.canReach(peer) && !signal.aborted)
      await sleep(scheduler, CONNECT_CHECK_MS)
    const stream = await streams.open(peer, signal).catch(() => undefined)
    if (stream === undefined || stream.destroyed) throw this.lost(peer)
    stream.write(MODELS_STREAM.header)
    return new ModelRequestStream(stream)
  }

  private keep(peer: PeerId, calls: ModelRequestStream): void {
    const streams = this.unused.get(peer) ?? new Set()
    const close = (): void => void calls.stream.destroy()
    if (streams.size >= LIMITS.modelIdleStreamsMax || calls.stream.destroyed) return close()
    this.unused.set(peer, streams.add(calls))
    const stopTimer = this.context.scheduler.after(UNUSED_MS, close)
    calls.stream.resume()
    calls.onFrame = close
    calls.onClose = () => {
      stopTimer()
      if (streams.delete(calls) && streams.size === 0) this.unused.delete(peer)
    }
  }

  private exchange(
    peer: PeerId,
    calls: ModelRequestStream,
    { body, ...call }: RoutedModelCall,
    sink: ModelResponseSink,
    cancel: RequestCancellation,
  ): Promise<void> {
    const { scheduler, transport, nodes } = this.context
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const { stream } = calls
    let [silentMs, hasHead] = [0, false]
    cancel.during(reject)
    calls.onClose = () => reject(this.lost(peer))
    calls.onFrame = (kind, content) => {
      silentMs = 0
      if (kind === 'data' && hasHead) {
        const drained = sink.data(content)
        if (drained !== undefined) stream.pause()
        void drained?.then(() => stream.resume())
      } else if (kind === 'head' && !hasHead) {
        const { status, contentType } = decode(responseHeadFrameSchema, content, 'head of an answer')
        hasHead = true
        sink.head(status, contentType)
      } else if (kind === 'end' && hasHead) resolve()
      else if (kind === 'error')
        reject(CodedError.fromShape(decode(modelErrorFrameSchema, content, 'error of a model')))
      else if (kind !== 'alive') throw unexpectedFrameError(kind)
    }
    void calls.send('call', encode({ ...call, bytes: countBodyBytes(body) }))
    void calls.upload(body)
    // Counts ticks instead of elapsed time, so that a suspend of this machine does not look like silence from the peer.
    const stopWatch = scheduler.every(MODEL_KEEPALIVE_MS, () => {
      transport.want(peer, KEEP_CONNECTED_MS)
      silentMs = stream.isPaused() ? 0 : silentMs + MODEL_KEEPALIVE_MS
      const isDoubted =
        !hasHead && silentMs >= DOUBT_MS && nodes().find((node) => node.peer === peer)?.status !== 'alive'
      if (isDoubted || silentMs >= LIMITS.modelSilenceMsMax) reject(this.lost(peer))
    })
    return promise.finally(stopWatch)
  }

  private lost(peer: PeerId): CodedError {
    return new CodedError('models.machine_lost', { node: this.context.nameOf(peer) })
  }
}
