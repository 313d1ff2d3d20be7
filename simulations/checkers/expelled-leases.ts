/**
 * The leader revokes the leases of an expelled machine, so that no later leader renews them, whatever it has heard. Otherwise
 * such a lease would only expire. This is checked after the faults, when nothing delays a leader.
 */
import type { LeaseId, PeerId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import type { AppliedLeases } from './applied-leases.ts'
import type { Checker, Sink } from './checker.ts'
import type { Takeovers } from './takeovers.ts'

/** A leader checks its duties twice a second. */
const WITHIN_MS = 1200

export class ExpelledLeases implements Checker {
  readonly name = 'expelled-leases'
  private readonly sink: Sink
  private readonly leases: AppliedLeases
  private readonly takeovers: Takeovers
  private readonly stolen = new Set<PeerId>()
  private readonly revoked = new Set<LeaseId>()
  /** Since when each node has known of its present expulsions. */
  private readonly knownMs = new Map<
    PeerId,
    { readonly atMs: number; readonly subjects: ReadonlySet<PeerId> }
  >()
  private leader: { readonly node: PeerId; readonly atMs: number } | undefined
  private healedMs: number | undefined

  constructor(sink: Sink, leases: AppliedLeases, takeovers: Takeovers) {
    this.sink = sink
    this.leases = leases
    this.takeovers = takeovers
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'phase':
        if (observation.phase === 'heal') this.healedMs = observation.atMs
        return
      case 'machine-stolen':
        this.stolen.add(observation.node)
        return
      case 'expulsions-known': {
        const { node, atMs, expulsions, kept } = observation
        // An expulsion is void if its issuer is out (ADR 0047). `expelled-silent` checks whom a node may keep.
        const subjects = expulsions.map(([, subject]) => subject).filter((peer) => !kept.includes(peer))
        this.knownMs.set(node, { atMs, subjects: new Set(subjects) })
        return
      }
      case 'role-changed':
        return this.roleChanged(observation)
      case 'took-over':
        for (const { leaseId, isRevoked } of observation.leases) if (isRevoked) this.revoked.add(leaseId)
        return
      case 'lease-revoked':
        this.revoked.add(observation.leaseId)
        return
      case 'lease-ended':
        if (observation.how === 'expired' && this.leases.isFirstApply(observation)) this.expired(observation)
        return
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private roleChanged({ node, role, atMs }: Observed<'role-changed'>): void {
    if (role === 'leader' && !this.stolen.has(node)) this.leader = { node, atMs }
    else if (this.leader?.node === node) this.leader = undefined
  }

  private expired({ node, leaseId, key, index, atMs }: Observed<'lease-ended'>): void {
    // Another log may have given the same number to another lease.
    const holder = this.leases.all(index).find((lease) => lease.leaseId === leaseId)?.holder
    const { leader, healedMs } = this
    if (holder === undefined || !this.stolen.has(holder) || this.revoked.has(leaseId)) return
    const known = leader && this.knownMs.get(leader.node)
    if (leader === undefined || healedMs === undefined || !known?.subjects.has(holder)) return
    // A stolen machine may go on with the log from before a takeover.
    if (this.takeovers.logOf(index) !== this.takeovers.logAt(leader.node)) return
    if (atMs - Math.max(leader.atMs, healedMs, known.atMs) < WITHIN_MS) return
    const message = `lease ${leaseId} of ${key} expires; ${leader.node} leads, and did not revoke it when ${holder} was expelled`
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
