/**
 * A pledge is the term and last entry that a peer has reported as persisted.
 *
 * A message that names a term or acknowledges entries is sent only after they are on disk. So a server that returns with less than it
 * once reported has a rolled-back disk. It cannot detect that itself, but the peers that recorded its pledge can (ADR 0027).
 *
 * Only a server's newest term counts, and within it the last acknowledged entry. The term never decreases, and within one term a log
 * never loses entries of that term's leader. Across terms a log may become shorter.
 */
import { type LogIndex, logIndex, type PeerId, type Term, term } from '../base/index.ts'
import type { RaftMessage } from './messages.ts'

/** The state that a server has reported as persisted: its term, and the log entry at `index` with `entryTerm`. Index 0 means the term only. */
export interface DurabilityPledge {
  readonly term: Term
  readonly index: LogIndex
  readonly entryTerm: Term
}

export const NO_PLEDGE: DurabilityPledge = { term: term(0), index: logIndex(0), entryTerm: term(0) }

/** Returns the later of two pledges of one server. */
export function laterPledge(one: DurabilityPledge, other: DurabilityPledge): DurabilityPledge {
  if (one.term !== other.term) return one.term > other.term ? one : other
  return one.index >= other.index ? one : other
}

export class DurabilityPledgeTable {
  private readonly heard = new Map<PeerId, DurabilityPledge>()
  /** A counter that is incremented whenever a pledge is recorded or removed. */
  version = 0

  of(peer: PeerId): DurabilityPledge {
    return this.heard.get(peer) ?? NO_PLEDGE
  }

  peers(): Iterable<PeerId> {
    return this.heard.keys()
  }

  /** Records the message's term as persisted by its sender. Skips pre-vote requests, which are sent without waiting for the disk. */
  hear({ type, from, term: spoken }: RaftMessage): void {
    if (type !== 'pre-vote-request') this.track(from, { ...NO_PLEDGE, term: spoken })
  }

  /** Records a pledge of `peer`, unless a later one is already known. */
  track(peer: PeerId, pledge: DurabilityPledge): void {
    const before = this.of(peer)
    const after = laterPledge(before, pledge)
    if (after === before) return
    this.heard.set(peer, after)
    this.version++
  }

  /** Forgets the pledge of a peer. Only messages from now on count. */
  forget(peer: PeerId): void {
    if (this.heard.delete(peer)) this.version++
  }
}
