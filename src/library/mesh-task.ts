import { LIMITS, present, type TaskId } from '../base/index.ts'
import type { Submission } from '../node/index.ts'
import type { OutputPiece, TaskHistoryEntry, TaskRecord } from '../task/index.ts'
import { TaskError } from './task-error.ts'
import type { UnlessStopped } from './unless-stopped.ts'

/** The handle through which a program follows or cancels a task that it has submitted. */
export interface MeshTask<Value> {
  readonly id: TaskId
  /**
   * The function's return value, or the exit status of a command that exited on its own, whatever its exit code. Otherwise rejects with a
   * `TaskError`, or with `node.stopping` when this node closes first. An unhandled rejection does not end the program.
   */
  readonly result: Promise<Value>
  /** Cancels the task. Resolves once the task has reached any final state and has fully stopped running. @throws CodedError `node.stopping` */
  cancel(): Promise<void>
  /** Yields the task's past state changes, then new ones as they happen, until the task ends. @throws CodedError `node.stopping` */
  states(): AsyncIterable<TaskHistoryEntry>
  /**
   * The output of the task, from the first byte that this node still keeps (`LIMITS.outputLogBytesMax`), as it arrives.
   * Ends with the task. It can be read at any time and more than once, and never slows the task. To let a reader slow
   * the task, pass `onOutput` to `submit`.
   * @throws CodedError `node.stopping`
   */
  output(): AsyncIterable<OutputPiece>
}

/** How a command ended. */
export interface CommandResult {
  /** `undefined` when a signal ended it. */
  readonly exitCode: number | undefined
  readonly signal: string | undefined
}

/** The result is typed `never` so that this class fits any `MeshTask<Value>`: it is parsed JSON, whose type only the function's author knows. */
export class SubmittedMeshTask implements MeshTask<never> {
  readonly result: Promise<never>
  private readonly submission: Submission
  private readonly unlessGone: UnlessStopped

  constructor(submission: Submission, unlessGone: UnlessStopped) {
    this.submission = submission
    this.unlessGone = unlessGone
    this.result = this.unlessGone(submission.done).then(() => valueOfTask(submission.task.record) as never)
    this.result.catch(() => undefined)
  }

  get id(): TaskId {
    return this.submission.task.taskId
  }

  async cancel(): Promise<void> {
    if (!this.submission.isEnded) this.submission.cancel()
    await this.unlessGone(this.submission.ended)
  }

  async *states(): AsyncIterable<TaskHistoryEntry> {
    let told: TaskHistoryEntry | undefined
    for (;;) {
      // Subscribes before reading the state, so that no change in between is missed.
      const nextChange = this.submission.nextChange()
      const { isSettled } = this.submission
      const { history } = this.submission.task.record
      for (const change of history.slice(told === undefined ? 0 : placeAfter(told, history))) {
        told = change
        yield change
      }
      if (isSettled) return
      await this.unlessGone(nextChange)
    }
  }

  async *output(): AsyncIterable<OutputPiece> {
    const log = await this.submission.output.open()
    for (let at = 0; ;) {
      const nextChange = this.submission.nextChange()
      const { isSettled } = this.submission
      const pieces = await log.read(at, LIMITS.outputReadBytesMax)
      for (const piece of pieces) {
        at = piece.offset + piece.chunk.length
        yield piece
      }
      if (pieces.length > 0) continue
      if (isSettled) return
      await this.unlessGone(nextChange)
    }
  }
}

/** The index in `history` after `told`, the last change yielded. Returns 1 if `told` was dropped: a long history keeps only its first and newest entries. */
function placeAfter(told: TaskHistoryEntry, history: readonly TaskHistoryEntry[]): number {
  return Math.max(1, history.lastIndexOf(told) + 1)
}

/** @throws TaskError */
function valueOfTask(record: TaskRecord): unknown {
  return 'command' in record.work ? commandResult(record) : functionValue(record)
}

/** @throws TaskError */
function functionValue(record: TaskRecord): unknown {
  if (record.state !== 'completed') throw new TaskError(record)
  return JSON.parse(present(record.outcome?.valueJson, 'the value of a function'))
}

/** @throws TaskError */
function commandResult(record: TaskRecord): CommandResult {
  const { outcome } = record
  if (record.state === 'cancelled' || outcome?.cause !== 'exited') throw new TaskError(record)
  return { exitCode: outcome.exitCode, signal: outcome.signal }
}
