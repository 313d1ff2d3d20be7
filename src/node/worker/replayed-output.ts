/**
 * Ensures that the output of a command that survives a node crash is neither lost nor duplicated (ADR 0102). The task's output
 * interleaves stdout, stderr and the node's own messages, so each switch between them is reported to the guardian before that output is
 * stored. After a restart, the node uses the stored length to compute how much of each replayed stream to skip.
 */
import { KiB } from '../../base/index.ts'
import {
  FIRST_OUTPUT_SPAN,
  findOutputSpanAt,
  type OutputProgress,
  type OutputSpan,
  type SurvivingCommandState,
} from '../../exec/index.ts'
import type { OutputPiece } from '../../task/index.ts'
import type { AttemptOutput } from './attempt-output.ts'

/** Progress is reported to the guardian each time this many more bytes are stored, so that it can free its copy of them. */
const REPORT_BYTES = 64 * KiB

export class RestartSafeOutput {
  /** The names of the secrets masked so far, including before a node restart. */
  readonly masked = new Set<string>()
  private readonly output: AttemptOutput
  private readonly report: (progress: OutputProgress) => void
  /** The offset of the next output byte, and the source (stdout, stderr or the node) of the previous byte. */
  private next = FIRST_OUTPUT_SPAN
  private skipped = { stdout: 0, stderr: 0 }
  private reported = { storedBytes: 0, masked: 0 }

  constructor(output: AttemptOutput, report: (progress: OutputProgress) => void) {
    this.output = output
    this.report = report
  }

  get totalBytes(): number {
    return this.output.totalBytes
  }

  async resume({ storedBytes, spans, replayFrom, masked }: SurvivingCommandState['output']): Promise<void> {
    await this.output.resumeAt(storedBytes)
    this.next = findOutputSpanAt(spans, this.output.totalBytes)
    this.skipped = {
      stdout: this.next.stdout - replayFrom.stdout,
      stderr: this.next.stderr - replayFrom.stderr,
    }
    for (const name of masked) this.masked.add(name)
    // Report the current span, so the guardian drops later spans whose output was announced before the restart but never stored.
    this.tell([this.next])
  }

  take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void> {
    const known = Math.min(chunk.length, this.skipped[stream])
    this.skipped[stream] -= known
    return known === chunk.length ? Promise.resolve() : this.write(stream, chunk.subarray(known))
  }

  /** Inserts a message from the node itself into the task's stderr. */
  notify(line: Uint8Array): Promise<void> {
    return this.write('node', line)
  }

  private write(source: OutputSpan['source'], chunk: Uint8Array): Promise<void> {
    const { next, reported, output } = this
    const span = { ...next, source }
    if (source !== next.source) this.tell([span])
    else if (output.storedBytes - reported.storedBytes >= REPORT_BYTES || this.masked.size > reported.masked)
      this.tell([])
    this.next = findOutputSpanAt([span], span.offset + chunk.length)
    return output.take(source === 'node' ? 'stderr' : source, chunk)
  }

  private tell(spans: OutputSpan[]): void {
    const { storedBytes } = this.output
    this.reported = { storedBytes, masked: this.masked.size }
    this.report({ storedBytes, spans, masked: [...this.masked] })
  }
}
