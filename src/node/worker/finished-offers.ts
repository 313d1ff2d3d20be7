import { LIMITS, type UnixMs } from '../../base/index.ts'
import type { OfferJournal } from './offer-journal.ts'

interface Finished {
  readonly at: UnixMs
  /** Processes of the attempt may still be running, so its end is not reported to the submitter and its lease must expire. */
  readonly mayBeLeft: boolean
}

/**
 * Keys of finished attempts, so that a late duplicate of an offer starts nothing. Attempts with a result stay on disk for
 * `LIMITS.finishedOfferKeptMs`. Refused attempts are not stored; a restarted node refuses their duplicates because the lease is too old.
 */
export class FinishedOfferCache {
  private readonly journal: OfferJournal
  /** Finished attempts by key, oldest first. */
  private readonly keys = new Map<string, Finished>()

  constructor(journal: OfferJournal) {
    this.journal = journal
  }

  get(key: string): Finished | undefined {
    return this.keys.get(key)
  }

  add(key: string, finished: Finished): void {
    this.keys.set(key, finished)
    for (const [oldest, { at }] of this.keys) {
      const isKept =
        finished.at - at < LIMITS.finishedOfferKeptMs && this.keys.size <= LIMITS.finishedOffersKeptMax
      if (isKept) return
      this.keys.delete(oldest)
      this.journal.track(oldest, () => undefined)
    }
  }
}
