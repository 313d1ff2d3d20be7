import type { OutputPiece } from '../../task/index.ts'

/**
 * Sends an attempt's output to the submitter, with at most one unacknowledged window (`send-window.ts`). Attached and detached attempts
 * buffer the rest differently.
 */
export interface AttemptOutput {
  /** All bytes that the command has printed, including dropped ones. The submitter sees a gap in the offsets. */
  readonly totalBytes: number
  /** The number of output bytes that are safely stored and would survive a crash of this node. */
  readonly storedBytes: number
  /** Continues the output after a node restart. The previous process had stored at least `storedBytes` bytes. */
  resumeAt(storedBytes: number): Promise<void>
  /** Takes a piece of output; resolves when the command may continue. */
  take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void>
  /** Records the submitter's acknowledgement that it has received the first `bytes` bytes. */
  acknowledge(bytes: number): void
  /** Resends unacknowledged output after the submitter reconnects. Clears the `whenSent` callback, which must be registered again. */
  repeat(): void
  /** Calls `done` as soon as all buffered output has been sent. A later call replaces the callback. */
  whenSent(done: () => void): void
  /** Turns off backpressure, so that a command that is being stopped never blocks on the submitter. */
  close(): void
  /** Stops sending and discards pending output. Called when the submitter no longer wants it. */
  giveUp(): void
}

/** Sends one piece. Without a connection nothing happens; the piece is repeated after the reconnect. */
export type SendOutput = (piece: OutputPiece) => void
