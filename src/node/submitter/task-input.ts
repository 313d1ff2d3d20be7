/**
 * The standard input of one task. Unread input is retained, so that it survives a lost connection, and so that an attempt that has read
 * nothing can be replaced.
 *
 * Each message has a fixed cost at every hop. So while a full piece is in flight or unread, further input is batched into full pieces.
 */
import { LIMITS } from '../../base/index.ts'
import type { TaskMessage } from '../../task/index.ts'

type Piece = Pick<Extract<TaskMessage, { type: 'remote_task_input' }>, 'offset' | 'chunk' | 'end'>

export class TaskInput {
  private kept: Uint8Array[] = []
  private keptBytes = 0
  /** Input that is being batched and has not been sent yet. It comes after `kept`, which is sent but unread. */
  private gathered: Uint8Array[] = []
  private gatheredBytes = 0
  /** The total number of bytes that the command has read. */
  private readBytes: number
  private isEnded = false
  private readonly isTyped: boolean
  private isClosed = false
  private send: ((piece: Piece) => void) | undefined
  private space: PromiseWithResolvers<void> | undefined

  /**
   * @param isTyped the input comes from a terminal and gets no EOF, because another client may attach.
   * @param readBytes how much the command had read before this node restarted. The worker accepts input only from that offset.
   */
  constructor(isTyped: boolean, readBytes = 0) {
    this.isTyped = isTyped
    this.readBytes = readBytes
  }

  /**
   * Consumes the input, no faster than the command reads it. If the sender aborts, no EOF is sent, because the command would mistake
   * partial input for complete. The task is cancelled in that case.
   */
  async take(pieces: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const piece of pieces) {
        if (this.isClosed) return
        await this.write(piece)
      }
    } catch {
      return
    }
    if (!this.isTyped) this.end()
  }

  /** Whether the client still needs reports of how much input was read. Its last peek can start just below `inputPeekBytesMax`, hence twice that limit. */
  get isPeekedAt(): boolean {
    return this.readBytes < 2 * LIMITS.inputPeekBytesMax
  }

  /** Resolves when the buffer has space for more. */
  private async write(chunk: Uint8Array): Promise<void> {
    for (let rest = chunk; rest.length > 0 && !this.isClosed;) {
      const part = rest.subarray(0, LIMITS.inputPieceBytesMax - this.gatheredBytes)
      rest = rest.subarray(part.length)
      this.gathered.push(part)
      this.gatheredBytes += part.length
      this.sendIfDue()
      while (this.gatheredBytes === LIMITS.inputPieceBytesMax && !this.isClosed) {
        this.space ??= Promise.withResolvers()
        await this.space.promise
      }
    }
  }

  private end(): void {
    this.isEnded = true
    if (this.gatheredBytes === 0) this.sendEnd()
    else this.sendIfDue()
  }

  private sendIfDue(): void {
    const [first] = this.gathered
    if (first === undefined || this.keptBytes + this.gatheredBytes > LIMITS.inputWindowBytesMax) return
    const full = LIMITS.inputPieceBytesMax
    if (this.keptBytes >= full && this.gatheredBytes < full && !this.isEnded) return
    const chunk = this.gathered.length === 1 ? first : Buffer.concat(this.gathered)
    const offset = this.readBytes + this.keptBytes
    this.gathered = []
    this.gatheredBytes = 0
    this.kept.push(chunk)
    this.keptBytes += chunk.length
    this.send?.({ offset, chunk, end: false })
    if (this.isEnded) this.sendEnd()
  }

  /** Sends all unread input. Called when a worker starts the command or reconnects. */
  begin(send: (piece: Piece) => void): void {
    this.send = send
    let offset = this.readBytes
    for (const chunk of this.kept) {
      send({ offset, chunk, end: false })
      offset += chunk.length
    }
    if (this.isEnded && this.gatheredBytes === 0) this.sendEnd()
  }

  /** Discards buffered input that the command has consumed. @param bytes the total number of bytes that the command has read. */
  read(bytes: number): void {
    let left = bytes - this.readBytes
    if (left <= 0) return
    if (left > this.keptBytes) {
      // The command has read input sent before this node restarted. The buffered input is newer, so keep all of it.
      this.readBytes = bytes
      return
    }
    this.readBytes = bytes
    this.keptBytes -= left
    while (left > 0) {
      const [first = new Uint8Array()] = this.kept
      if (first.length > left) this.kept[0] = first.subarray(left)
      else this.kept.shift()
      left -= Math.min(left, first.length)
    }
    this.sendIfDue()
    this.wakeWriter()
  }

  /** Discards the input and unblocks the writer when the task has ended. */
  close(): void {
    this.isClosed = true
    this.kept = []
    this.gathered = []
    this.wakeWriter()
  }

  private sendEnd(): void {
    this.send?.({ offset: this.readBytes + this.keptBytes, chunk: new Uint8Array(), end: true })
  }

  private wakeWriter(): void {
    this.space?.resolve()
    this.space = undefined
  }
}
