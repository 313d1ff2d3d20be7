/**
 * Passes a task's output from the worker to this node's log and to the attached reader. Output is acknowledged when both have it, so it
 * survives a crash of this node and a slow reader applies backpressure. Output that the disk cannot take is acknowledged too and logged
 * as a gap, so that neither the command nor its result waits for free space. Other readers follow the log and delay nothing.
 */
import { LIMITS } from '../../base/index.ts'
import type { OutputLog, OutputLogs, OutputPiece } from '../../task/index.ts'

/** Unlogged output is acknowledged after this many bytes or chunks, which is well before the worker has to wait. */
const ACKNOWLEDGE_EVERY = { bytes: LIMITS.outputWindowBytesMin / 4, chunks: 32 }

export type TaskOutputChunk = Pick<OutputPiece, 'stream' | 'chunk'>

interface TaskOutputInit {
  readonly logs: OutputLogs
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
  private unacknowledged = { bytes: 0, chunks: 0 }

  constructor(init: TaskOutputInit) {
    this.init = init
  }

  /** Resolves when all writes so far are on disk or permanently lost; `undefined` if there was none since the node started. */
  get kept(): Promise<void> | undefined {
    return this.keptSoFar
  }

  open(): Promise<OutputLog> {
    this.log ??= this.init.logs.open(this.init.key)
    return this.log
  }

  /** After a restart, pads the log with a gap up to `known`, the number of bytes known to have been printed. @returns the log's end offset */
  async recover(known: number): Promise<number> {
    const log = await this.open()
    if (log.end < known) await log.skip(known - log.end)
    return log.end
  }

  /**
   * Appends a chunk to the log.
   * @param read settles when the client has received the chunk.
   * @param acknowledge called in output order, once both the client and the log have the chunk.
   */
  take({ stream, chunk }: TaskOutputChunk, read: Promise<void>, acknowledge: () => void): void {
    // A repeated chunk is empty, and its acknowledgement also covers a gap that may not be on disk yet.
    const kept = chunk.length === 0 ? this.keptSoFar : this.change((log) => log.append(stream, chunk))
    this.acknowledgedSoFar = Promise.all([this.acknowledgedSoFar, kept, read]).then(acknowledge)
    // A rejection means that the log was removed, so no worker is waiting for the acknowledgement.
    this.acknowledgedSoFar.catch(() => undefined)
  }

  /** Like `take`, for a chunk that only the client gets. A repeated chunk is empty, and shows that an acknowledgement was lost. */
  takeUnlogged(length: number, read: Promise<void>, acknowledge: () => void): void {
    const [bytes, chunks] = [this.unacknowledged.bytes + length, this.unacknowledged.chunks + 1]
    const isDue = length === 0 || bytes >= ACKNOWLEDGE_EVERY.bytes || chunks >= ACKNOWLEDGE_EVERY.chunks
    this.unacknowledged = isDue ? { bytes: 0, chunks: 0 } : { bytes, chunks }
    if (isDue) this.take({ stream: 'stdout', chunk: new Uint8Array() }, read, acknowledge)
  }

  /** Records a gap of `bytes` lost bytes before the next output. */
  skip(bytes: number): void {
    void this.change((log) => log.skip(bytes))
  }

  /** Runs a write on the log and tracks it in `kept`. Writes need not await each other, because the log preserves call order. */
  private change(work: (log: OutputLog) => Promise<unknown>): Promise<void> {
    const done = this.open().then(work).then(this.init.grown)
    this.keptSoFar = Promise.all([this.keptSoFar, done]).then(() => undefined)
    this.keptSoFar.catch(() => undefined)
    return done
  }
}
