/**
 * Tracks the memory held by one peer's messages on one protocol, while they are queued or being handled.
 *
 * The window outlives streams and connections. A peer that resets its stream or reconnects gets only the remaining credit, so it can
 * never occupy more than one window.
 */
import { assert } from '../base/index.ts'

export class ReceiveWindow {
  readonly bytesMax: number
  private heldBytes = 0
  private listener: (() => void) | undefined

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get held(): number {
    return this.heldBytes
  }

  hold(bytes: number): void {
    this.heldBytes += bytes
  }

  release(bytes: number): void {
    assert(bytes <= this.heldBytes, 'no more is released than was held')
    this.heldBytes -= bytes
    this.listener?.()
  }

  /** Sets the callback that returns freed credit to the sender. It replaces the previous one, because only one stream uses the window at a time. */
  onRelease(listener: () => void): void {
    this.listener = listener
  }
}
