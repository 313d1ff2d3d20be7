import type { OutputPiece } from '../../task/index.ts'

/**
 * Sends an attempt's output to the submitter, with at most one unacknowledged window (`send-window.ts`). Attached and detached attempts
 * buffer the rest differently.
 */
export interface AttemptOutput {
  /** All bytes that the command has printed, including dropped ones. The submitter sees a gap in the offsets. */
  readonly totalBytes: number
  /** The output before this offset outlasts a crash of this node. */
  readonly storedBytes: number
  /** Continues the output of an earlier node, which had stored at least this many bytes. */
  resumeAt(storedBytes: number): Promise<void>
  /** Takes a piece of output; resolves when the command may continue. */
  take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void>
  /** The submitter has received this many bytes in total. */
  acknowledge(bytes: number): void
  /** The submitter has reconnected: sends again what it may have missed. Callers of `whenSent` must call it again. */
  repeat(): void
  /** Calls `done` as soon as all buffered output has been sent. A later call replaces the callback. */
  whenSent(done: () => void): void
  /** The execution is being stopped: the command no longer waits for the submitter. */
  close(): void
  /** The submitter wants no more output: nothing more is sent, and nothing waits to be sent. */
  giveUp(): void
}

/** Sends one piece. Without a connection nothing happens; the piece is repeated after the reconnect. */
export type SendOutput = (piece: OutputPiece) => void
