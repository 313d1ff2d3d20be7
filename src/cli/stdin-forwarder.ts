/**
 * Forwards standard input to a remote command. The first 16 KiB are only peeked at, and consumed once the command has read them. After
 * that, the rest is streamed and fully consumed, as with `ssh`.
 */

import { assert, backoffMs, LIMITS } from '../base/index.ts'
import type { PeekableInput } from '../os/index.ts'

/** The longest interval between polls of an empty pipe. A blocking read in a thread would keep this process from exiting. */
const POLL_MS_MAX = 50

export interface ForwardedStdin {
  /** The chunks of input. Can be iterated only once. */
  readonly pieces: AsyncIterable<Uint8Array>
  /** Called with the total number of bytes that the remote command has read. Consumes local input up to that point. */
  read(bytes: number): void
  /** The keyboard, which is passed on in case the command asks something. Its loss is not worth a message. */
  readonly isUnasked?: true
}

/** The whole input as a stream, for a terminal and for input that cannot be peeked at. */
export const forwardStdinAsStream = (pieces: AsyncIterable<Uint8Array>): ForwardedStdin => ({
  pieces,
  read: () => undefined,
})

interface Parts {
  readonly waiting: PeekableInput
  /** Opens a stream of the remaining input, once the peeked part has been consumed. */
  readonly rest: () => AsyncIterable<Uint8Array>
  readonly pause: (ms: number) => Promise<void>
}

export class PeekingStdinForwarder implements ForwardedStdin {
  readonly pieces: AsyncIterable<Uint8Array>
  private readonly parts: Parts
  private shownBytes = 0
  private takenBytes = 0
  private allTaken: PromiseWithResolvers<void> | undefined

  constructor(parts: Parts) {
    this.parts = parts
    this.pieces = this.peek()
  }

  read(bytes: number): void {
    const count = Math.min(bytes, this.shownBytes) - this.takenBytes
    if (count <= 0) return
    this.parts.waiting.take(count)
    this.takenBytes += count
    if (this.takenBytes === this.shownBytes) this.allTaken?.resolve()
  }

  private async *peek(): AsyncGenerator<Uint8Array> {
    const { waiting, rest } = this.parts
    while (this.takenBytes < LIMITS.inputPeekBytesMax) {
      assert(this.takenBytes === this.shownBytes, 'the next piece is looked at when the last one was taken')
      const piece = await this.next()
      if (piece.length === 0) return
      this.shownBytes += piece.length
      this.allTaken = Promise.withResolvers()
      // After the last chunk, send EOF without waiting for the command to read it. Most input is small, and the command waits for EOF.
      const isLast = waiting.isAll(piece.length)
      yield piece
      if (isLast) return
      await this.allTaken.promise
    }
    yield* rest()
  }

  private async next(): Promise<Uint8Array> {
    for (let polls = 1; ; polls++) {
      const piece = this.parts.waiting.peek(LIMITS.inputPeekBytesMax)
      if (piece !== undefined) return piece
      await this.parts.pause(backoffMs(polls, 1, POLL_MS_MAX))
    }
  }
}
