import type { OutputSink } from './io.ts'
import { truncateToWidth } from './render/text.ts'

const CLEAR = '\r\x1b[K'

/** One line that is redrawn in place. Nothing is written unless the output is a terminal. */
export class ProgressLine {
  private readonly sink: OutputSink
  private isShown = false

  constructor(sink: OutputSink) {
    this.sink = sink
  }

  async draw(text: string): Promise<void> {
    if (!this.sink.isTerminal) return
    this.isShown = true
    await this.sink.write(`${CLEAR}${truncateToWidth(text, (this.sink.columns ?? 80) - 1)}`)
  }

  /** Call this before printing other text. */
  async clear(): Promise<void> {
    if (!this.isShown) return
    this.isShown = false
    await this.sink.write(CLEAR)
  }
}
