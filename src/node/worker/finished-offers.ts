import { type BootMs, type Clock, LIMITS, type UnixMs } from '../../base/index.ts'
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
  private readonly clock: Clock
  /** Finished attempts by key, oldest first. */
  private readonly keys = new Map<string, Finished & { readonly addedAt: BootMs }>()

  constructor(journal: OfferJournal, clock: Clock) {
    this.clock = clock
    this.journal = journal
  }

  get(key: string): Finished | undefined {
    return this.keys.get(key)
  }

  add(key: string, finished: Finished): void {
    const now = this.clock.now()
    this.keys.set(key, { ...finished, addedAt: now })
    for (const [oldest, { at, addedAt }] of this.keys) {
      // The wall clock may have jumped, so a key also stays until every duplicate of its offer is stale.
      const isRecent = finished.at - at < LIMITS.finishedOfferKeptMs || now - addedAt < LIMITS.leaseTtlMsMax
      if (isRecent && this.keys.size <= LIMITS.finishedOffersKeptMax) return
      this.keys.delete(oldest)
      this.journal.track(oldest, () => undefined)
    }
  }
}
