/** Answers the requests of other machines with the model servers of this one. */

import type { Duplex } from 'node:stream'
import type { z } from 'zod'
import { CodedError, decode, encode, type PeerId, toCodedError } from '../../../base/index.ts'
import { findAdminOrderAccessError, KEEP_CONNECTED_MS } from '../../../node/index.ts'
import {
  type ModelResponseSink,
  RequestBodyCollector,
  RequestBudget,
  RequestCancellation,
} from '../http/index.ts'
import { MODEL_KEEPALIVE_MS, ModelRequestStream, unexpectedFrameError } from './call-stream.ts'
import type { ModelsContext } from './context.ts'
import { modelRequestFrameSchema } from './messages.ts'
import type { LocalModelServers } from './own-models.ts'

/** A no-op at module level. A closure inside `answer` would keep the request body in memory for the life of the stream. */
const IGNORE = (): void => undefined

export class PeerModelRequestHandler {
  private readonly context: ModelsContext
  private readonly own: LocalModelServers
  private readonly budget = new RequestBudget()
  private readonly streams = new Set<Duplex>()
  private readonly answering = new Map<Duplex, RequestCancellation>()

  constructor(context: ModelsContext, own: LocalModelServers) {
    this.context = context
    this.own = own
  }

  serve(from: PeerId, stream: Duplex): void {
    if (stream.destroyed) return
    this.streams.add(stream)
    stream.once('close', () => this.streams.delete(stream))
    this.expectCall(from, new ModelRequestStream(stream))
  }

  /** Fails the open requests because sharing has stopped. The other node closes each stream after reading the error. */
  refuse(): void {
    const why = 'its owner has stopped sharing models'
    for (const stream of this.streams) {
      const cancel = this.answering.get(stream)
      if (cancel === undefined) stream.destroy()
      else cancel.fire(new CodedError('models.refused', { node: this.context.self, why }))
    }
    this.streams.clear()
  }

  stop(): void {
    for (const stream of this.streams) stream.destroy()
  }

  private expectCall(from: PeerId, calls: ModelRequestStream): void {
    calls.onFrame = (kind, content) => {
      if (kind !== 'call') throw unexpectedFrameError(kind)
      this.answer(from, calls, decode(modelRequestFrameSchema, content, 'request for a model')).catch(
        (thrown) => {
          // Ignore the remaining body frames. The peer closes the stream after reading the error.
          calls.onFrame = () => undefined
          void calls.send('error', encode({ ...toCodedError(thrown).toShape() }))
        },
      )
    }
  }

  private async answer(
    from: PeerId,
    calls: ModelRequestStream,
    { bytes, ...call }: z.output<typeof modelRequestFrameSchema>,
  ): Promise<void> {
    const { scheduler, transport } = this.context
    const body = readBody(calls, bytes)
    const cancel = new RequestCancellation()
    const obeyOrders = (isOpen: boolean): void => {
      const refusal = findAdminOrderAccessError(
        this.context,
        'models',
        { user: from, owner: transport.self },
        isOpen,
      )
      if (refusal !== undefined) cancel.fire(refusal)
      else if (!this.context.config.remote.remoteExecute)
        cancel.fire(new CodedError('switch.remote_off', { node: this.context.self }))
    }
    obeyOrders(false)
    this.budget.take(1, bytes)
    calls.onClose = () => cancel.fire(new CodedError('operation.cancelled', { what: 'the request' }))
    const stopTicks = scheduler.every(MODEL_KEEPALIVE_MS, () => {
      obeyOrders(true)
      transport.want(from, KEEP_CONNECTED_MS)
      if (!calls.stream.writableNeedDrain) void calls.send('alive')
    })
    const sink: ModelResponseSink = {
      head: (status, contentType) => void calls.send('head', encode({ status, contentType })),
      data: (chunk) => calls.send('data', chunk),
    }
    this.answering.set(calls.stream, cancel)
    try {
      await this.own.ask(from, { ...call, body: await cancel.race(body) }, sink, cancel)
      if (cancel.reason !== undefined) throw cancel.reason
      void calls.send('end')
      this.expectCall(from, calls)
    } finally {
      this.answering.delete(calls.stream)
      stopTicks()
      calls.onClose = IGNORE
      this.budget.giveBack(1, bytes)
    }
  }
}

function readBody(calls: ModelRequestStream, bytes: number): Promise<Buffer> {
  return new Promise((resolve) => {
    const parts = new RequestBodyCollector(bytes)
    let missing = bytes
    calls.onFrame = (kind, content) => {
      if (kind !== 'data' || content.length === 0 || content.length > missing)
        throw unexpectedFrameError(kind)
      parts.add(content)
      missing -= content.length
      if (missing === 0) resolve(parts.take())
    }
  })
}
