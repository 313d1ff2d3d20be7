import type { Clock } from '../../base/index.ts'
import type { OutputPiece } from '../../task/index.ts'
import type { AttemptOutput, SendOutput } from './attempt-output.ts'
import { SendWindow } from './send-window.ts'

/**
 * The output of an attached attempt: a window in memory. Output stays in it until it is acknowledged, so that it can be
 * repeated after a reconnect. When the window is full, the command's pipe fills and the command waits: a slow reader
 * slows the writer.
 */
export class InMemoryAttemptOutput implements AttemptOutput {
  private readonly send: SendOutput
  private readonly window: SendWindow
  private readonly unacknowledged: OutputPiece[] = []
  private takenBytes = 0
  private acknowledgedBytes = 0
  private readonly waiters: (() => void)[] = []
  private isClosed = false

  constructor(send: SendOutput, clock: Pick<Clock, 'now'>) {
    this.send = send
    this.window = new SendWindow(clock)
  }

  get totalBytes(): number {
    return this.takenBytes
  }

  get storedBytes(): number {
    return this.acknowledgedBytes
  }

  /** Resumes at the last acknowledged offset after a restart. The submitter discards any bytes that it receives twice. */
  async resumeAt(storedBytes: number): Promise<void> {
    this.takenBytes = storedBytes
    this.acknowledgedBytes = storedBytes
  }

  async take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void> {
    while (!this.isClosed && !this.hasSpace(chunk.length)) {
      await new Promise<void>((resolve) => this.waiters.push(resolve))
    }
    const piece = { stream, offset: this.takenBytes, chunk }
    // The window can still be full only if the command is being stopped. Drop the chunk then, instead of blocking.
    const isDropped = !this.hasSpace(chunk.length)
    this.takenBytes += chunk.length
    if (isDropped) return
    this.unacknowledged.push(piece)
    this.window.sent(this.takenBytes)
    this.send(piece)
  }

  acknowledge(bytes: number): void {
    this.acknowledgedBytes = Math.max(this.acknowledgedBytes, Math.min(bytes, this.takenBytes))
    this.window.received(this.acknowledgedBytes)
    for (let first = this.unacknowledged[0]; first !== undefined; first = this.unacknowledged[0]) {
      if (first.offset + first.chunk.length > this.acknowledgedBytes) break
      this.unacknowledged.shift()
    }
    this.wake()
  }

  repeat(): void {
    this.window.startOver()
    for (const piece of this.unacknowledged) this.send(piece)
  }

  whenSent(done: () => void): void {
    done()
  }

  close(): void {
    this.isClosed = true
    this.wake()
  }

  giveUp(): void {
    this.unacknowledged.length = 0
    this.close()
  }

  /** Whether `bytes` more fit into the send window. An empty window accepts a chunk of any size. */
  private hasSpace(bytes: number): boolean {
    const inFlight = this.takenBytes - this.acknowledgedBytes
    return inFlight === 0 || inFlight + bytes <= this.window.bytes
  }

  private wake(): void {
    for (const resolve of this.waiters.splice(0)) resolve()
  }
}
