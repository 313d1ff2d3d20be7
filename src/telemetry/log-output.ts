import { write, writeSync } from 'node:fs'
import { LIMITS } from '../base/index.ts'

const BUSY_PAUSE_MS = 100
const NOTHING = Buffer.alloc(0)

/**
 * Writes log lines to a file descriptor without blocking, so that a terminal paused with Ctrl-S does not stop the node.
 * Lines beyond the limit, and lines that cannot be written (a full disk, a closed terminal), are dropped and counted.
 *
 * Rejected: pino's own destination. It ends the process after any write error except EPIPE, and the flush at the end
 * repeats that write forever, so a node whose terminal was closed would hang with its ports open.
 */
export class LogOutput {
  /** Called with the number of dropped lines once the buffer has drained. */
  onLost: (lines: number) => void = () => undefined
  private readonly fd: number
  private waiting = ''
  /** The unwritten remainder of the buffer that is currently being written. */
  private rest = NOTHING
  private isWriting = false
  private pause: NodeJS.Timeout | undefined
  private lostLines = 0

  constructor(fd: number) {
    this.fd = fd
    process.on('exit', () => this.flush())
  }

  write(line: string): void {
    if (this.waiting.length + this.rest.length + line.length > LIMITS.logBufferBytesMax) this.lostLines += 1
    else this.waiting += line
    this.proceed()
  }

  private proceed(): void {
    if (this.isWriting || this.pause !== undefined) return
    if (this.rest.length === 0) {
      if (this.waiting === '') return
      this.rest = Buffer.from(this.waiting)
      this.waiting = ''
    }
    this.isWriting = true
    write(this.fd, this.rest, (cause, written) => {
      this.isWriting = false
      if (cause === null) this.took(written)
      else if (isBusy(cause)) this.tryLater()
      else this.giveUp()
      this.proceed()
    })
  }

  private took(bytes: number): void {
    this.rest = this.rest.subarray(bytes)
    if (this.rest.length > 0 || this.waiting !== '' || this.lostLines === 0) return
    const lines = this.lostLines
    this.lostLines = 0
    this.onLost(lines)
  }

  private tryLater(): void {
    this.pause = setTimeout(() => {
      this.pause = undefined
      this.proceed()
    }, BUSY_PAUSE_MS)
    this.pause.unref()
  }

  /** Drops the text that failed to write. Part of it may have been written, so the queued lines get a leading line break. */
  private giveUp(): void {
    this.lostLines += this.rest.toString('latin1').split('\n').length - 1
    this.rest = NOTHING
    if (this.waiting !== '') this.waiting = `\n${this.waiting}`
  }

  /** Synchronously writes buffered lines at process exit. Waits briefly for a slow reader, and gives up on any other error. */
  private flush(): void {
    let bytes = Buffer.concat([this.isWriting ? NOTHING : this.rest, Buffer.from(this.waiting)])
    for (let waitedMs = 0; bytes.length > 0 && waitedMs < LIMITS.logFlushMsMax;)
      try {
        bytes = bytes.subarray(writeSync(this.fd, bytes))
      } catch (cause) {
        if (!isBusy(cause)) return
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BUSY_PAUSE_MS)
        waitedMs += BUSY_PAUSE_MS
      }
  }
}

const isBusy = (cause: unknown): boolean =>
  cause instanceof Error && 'code' in cause && (cause.code === 'EAGAIN' || cause.code === 'EBUSY')
