/**
 * Makes each byte of a surviving command appear once in the task's output, wherever the node crashes (ADR 0102). The task's output mixes
 * two streams and the node's own lines, so the guardian is told of each change of the source before that output is stored. The next node
 * then computes from the length of the stored output how much of each replayed stream to skip.
 */
import { KiB } from '../../base/index.ts'
import {
  FIRST_OUTPUT_SPAN,
  findSpanAt,
  type OutputProgress,
  type OutputSpan,
  type Survivor,
} from '../../exec/index.ts'
import type { OutputPiece } from '../../task/index.ts'
import type { AttemptOutput } from './attempt-output.ts'

/** The guardian frees its copy of stored output in steps of this size. */
const REPORT_BYTES = 64 * KiB

export class ReplayedOutput {
  /** The names of the secrets that were masked, also by earlier nodes. */
  readonly masked = new Set<string>()
  private readonly output: AttemptOutput
  private readonly report: (progress: OutputProgress) => void
  /** The position of the next byte, with the source of the last one. */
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

  async resume({ storedBytes, spans, replayFrom, masked }: Survivor['output']): Promise<void> {
    await this.output.resumeAt(storedBytes)
    this.next = findSpanAt(spans, this.output.totalBytes)
    this.skipped = {
      stdout: this.next.stdout - replayFrom.stdout,
      stderr: this.next.stderr - replayFrom.stderr,
    }
    for (const name of masked) this.masked.add(name)
    // This span replaces the later ones, whose output the last node announced and never stored.
    this.tell([this.next])
  }

  take(stream: OutputPiece['stream'], chunk: Uint8Array): Promise<void> {
    const known = Math.min(chunk.length, this.skipped[stream])
    this.skipped[stream] -= known
    return known === chunk.length ? Promise.resolve() : this.write(stream, chunk.subarray(known))
  }

  /** Writes a line of the node to stderr. */
  notify(line: Uint8Array): Promise<void> {
    return this.write('node', line)
  }

  private write(source: OutputSpan['source'], chunk: Uint8Array): Promise<void> {
    const { next, reported, output } = this
    const span = { ...next, source }
    if (source !== next.source) this.tell([span])
    else if (output.storedBytes - reported.storedBytes >= REPORT_BYTES || this.masked.size > reported.masked)
      this.tell([])
    this.next = findSpanAt([span], span.offset + chunk.length)
    return output.take(source === 'node' ? 'stderr' : source, chunk)
  }

  private tell(spans: OutputSpan[]): void {
    const { storedBytes } = this.output
    this.reported = { storedBytes, masked: this.masked.size }
    this.report({ storedBytes, spans, masked: [...this.masked] })
  }
}
