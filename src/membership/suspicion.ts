/**
 * The suspicion against one incarnation of one member: which nodes have reported it, and how long the member has to
 * refute it (Lifeguard §IV.B).
 *
 * The time to refute begins long and shrinks with each independent confirmation. If this node is the slow one, no other
 * node confirms, and there is enough time for the refutation to arrive. If the member is dead, its other neighbours
 * report it within one probe, and the time is as short as in plain SWIM.
 *
 * There are two classes of evidence. *Silence* can have its cause at any node. *Closed* means that the member's machine
 * has closed the connection to the witness and refuses or ignores new ones. If this holds for all needed confirmations,
 * no refutation can still be on its way, and the time to refute only has to cover a restart.
 */
import type { BootMs, PeerId } from '../base/index.ts'
import type { Timer } from './agenda.ts'
import type { MemberChangeCause } from './events.ts'
import type { FailureEvidence } from './gossip.ts'
import type { MembershipOptions } from './options.ts'

/** The most accusers tracked per suspicion. It exceeds any sensible `confirmationsMax`, so more could not shorten the timeout. */
const ACCUSERS_KEPT = 16

export class Suspicion {
  /** Fires when it is time to declare the member dead. If this node has no failed probe of its own, it fires when it is time to probe instead. */
  readonly timer: Timer
  /** Fires when it is time to gossip this node's failed probe. The report is skipped if enough other nodes have already sent one. */
  readonly reportTimer: Timer
  /** Other members that reported the suspicion, with the strongest evidence of each. */
  readonly accusers = new Map<PeerId, FailureEvidence>()
  /** How this node's own probe of the member failed. `undefined` if the suspicion rests only on other nodes' reports. */
  evidence: FailureEvidence | undefined
  /** When the suspicion timeout started on this node. */
  since: BootMs
  /** How many other nodes monitor the suspect, and so could confirm the suspicion. */
  witnesses = 0
  /** Jitter between 0 and 1, which keeps nodes from acting at the same time. */
  readonly jitter: number
  /** Set while this node runs a probe to verify another node's claim that the member is dead. */
  verdict: { readonly by: PeerId; readonly cause: MemberChangeCause } | undefined

  constructor(since: BootMs, jitter: number, timer: Timer, reportTimer: Timer) {
    this.since = since
    this.jitter = jitter
    this.timer = timer
    this.reportTimer = reportTimer
  }

  /** @returns whether the accusation is new. */
  accuse(by: PeerId, evidence: FailureEvidence): boolean {
    const before = this.accusers.get(by)
    if (before === 'closed' || before === evidence) return false
    if (before === undefined && this.accusers.size >= ACCUSERS_KEPT) return false
    this.accusers.set(by, evidence)
    return true
  }

  /** The number of confirmations at which the suspicion timeout reaches its minimum. */
  needed(options: MembershipOptions): number {
    return Math.min(options.confirmationsMax, this.witnesses)
  }

  /** The number of other nodes that reported this evidence or stronger. */
  confirmations(evidence: FailureEvidence): number {
    if (evidence === 'silence') return this.accusers.size
    let closed = 0
    for (const said of this.accusers.values()) if (said === 'closed') closed += 1
    return closed
  }

  /** Whether this node and enough other witnesses found that the member closed its connections. */
  private isClosed(options: MembershipOptions): boolean {
    return this.evidence === 'closed' && this.confirmations('closed') >= this.needed(options)
  }

  /**
   * How long the member has to refute, counted from `since`.
   * @param leastMs the timeout with all confirmations.
   * @param isHeard whether the member has sent a message since then. If so, it is running and has probably not seen the accusation yet.
   */
  timeoutMs(options: MembershipOptions, leastMs: number, isHeard = false): number {
    const needed = this.needed(options)
    const longestMs = options.suspicionMaxTimes * leastMs
    const confirmed = Math.min(needed, this.accusers.size)
    const share = needed === 0 ? 1 : Math.log(confirmed + 1) / Math.log(needed + 1)
    const ms = isHeard ? longestMs : longestMs - (longestMs - leastMs) * share
    return this.isClosed(options) ? Math.min(options.closedSuspicionMs, ms) : ms
  }
}

/** The minimum suspicion timeout in a mesh with this many members. */
export function minSuspicionTimeoutMs(options: MembershipOptions, members: number): number {
  return options.suspicionMs * Math.max(1, Math.log10(members))
}
