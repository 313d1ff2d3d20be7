/**
 * Forwards keystrokes to a remote terminal. As in `ssh`, only escapes at the start of a line are handled locally: `~.` ends the remote
 * program and `~d` detaches from it.
 */

const [TILDE, DOT, D, LF, CR] = Buffer.from('~.d\n\r')

export type EscapeAction = 'end' | 'leave-open'

export async function* interceptEscapeKeys(
  pieces: AsyncIterable<Uint8Array>,
  leave: (how: EscapeAction) => void,
): AsyncGenerator<Uint8Array> {
  let isLineStart = true
  let isHeld = false
  for await (const piece of pieces) {
    const keys: number[] = []
    for (const key of piece) {
      if (isHeld && (key === DOT || key === D)) return leave(key === DOT ? 'end' : 'leave-open')
      // No escape followed the held-back tilde, so send it now. `~~` sends just one tilde.
      if (isHeld && key !== TILDE && TILDE !== undefined) keys.push(TILDE)
      const isEscape: boolean = !isHeld && isLineStart && key === TILDE
      if (!isEscape) keys.push(key)
      isHeld = isEscape
      isLineStart = key === LF || key === CR
    }
    if (keys.length > 0) yield Uint8Array.from(keys)
  }
}

/** Buffers keystrokes across reconnections to the node. Each keystroke goes to the most recent reader. */
export class KeystrokeBuffer implements AsyncIterable<Uint8Array> {
  private readonly pieces: AsyncIterator<Uint8Array>
  /** A keyboard read that the most recent reader has not consumed yet. */
  private next: Promise<IteratorResult<Uint8Array>> | undefined
  private reader = 0

  constructor(pieces: AsyncIterable<Uint8Array>) {
    this.pieces = pieces[Symbol.asyncIterator]()
  }

  /** Detaches the current reader. Later keystrokes are kept for the next reader. */
  release(): void {
    this.reader += 1
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const own = ++this.reader
    for (;;) {
      this.next ??= this.pieces.next()
      const { done, value } = await this.next
      if (own !== this.reader || done === true) return
      this.next = undefined
      yield value
    }
  }
}
