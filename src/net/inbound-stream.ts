/**
 * Receives messages from one peer on one protocol.
 *
 * Bytes are parsed in the `message` event itself, because libp2p's queues grow without a limit. Handlers are called in
 * the order of arrival and do not wait for each other. The window bounds the memory that they hold, because the cost of
 * a message returns to the sender only when its handler has settled. Credit is returned in quarters of the window.
 * Three quarters hold the largest message, so a sender that has used no credit can always send, and a busy one gets few
 * credit words.
 *
 * Messages that arrive before this side has confirmed the connection are kept in the window until then. So no message
 * of a peer comes before its `connected` event.
 */
import type { Stream } from '@libp2p/interface'
import { assert, CodedError, countStreamedBytes } from '../base/index.ts'
import type { TrafficCounts } from './counters.ts'
import { encodeCredit, FrameParser, type FrameViolation, frameCost } from './frame.ts'
import type { ReceiveWindow } from './receive-window.ts'

export type InboundViolation = FrameViolation | 'cut_off'

interface InboundStreamInit {
  readonly stream: Stream
  readonly window: ReceiveWindow
  readonly traffic: TrafficCounts
  readonly messageBytesMax: number
  /** Called once per message. Its promise must not reject. */
  readonly deliver: (message: Uint8Array) => void | Promise<void>
  /** Called after the stream was reset because the sender violated the framing protocol. */
  readonly onViolation: (violation: InboundViolation) => void
}

export class InboundStream {
  private readonly init: InboundStreamInit
  private readonly parser: FrameParser
  private readonly waiting: Uint8Array[] = []
  private isDelivering = false
  private isClosed = false

  constructor(init: InboundStreamInit) {
    const { bytesMax } = init.window
    assert(
      frameCost(init.messageBytesMax) <= (bytesMax * 3) / 4,
      'three quarters of the window hold a message',
    )
    this.init = init
    this.parser = new FrameParser(init.messageBytesMax)
  }

  /** Starts reading, and grants the sender its initial credit. */
  open(): void {
    const { stream, window } = this.init
    stream.addEventListener('message', ({ data }) => {
      if (data instanceof Uint8Array) this.onBytes(data)
      else for (const chunk of data) this.onBytes(chunk)
    })
    stream.addEventListener('remoteCloseWrite', () => this.onEnd())
    stream.addEventListener('close', () => this.close())
    window.onRelease(() => this.giveCredit())
    this.grant(this.owed())
  }

  /** Starts passing messages to the handler, beginning with the buffered ones. */
  startDelivery(): void {
    this.isDelivering = true
    for (const message of this.waiting.splice(0)) this.accept(message)
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    for (const message of this.waiting.splice(0)) this.init.window.release(frameCost(message.byteLength))
    const { stream } = this.init
    if (stream.status === 'open' || stream.status === 'closing')
      stream.abort(new CodedError('operation.cancelled', { what: 'the stream' }))
  }

  private onBytes(chunk: Uint8Array): void {
    if (this.isClosed) return
    countStreamedBytes('in', chunk.byteLength)
    const { messages, violation } = this.parser.push(chunk)
    this.init.traffic.messagesReceived += messages.length
    this.init.traffic.bytesReceived += chunk.byteLength
    for (const message of messages) this.init.window.hold(frameCost(message.byteLength))
    for (const message of messages) this.accept(message)
    if (violation !== undefined) this.refuse(violation)
  }

  private accept(message: Uint8Array): void {
    if (this.isClosed) this.init.window.release(frameCost(message.byteLength))
    else if (this.isDelivering) this.deliver(message)
    else this.waiting.push(message)
  }

  private deliver(message: Uint8Array): void {
    const cost = frameCost(message.byteLength)
    const { window, deliver } = this.init
    const handled = deliver(message)
    if (handled === undefined) window.release(cost)
    else void handled.then(() => window.release(cost))
  }

  private onEnd(): void {
    if (this.isClosed) return
    if (this.parser.isMidFrame) this.refuse('cut_off')
    else this.close()
  }

  private refuse(violation: InboundViolation): void {
    if (this.isClosed) return
    this.close()
    this.init.onViolation(violation)
  }

  /** Free bytes in the window that have not yet been granted to the sender as credit. */
  private owed(): number {
    const { window } = this.init
    return Math.max(0, window.bytesMax - window.held - this.parser.credit - this.parser.underWay)
  }

  private giveCredit(): void {
    const owed = this.owed()
    if (!this.isClosed && owed >= this.init.window.bytesMax / 4) this.grant(owed)
  }

  private grant(bytes: number): void {
    this.parser.grant(bytes)
    try {
      this.init.stream.send(encodeCredit(bytes))
    } catch {
      // The stream has just ended. The peer will open another.
      this.close()
    }
  }
}
