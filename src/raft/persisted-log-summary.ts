/** Summarises the terms of the log on disk, to check that the disk still has what this server once acknowledged (see `pledges.ts`). */
import type { Term } from '../base/index.ts'
import type { SavedLog } from './log-store.ts'
import type { DurabilityPledge } from './pledges.ts'

/** A run of log entries with the same term, starting at index `from`. It ends where the next span starts. */
interface TermSpan {
  readonly from: number
  readonly term: Term
}

export class PersistedLogSummary {
  private readonly term: number
  private readonly baseIndex: number
  private readonly lastIndex: number
  /** One span per term in the log, by ascending index. */
  private readonly spans: readonly TermSpan[]

  constructor({ hardState, base, entries }: SavedLog) {
    this.term = hardState?.term ?? 0
    this.baseIndex = base.index
    this.lastIndex = entries.at(-1)?.index ?? base.index
    const spans: TermSpan[] = []
    for (const { index, term } of entries) if (spans.at(-1)?.term !== term) spans.push({ from: index, term })
    this.spans = spans
  }

  /** Whether the disk still has the term and entry that this server once acknowledged. False means that the disk was rolled back. */
  keeps({ term, index, entryTerm }: DurabilityPledge): boolean {
    if (term !== this.term) return term < this.term
    // Compacted entries were committed, so they are the same on every server.
    if (index <= this.baseIndex) return true
    return index <= this.lastIndex && this.spans.findLast(({ from }) => from <= index)?.term === entryTerm
  }
}
