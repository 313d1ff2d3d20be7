/**
 * The output of one submitted task, on its way from the worker to the log on this node's disk and to the reader that
 * limits its speed. It is acknowledged when both have it: output on disk survives a failure of this node, and a slow
 * reader slows the writer. Output that the disk cannot take is acknowledged as well, and the log records a gap, so that
 * neither the command nor its result waits for free space. Other readers follow the log and delay nothing.
 */
import type { OutputLog, OutputLogs, OutputPiece } from '../../task/index.ts'

/** Marks a gap in a stream, so that a reader does not take the two ends around it for one line. */
export const gapText = (bytes: number): Uint8Array =>
  new TextEncoder().encode(`\n[populi: ${bytes} bytes of output are missing here]\n`)

export type Output = Pick<OutputPiece, 'stream' | 'chunk'>

interface TaskOutputInit {
  readonly logs: OutputLogs
  /** Names the log. */
  readonly key: string
  /** Called when the log has grown. */
  readonly grown: () => void
}

export class TaskOutput {
  private readonly init: TaskOutputInit
  /** Opened when the first output arrives, because most tasks print nothing. */
  private log: Promise<OutputLog> | undefined
  private keptSoFar: Promise<void> | undefined
  private acknowledgedSoFar: Promise<void> = Promise.resolve()

  constructor(init: TaskOutputInit) {
    this.init = init
  }

  /**
   * Resolves when everything taken so far is on disk or lost for good; `undefined` when nothing was taken since the
   * node started.
   */
  get kept(): Promise<void> | undefined {
    return this.keptSoFar
  }

  open(): Promise<OutputLog> {
    this.log ??= this.init.logs.open(this.init.key)
    return this.log
  }

  /**
   * After a restart: output up to `known` was printed, whether or not the disk still has it. @returns where the log
   * ends
   */
  async recover(known: number): Promise<number> {
    const log = await this.open()
    if (log.end < known) await log.skip(known - log.end)
    return log.end
  }

  /**
   * @param read settles when the reader has the output. @param acknowledge is called in order, when the log has it,
   * too.
   */
  take({ stream, chunk }: Output, read: Promise<void>, acknowledge: () => void): void {
    const kept = chunk.length === 0 ? Promise.resolve() : this.change((log) => log.append(stream, chunk))
    this.acknowledgedSoFar = Promise.all([this.acknowledgedSoFar, kept, read]).then(acknowledge)
    // The log was removed, and no worker waits for an acknowledgement.
    this.acknowledgedSoFar.catch(() => undefined)
  }

  /** This many bytes before the next output are lost. */
  skip(bytes: number): void {
    void this.change((log) => log.skip(bytes))
  }

  /** The log keeps the order of the calls, so they need not wait for each other. */
  private change(work: (log: OutputLog) => Promise<unknown>): Promise<void> {
    const done = this.open().then(work).then(this.init.grown)
    this.keptSoFar = Promise.all([this.keptSoFar, done]).then(() => undefined)
    this.keptSoFar.catch(() => undefined)
    return done
  }
}
