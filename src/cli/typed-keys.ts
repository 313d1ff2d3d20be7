/**
 * The keys of a terminal. At the beginning of a line, `~.` ends the program there and `~d` leaves it open, similar to `ssh`, because no other
 * key is for this program.
 */

const [TILDE, DOT, D, LF, CR] = Buffer.from('~.d\n\r')

export type Escape = 'end' | 'leave-open'

export async function* typedKeys(
  pieces: AsyncIterable<Uint8Array>,
  leave: (how: Escape) => void,
): AsyncGenerator<Uint8Array> {
  let isLineStart = true
  let isHeld = false
  for await (const piece of pieces) {
    const keys: number[] = []
    for (const key of piece) {
      if (isHeld && (key === DOT || key === D)) return leave(key === DOT ? 'end' : 'leave-open')
      // The second of two tildes is the one that counts.
      if (isHeld && key !== TILDE && TILDE !== undefined) keys.push(TILDE)
      const isEscape: boolean = !isHeld && isLineStart && key === TILDE
      if (!isEscape) keys.push(key)
      isHeld = isEscape
      isLineStart = key === LF || key === CR
    }
    if (keys.length > 0) yield Uint8Array.from(keys)
  }
}

/**
 * Keys that wait for the node. They are read again when the connection to it was lost, and each goes to the reader that began last.
 */
export class KeptKeys implements AsyncIterable<Uint8Array> {
  private readonly pieces: AsyncIterator<Uint8Array>
  /** Taken from the keyboard, and not by the newest reader yet. */
  private next: Promise<IteratorResult<Uint8Array>> | undefined
  private reader = 0

  constructor(pieces: AsyncIterable<Uint8Array>) {
    this.pieces = pieces[Symbol.asyncIterator]()
  }

  /** The reader is gone. Keys that are typed from now on wait for the next one. */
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
