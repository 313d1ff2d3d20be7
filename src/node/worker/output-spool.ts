/**
 * The output of a detached attempt: a log on disk, so that the command continues while its submitter is offline. The log is sent with the
 * same window and acknowledgements as the output of an attached attempt. When the log reaches its limit, its oldest output is removed;
 * when the disk is full, new output is dropped. The submitter detects the gap from the next piece's offset.
 *
 * A command that prints nothing has no log. After a restart the log is opened when the submitter is connected. The acknowledged offset is
 * not stored: it is recovered from the submitter's first acknowledgement, at the cost of resending one window.
 */
import { type Clock, LIMITS } from '../../base/index.ts'
import type { OutputLog, OutputPiece } from '../../task/index.ts'
import type { AttemptOutput, SendOutput } from './attempt-output.ts'
import { SendWindow } from './send-window.ts'

interface OutputSpoolInit {
  /** Opens the log of this attempt. */
  readonly open: () => Promise<OutputLog>
  /** The node had stored output of this attempt before it restarted. */
  readonly isOnDisk: boolean
  readonly isConnected: () => boolean
  readonly clock: Pick<Clock, 'now'>
  readonly send: SendOutput
  /** Called when the log cannot be opened, read or trimmed. */
  readonly onProblem: (error: unknown) => void
}

export class OutputSpool implements AttemptOutput {
  /** Settles when all output that was taken is on disk. */
  lastWrite: Promise<void> | undefined
  private readonly init: OutputSpoolInit
  private readonly window: SendWindow
  private log: OutputLog | undefined
  private opening: Promise<OutputLog> | undefined
  private printedBytes = 0
  private unwrittenBytes = 0
  private sentBytes = 0
  /** The end of a gap in the log: the range from `sentBytes` up to this offset has no data to send. */
  private emptyBytes = 0
  private acknowledgedBytes = 0
  private trimmedBytes = 0
  private pumping = false
  private needsAnotherPass = false
  /** Incremented whenever the send offset is reset, so that reads in flight are discarded. */
  private epoch = 0
  private done: (() => void) | undefined
  /** True once the submitter no longer wants this attempt's output, so nothing more is sent. */
  private isUnwanted = false

  constructor(init: OutputSpoolInit) {
    this.init = init
    this.window = new SendWindow(init.clock)
  }

  get totalBytes(): number {
    return this.printedBytes
  }

  /** Whether this attempt has a log on disk, which must be removed later. */
  get isUsed(): boolean {
    return this.init.isOnDisk || this.opening !== undefined
  }

  get storedBytes(): number {
    return this.log?.end ?? 0
  }

  /** Reopens the log after a restart. If a full disk has dropped output, pads the log with a gap up to `storedBytes`. */
  async resumeAt(storedBytes: number): Promise<void> {
    const log = await this.opened()
    if (log.end < storedBytes) await log.skip(storedBytes - log.end)
    this.printedBytes = log.end
  }

  async take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void> {
    const log = await this.opened()
    this.printedBytes += chunk.length
    this.unwrittenBytes += chunk.length
    const written = this.write(log, stream, chunk)
    this.lastWrite = written
    if (this.unwrittenBytes > LIMITS.outputWindowBytesMin) await written
  }

  /** Records that the submitter has the first `bytes` bytes, and sends more. After a node restart, `bytes` may exceed `sentBytes`. */
  acknowledge(bytes: number): void {
    const { log } = this
    if (log === undefined) return
    this.acknowledgedBytes = Math.max(this.acknowledgedBytes, Math.min(bytes, log.end))
    this.window.received(this.acknowledgedBytes)
    if (this.acknowledgedBytes > this.sentBytes) this.sendNextAt(this.acknowledgedBytes)
    if (this.acknowledgedBytes - this.trimmedBytes >= LIMITS.outputWindowBytesMin) {
      this.trimmedBytes = this.acknowledgedBytes
      log.trim(this.acknowledgedBytes).catch(this.init.onProblem)
    }
    void this.pump()
  }

  repeat(): void {
    this.window.startOver()
    this.done = undefined
    this.sendNextAt(this.acknowledgedBytes)
    void this.pump()
  }

  whenSent(done: () => void): void {
    this.done = done
    void this.pump()
  }

  close(): void {
    // Nothing to unblock: the command waits only for the disk, never for the submitter.
  }

  giveUp(): void {
    this.isUnwanted = true
    this.epoch++
    void this.pump()
  }

  /** Opens the log that was written before a restart, if there is one. */
  async recover(): Promise<void> {
    if (!this.init.isOnDisk) return
    try {
      await this.opened()
    } catch (thrown) {
      this.init.onProblem(thrown)
    }
  }

  /** Appends a chunk and triggers sending. The command need not wait for each sync, as unacknowledged output has no durability guarantee. */
  private async write(log: OutputLog, stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void> {
    await log.append(stream, chunk)
    this.unwrittenBytes -= chunk.length
    void this.pump()
  }

  opened(): Promise<OutputLog> {
    this.opening ??= this.init.open().then((log) => {
      this.log = log
      this.printedBytes = log.end
      return log
    })
    return this.opening
  }

  private sendNextAt(offset: number): void {
    this.epoch++
    this.sentBytes = offset
    this.emptyBytes = offset
  }

  /** Sends as much as the window allows. A concurrent call only makes the running loop do another pass. */
  private async pump(): Promise<void> {
    this.needsAnotherPass = true
    if (this.pumping) return
    this.pumping = true
    while (this.needsAnotherPass) {
      this.needsAnotherPass = false
      if (this.isUsed && !this.isUnwanted) await this.sendWhatIsKept()
    }
    this.pumping = false
    const { done } = this
    if (done === undefined || !this.isAllSent || !this.init.isConnected()) return
    this.done = undefined
    done()
  }

  private get isAllSent(): boolean {
    if (this.isUnwanted) return true
    return this.unwrittenBytes === 0 && this.handledBytes >= (this.log?.end ?? 0)
  }

  private get handledBytes(): number {
    return Math.max(this.sentBytes, this.emptyBytes)
  }

  private async sendWhatIsKept(): Promise<void> {
    try {
      await this.sendFrom(await this.opened())
    } catch (thrown) {
      // Skip output that cannot be read, so that it does not delay the result. The submitter sees it as a gap.
      this.init.onProblem(thrown)
      this.emptyBytes = this.log?.end ?? 0
    }
  }

  private async sendFrom(log: OutputLog): Promise<void> {
    while (this.init.isConnected() && !this.isUnwanted && this.handledBytes < log.end) {
      const freeBytes = this.window.bytes - (this.sentBytes - this.acknowledgedBytes)
      if (freeBytes <= 0) return
      const { epoch } = this
      const { end } = log
      const pieces = await log.read(Math.max(this.sentBytes, log.begin), freeBytes)
      if (epoch !== this.epoch) continue
      // Skipped bytes do not count as sent: the submitter would never acknowledge them, and they would fill the window.
      if (pieces.length === 0) this.emptyBytes = end
      for (const piece of pieces) {
        this.init.send(piece)
        this.sentBytes = piece.offset + piece.chunk.length
        this.window.sent(this.sentBytes)
      }
    }
  }
}
