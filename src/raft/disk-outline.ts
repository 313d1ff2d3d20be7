/** The terms of the entries in a log on disk: enough to decide whether the disk still holds a pledge. */
import type { Term } from '../base/index.ts'
import type { SavedLog } from './log-store.ts'
import type { Pledge } from './pledges.ts'

/** The entries of one term are contiguous, so the first index of each term is enough. */
interface TermSpan {
  readonly from: number
  readonly term: Term
}

export class PersistedLogSummary {
  private readonly term: number
  private readonly baseIndex: number
  private readonly lastIndex: number
  /** In ascending order. */
  private readonly spans: readonly TermSpan[]

  constructor({ hardState, base, entries }: SavedLog) {
    this.term = hardState?.term ?? 0
    this.baseIndex = base.index
    this.lastIndex = entries.at(-1)?.index ?? base.index
    const spans: TermSpan[] = []
    for (const { index, term } of entries) if (spans.at(-1)?.term !== term) spans.push({ from: index, term })
    this.spans = spans
  }

  /** Whether this disk is consistent with the pledge. */
  keeps({ term, index, entryTerm }: Pledge): boolean {
    if (term !== this.term) return term < this.term
    // Compacted entries were committed, so they are the same on every server.
    if (index <= this.baseIndex) return true
    return index <= this.lastIndex && this.spans.findLast(({ from }) => from <= index)?.term === entryTerm
  }
}
