/**
 * Temporarily bans peers that violate the framing rules too often. One malformed frame may come from a bug or a faulty link, and only
 * resets the stream. Several in a row close the connection.
 */
import { type BootMs, backoffMs, type PeerId } from '../base/index.ts'
import type { NetSettings } from './settings.ts'

interface Account {
  violations: number
  sinceMs: number
  timesBarred: number
  barredUntilMs: number
}

export class PeerBanTracker {
  private readonly settings: NetSettings
  private readonly accounts = new Map<PeerId, Account>()

  constructor(settings: NetSettings) {
    this.settings = settings
  }

  /** Records a violation. Returns true if this violation gets the peer banned. */
  record(peer: PeerId, now: BootMs): boolean {
    const account = this.accounts.get(peer) ?? {
      violations: 0,
      sinceMs: now,
      timesBarred: 0,
      barredUntilMs: 0,
    }
    this.accounts.set(peer, account)
    if (now - account.sinceMs > this.settings.abuseWindowMs) {
      account.violations = 0
      account.sinceMs = now
    }
    account.violations += 1
    if (account.violations < this.settings.violationsMax) return false
    const { barredMsMin, barredMsMax } = this.settings
    account.barredUntilMs = now + backoffMs(account.timesBarred + 1, barredMsMin, barredMsMax)
    account.timesBarred += 1
    account.violations = 0
    return true
  }

  isBarred(peer: PeerId, now: BootMs): boolean {
    return now < (this.accounts.get(peer)?.barredUntilMs ?? 0)
  }

  /** Drops the records of peers that are no longer admitted, so that the map never outgrows the roster. */
  keepOnly(isAdmitted: (peer: PeerId) => boolean): void {
    for (const peer of this.accounts.keys()) if (!isAdmitted(peer)) this.accounts.delete(peer)
  }
}
