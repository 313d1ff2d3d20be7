/**
 * The format of messages on a stream. Pure.
 *
 * The sender writes frames, each a length (unsigned, 32 bits, big endian, never 0) and the message. The receiver writes
 * credit words (unsigned, 32 bits, big endian) on the same stream. The first word means "admitted and ready" and may be
 * 0. Each later one returns the cost of handled messages. A frame costs the length of its message plus
 * `FRAME_COST_BYTES`, and a sender may begin a frame only if its credit covers the cost. This bounds the memory of the
 * receiver, whatever the sender does. It requires only that the stream keeps the order; js-libp2p's own back-pressure
 * is not reliable (ADR 0001).
 *
 * Rejected: varint lengths (they save nothing that matters), credit in messages (their sizes differ by a factor of
 * 10⁵), and credit per stream (a sender would get a new window with every reset).
 */
import type { Uint8ArrayList } from 'uint8arraylist'
import { assert } from '../base/index.ts'
import { joinWriteBuffers } from './parts.ts'

const LENGTH_BYTES = 4
const CREDIT_WORD_BYTES = 4

/** Overhead charged per message: its length prefix, plus roughly the memory that a small queued message occupies. */
const FRAME_COST_BYTES = 128

export const frameCost = (messageBytes: number): number => messageBytes + FRAME_COST_BYTES

/** Encodes `messages` as consecutive frames. Large ones are not copied. */
export function encodeFrames(messages: readonly Uint8Array[]): Uint8ArrayList {
  const parts = messages.flatMap((message) => {
    assert(message.byteLength > 0, 'a message has at least one byte')
    const length = Buffer.allocUnsafe(LENGTH_BYTES)
    length.writeUInt32BE(message.byteLength)
    return [length, message]
  })
  return joinWriteBuffers(parts)
}

export type FrameViolation = 'zero_length' | 'too_long' | 'no_credit'

interface Parsed {
  /** Complete messages, in order, each in its own buffer. */
  readonly messages: readonly Uint8Array[]
  /** Set if the bytes after `messages` violate the framing protocol. `push` must not be called again. */
  readonly violation?: FrameViolation
}

/** Splits a stream into messages, in whatever pieces it arrives, and tracks the sender's credit. */
export class FrameParser {
  private readonly messageBytesMax: number
  private readonly head = new Uint8Array(LENGTH_BYTES)
  private headFilled = 0
  private body: Uint8Array | undefined
  private bodyFilled = 0
  private creditLeft = 0

  constructor(messageBytesMax: number) {
    this.messageBytesMax = messageBytesMax
  }

  /** Bytes that the sender may still spend. */
  get credit(): number {
    return this.creditLeft
  }

  /** The flow-control credit used by the partially received frame; 0 between frames. */
  get underWay(): number {
    return this.body === undefined ? 0 : frameCost(this.body.byteLength)
  }

  /** True inside a frame. If the stream ends here, a message is cut off. */
  get isMidFrame(): boolean {
    return this.headFilled > 0 || this.body !== undefined
  }

  grant(bytes: number): void {
    this.creditLeft += bytes
  }

  push(chunk: Uint8Array): Parsed {
    const messages: Uint8Array[] = []
    let at = 0
    while (at < chunk.byteLength) {
      if (this.body === undefined) {
        at += this.fillHead(chunk, at)
        if (this.headFilled < LENGTH_BYTES) break
        const violation = this.beginBody()
        if (violation !== undefined) return { messages, violation }
        continue
      }
      at += this.fillBody(this.body, chunk, at)
      if (this.bodyFilled < this.body.byteLength) break
      messages.push(this.body)
      this.body = undefined
    }
    return { messages }
  }

  private fillHead(chunk: Uint8Array, at: number): number {
    const taken = Math.min(LENGTH_BYTES - this.headFilled, chunk.byteLength - at)
    this.head.set(chunk.subarray(at, at + taken), this.headFilled)
    this.headFilled += taken
    return taken
  }

  private fillBody(body: Uint8Array, chunk: Uint8Array, at: number): number {
    const taken = Math.min(body.byteLength - this.bodyFilled, chunk.byteLength - at)
    body.set(chunk.subarray(at, at + taken), this.bodyFilled)
    this.bodyFilled += taken
    return taken
  }

  /** Checks the length and charges it to the sender's credit before any memory is allocated. */
  private beginBody(): FrameViolation | undefined {
    const length = new DataView(this.head.buffer).getUint32(0)
    if (length === 0) return 'zero_length'
    if (length > this.messageBytesMax) return 'too_long'
    if (frameCost(length) > this.creditLeft) return 'no_credit'
    this.creditLeft -= frameCost(length)
    this.headFilled = 0
    // The body is returned only when it is complete, so it need not be filled with zeros first.
    this.body = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer)
    this.bodyFilled = 0
    return undefined
  }
}

export function encodeCredit(bytes: number): Uint8Array {
  const word = new Uint8Array(CREDIT_WORD_BYTES)
  new DataView(word.buffer).setUint32(0, bytes)
  return word
}

export type CreditViolation = 'zero_credit' | 'too_much_credit'

/** Tracks the sender's flow-control credit: adds the receiver's grants, and deducts the cost of each frame sent. */
export class SendCreditTracker {
  private readonly creditBytesMax: number
  private readonly word = new Uint8Array(CREDIT_WORD_BYTES)
  private wordFilled = 0
  private left = 0
  private opened = false

  constructor(creditBytesMax: number) {
    this.creditBytesMax = creditBytesMax
  }

  /** True once the first credit word has arrived, which shows that the receiver admits this node and is ready to read. */
  get isOpen(): boolean {
    return this.opened
  }

  get credit(): number {
    return this.left
  }

  push(chunk: Uint8Array): CreditViolation | undefined {
    for (const byte of chunk) {
      this.word[this.wordFilled] = byte
      this.wordFilled += 1
      if (this.wordFilled < CREDIT_WORD_BYTES) continue
      this.wordFilled = 0
      const granted = new DataView(this.word.buffer).getUint32(0)
      if (granted === 0 && this.opened) return 'zero_credit'
      this.opened = true
      this.left += granted
      if (this.left > this.creditBytesMax) return 'too_much_credit'
    }
    return undefined
  }

  canPay(messageBytes: number): boolean {
    return frameCost(messageBytes) <= this.left
  }

  pay(messageBytes: number): void {
    assert(this.canPay(messageBytes), 'a frame is paid for before it is written')
    this.left -= frameCost(messageBytes)
  }
}
