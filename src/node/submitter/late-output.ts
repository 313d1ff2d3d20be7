/** Output of an earlier attempt that arrives after the task has moved on to another. Each such attempt gets a separate log, which uses its worker's offsets. */
import type { TaskId } from '../../base/index.ts'
import type { EarlierAttempt, OutputLog, OutputLogs, OutputPiece } from '../../task/index.ts'

export const lateOutputLogKey = (taskId: TaskId, { number }: EarlierAttempt): string => `${taskId}-${number}`

export type ReadableLog = Pick<OutputLog, 'begin' | 'end' | 'read'>

export class EarlierAttemptOutput {
  private readonly logs: OutputLogs
  private readonly taskId: TaskId
  /** Resolves when all writes so far have completed or failed; `undefined` before the first write. */
  kept: Promise<unknown> | undefined

  constructor(logs: OutputLogs, taskId: TaskId) {
    this.logs = logs
    this.taskId = taskId
  }

  /** Appends a chunk of late output, skipping bytes that are already stored. @returns the total bytes of the attempt's output that this node has. */
  take(of: EarlierAttempt, { stream, offset, chunk }: OutputPiece): Promise<number> {
    const taken = Promise.resolve(this.kept).then(async () => {
      const log = await this.logs.open(lateOutputLogKey(this.taskId, of))
      const from = Math.max(offset, of.outputBytes, log.end)
      if (from > log.end) await log.skip(from - log.end)
      if (from < offset + chunk.length) await log.append(stream, chunk.subarray(from - offset))
      return log.end
    })
    this.kept = taken.catch(() => undefined)
    return taken
  }

  /** All output of the attempt: its part of the task's log, followed by its late output. */
  async whole(of: EarlierAttempt, main: ReadableLog): Promise<ReadableLog> {
    const late = await this.logs.open(lateOutputLogKey(this.taskId, of))
    const { outputBase: base, outputBytes: early } = of
    const read: ReadableLog['read'] = async (from, bytesMax) => {
      const pieces = from < early ? await main.read(base + from, bytesMax) : []
      const own = pieces
        .map((piece) => ({ ...piece, offset: piece.offset - base }))
        .filter(({ offset }) => offset < early)
        .map((piece) => ({ ...piece, chunk: piece.chunk.subarray(0, early - piece.offset) }))
      return own.length > 0 ? own : await late.read(Math.max(from, early), bytesMax)
    }
    // A log forgets a gap at its end when the node restarts, but the outcome says how much was printed.
    return { begin: 0, end: Math.max(early, late.end, of.outcome?.outputBytes ?? 0), read }
  }
}
