/**
 * Decides when a member becomes suspect or dead, based on this node's own probes and on the reports of others.
 *
 * A *witness* has probed the member itself without an answer. Only witnesses report a suspicion, confirm each other, wait for the
 * refutation and declare the member dead; all other nodes follow them. In SWIM and memberlist, every node that hears of a
 * suspicion runs a timer of its own and declares the member dead. There, one slow node of a thousand that receives the refutation
 * late removes a healthy member from the whole mesh.
 *
 *     own probe failed         suspect. Report it (unless enough others have), probe in each period, dead when the time is over
 *     another reports suspect  a neighbour: probe it at once, and suspect it. If it was heard recently, only if that probe fails
 *                              any other member: suspect. Probe it long after every witness must have decided
 *     a witness reports dead   dead. But probe first if the member is a neighbour that was heard recently, or if the reporting
 *                              node is itself suspected, because then that node may be the one that was cut off
 *     a table says dead        dead if nothing was heard from the member since this process returned from an absence;
 *                              otherwise suspect, and probe it: the table may belong to a node that was cut off for an hour
 *
 * In each case a higher incarnation ends the suspicion (`Table.learn`).
 */
import { type BootMs, bootMs, type Incarnation } from '../base/index.ts'
import type { AccusationBatcher } from './accusations.ts'
import { Timer } from './agenda.ts'
import type { MembershipContext } from './context.ts'
import type { MemberChangeCause } from './events.ts'
import type { FailureEvidence } from './gossip.ts'
import { clearLinkFault, recordLinkFailure } from './link-faults.ts'
import type { Member } from './member.ts'
import type { Probe } from './probe.ts'
import { type ProbeResultListener, Prober } from './prober.ts'
import { minSuspicionTimeoutMs, Suspicion } from './suspicion.ts'
import type { MembershipTable } from './table.ts'

/** The maximum number of simultaneous probes of members that are not neighbours. Each needs a connection of its own. */
const NON_NEIGHBOUR_PROBES_MAX = 8
/** The jitter before declaring a member dead, as a fraction of the suspicion timeout. It staggers the nodes, since one declaration is enough. */
const VERDICT_SPREAD = 0.1
/** The jitter before reporting a suspicion, as a fraction of the minimum suspicion timeout. Used when more nodes could confirm it than are needed. */
const REPORT_SPREAD = 0.25

export class Suspicions implements ProbeResultListener {
  readonly prober: Prober
  private readonly context: MembershipContext
  private readonly table: MembershipTable
  private readonly accusations: AccusationBatcher

  constructor(context: MembershipContext, table: MembershipTable, accusations: AccusationBatcher) {
    this.context = context
    this.table = table
    this.accusations = accusations
    this.prober = new Prober(context, table, this)
  }

  answered(member: Member, probe: Probe): void {
    clearLinkFault(this.context, member)
    // If the member became suspected after this ping was sent, probe again so that it learns of the suspicion.
    if (!probe.isAccusing) this.tell(member)
  }

  /** Tells a member that it is suspected or considered dead, so that it can refute that. */
  tell(member: Member): void {
    const isDoubted = member.suspicion !== undefined || member.status === 'dead'
    if (isDoubted) this.prober.start(member)
  }

  answeredOthers(member: Member, probe: Probe): void {
    if (!member.isNeighbour) return
    recordLinkFailure(this.context, member, probe)
    if (probe.faults < this.context.options.linkFaultProbes) this.prober.start(member)
  }

  failed(member: Member): void {
    const verdict = member.suspicion?.verdict
    if (verdict !== undefined) this.markDead(member, member.incarnation, verdict.cause, verdict.by)
    // Ignore the failure of an unsuspected non-neighbour: it was probed only because it connected, and its own neighbours monitor it.
    if (!member.isLive || (!member.isNeighbour && member.suspicion === undefined)) return
    this.witness(member)
    // A suspected member is probed in each period until the suspicion ends, with the accusation in the ping.
    if (member.isLive) this.prober.start(member)
  }

  /** Handles a report that `by` gets no answer from `member`. @returns whether the report is new. */
  suspected(member: Member, incarnation: Incarnation, evidence: FailureEvidence, by: Member): boolean {
    if (isObsolete(member, incarnation)) return false
    if (!this.isFresh(member, incarnation))
      this.table.learn(member, { incarnation, status: 'suspect' }, 'told', by.peer)
    const suspicion = this.openSuspicion(member)
    const isNew = by.isLive && suspicion.accuse(by.peer, evidence)
    this.arm(member, suspicion)
    if (member.isNeighbour) this.prober.start(member)
    return isNew
  }

  /** Handles a report that `by` received no refutation in time and declared `member` dead. @returns whether the report is new. */
  declaredDead(member: Member, incarnation: Incarnation, by: Member): boolean {
    if (isObsolete(member, incarnation)) return false
    if (by.status !== 'alive' || this.isFresh(member, incarnation))
      this.verifyDeath(member, incarnation, 'told', by)
    else this.markDead(member, incarnation, 'told', by.peer)
    return true
  }

  /** Handles an anti-entropy row in which `by` lists `member` as dead. */
  listedDead(member: Member, incarnation: Incarnation, by: Member): void {
    if (isObsolete(member, incarnation)) return
    const isOld = member.knownAliveAt === undefined || member.knownAliveAt < this.context.resumedAt
    const isKnown = incarnation === member.incarnation && !isOld && member.suspicion?.evidence === undefined
    if (isKnown) this.verifyDeath(member, incarnation, 'anti_entropy', by)
    else this.markDead(member, incarnation, 'anti_entropy', by.peer)
  }

  /** Probes a member that has reconnected. A suspicion based on its closed connection is downgraded to `silence`, and the timeout restarts. */
  reconnected(member: Member): void {
    const { suspicion } = member
    if (suspicion?.evidence === 'closed') {
      suspicion.evidence = 'silence'
      suspicion.since = this.context.now
      this.arm(member, suspicion)
    }
    this.prober.start(member)
  }

  /** Extends all suspicion timeouts after this process stalled for `ms`, because it could not receive a refutation in that time. */
  postpone(ms: number): void {
    for (const member of this.table.underSuspicion) {
      const { suspicion } = member
      if (suspicion === undefined) continue
      suspicion.since = bootMs(suspicion.since + ms)
      this.arm(member, suspicion)
    }
    this.prober.postpone()
  }

  /** After a long pause of this process, discards all evidence against other members and probes all neighbours again. */
  reconsider(): void {
    for (const member of this.table.underSuspicion) {
      const { suspicion } = member
      if (suspicion === undefined) continue
      suspicion.evidence = undefined
      suspicion.verdict = undefined
      suspicion.accusers.clear()
      suspicion.since = this.context.now
      this.context.timers.cancel(suspicion.reportTimer)
      this.arm(member, suspicion)
    }
    this.prober.restart()
    for (const member of this.table.neighbours) if (member.isLive) this.prober.start(member)
  }

  private isFresh(member: Member, incarnation: Incarnation): boolean {
    const { heardAt, suspicion } = member
    if (!member.isNeighbour || heardAt === undefined || incarnation !== member.incarnation) return false
    return suspicion?.evidence === undefined && this.context.now - heardAt < this.context.options.freshMs
  }

  private witness(member: Member): void {
    const suspicion = this.openSuspicion(member)
    const evidence = member.hasClosed && !member.isConnected ? 'closed' : 'silence'
    const before = suspicion.evidence
    if (before === undefined) {
      const { restedAt = 0, heardAt = 0 } = member
      suspicion.since = bootMs(
        this.context.now - (evidence === 'silence' ? Math.max(0, restedAt - heardAt) : 0),
      )
      suspicion.witnesses = this.table.witnessesOf(member) - Number(member.isNeighbour)
    }
    this.table.learn(
      member,
      { incarnation: member.incarnation, status: 'suspect' },
      evidence === 'closed' ? 'connection_lost' : 'probe_failed',
    )
    if (before === 'closed' || before === evidence) return
    suspicion.evidence = evidence
    this.scheduleReport(member, suspicion, evidence)
    this.arm(member, suspicion)
  }

  /** Reports the suspicion. Unlike in SWIM, if there are more witnesses than needed, each first waits briefly for the others' reports. */
  private scheduleReport(member: Member, suspicion: Suspicion, evidence: FailureEvidence): void {
    const { random } = this.context
    const options = this.context.timeoutsFor(member)
    const crowd = Math.max(0, 1 - (suspicion.needed(options) + 1) / (suspicion.witnesses + 1))
    const spreadMs =
      REPORT_SPREAD * (evidence === 'closed' ? options.closedSuspicionMs : this.leastMs(member))
    const waitMs = random.float() * crowd * spreadMs
    if (waitMs < 1) this.accusations.add(member, evidence)
    else this.context.after(suspicion.reportTimer, waitMs)
  }

  private reportIfNeeded(member: Member): void {
    const { suspicion } = member
    if (suspicion?.evidence === undefined) return
    if (suspicion.confirmations(suspicion.evidence) <= suspicion.needed(this.context.options))
      this.accusations.add(member, suspicion.evidence)
  }

  /** Verifies by a probe another node's claim that the member is dead. */
  private verifyDeath(member: Member, incarnation: Incarnation, cause: MemberChangeCause, by: Member): void {
    if (!member.isNeighbour || incarnation > member.incarnation)
      this.table.learn(member, { incarnation, status: 'suspect' }, cause, by.peer)
    const suspicion = this.openSuspicion(member)
    suspicion.verdict ??= { by: by.peer, cause }
    this.arm(member, suspicion)
    if (member.isNeighbour) this.prober.start(member)
  }

  private openSuspicion(member: Member): Suspicion {
    if (member.suspicion !== undefined) return member.suspicion
    member.suspicion = new Suspicion(
      this.context.now,
      this.context.random.float(),
      new Timer(() => this.timeOver(member)),
      new Timer(() => this.reportIfNeeded(member)),
    )
    this.table.underSuspicion.add(member)
    return member.suspicion
  }

  private timeOver(member: Member): void {
    const { suspicion } = member
    if (suspicion === undefined) return
    if (mayDeclare(suspicion)) {
      // The deadline may have moved since the timer was set: the mesh grew, local health worsened, or the member sent a message.
      if (this.deadline(member, suspicion) > this.context.now) {
        this.arm(member, suspicion)
        return
      }
      this.markDead(member, member.incarnation, 'no_refutation')
      this.accusations.add(member, 'dead')
      return
    }
    if (!member.isNeighbour && this.prober.nonNeighbourProbeCount >= NON_NEIGHBOUR_PROBES_MAX) {
      this.context.after(suspicion.timer, this.context.random.float() * this.context.options.probePeriodMs)
      return
    }
    this.prober.start(member)
    suspicion.since = this.context.now
    this.arm(member, suspicion)
  }

  private arm(member: Member, suspicion: Suspicion): void {
    const { timers } = this.context
    if (mayDeclare(suspicion)) timers.set(suspicion.timer, this.deadline(member, suspicion))
    else timers.set(suspicion.timer, bootMs(suspicion.since + this.pollMs(member, suspicion)))
  }

  /** How long this node waits before probing a member that only other nodes have reported as failed. */
  private pollMs(member: Member, suspicion: Suspicion): number {
    const { fallbackTimes, suspicionMaxTimes, suspicionMs } = this.context.timeoutsFor(member)
    // Stagger the probes: a live member refutes at the first one, and the refutation then reaches the other nodes.
    if (suspicion.verdict !== undefined && !member.isNeighbour) return suspicion.jitter * suspicionMs
    return (fallbackTimes + suspicion.jitter) * suspicionMaxTimes * this.leastMs(member)
  }

  private deadline(member: Member, suspicion: Suspicion): BootMs {
    const { context } = this
    const isHeard = (member.lastSeen ?? 0) > suspicion.since
    const ms =
      suspicion.timeoutMs(context.timeoutsFor(member), this.leastMs(member), isHeard) * context.health.factor
    return bootMs(suspicion.since + ms * (1 + VERDICT_SPREAD * suspicion.jitter))
  }

  private leastMs(member: Member): number {
    return minSuspicionTimeoutMs(this.context.timeoutsFor(member), this.table.liveCount)
  }

  private markDead(
    member: Member,
    incarnation: Incarnation,
    cause: MemberChangeCause,
    by?: Member['peer'],
  ): void {
    if (!this.table.learn(member, { incarnation, status: 'dead' }, cause, by)) return
    this.prober.forget(member)
    if (member.isConnected) this.context.emit({ type: 'hang_up', peer: member.peer, why: 'dead' })
  }
}

/** Whether an accusation is obsolete: it names an older incarnation, or the member is already dead or has left. */
function isObsolete(member: Member, incarnation: Incarnation): boolean {
  if (incarnation !== member.incarnation) return incarnation < member.incarnation
  return member.status === 'dead' || member.status === 'left'
}

/** Whether this node may declare the member dead. It may only if its own probe of the member has failed (ADR 0010). */
const mayDeclare = ({ evidence }: Suspicion): boolean => evidence !== undefined
