/**
 * Decides what nodes of different versions may send each other while a mesh is upgraded (ADR 0034). The leader proposes a
 * command that older versions cannot read only when every machine knows its feature. A machine that is too old for the
 * log gets no entries that it cannot read, and its requests fail with an error that says so.
 *
 * A node's record lists the features that it knows, but the record may date from before a downgrade. Therefore the answer
 * of the running process, which each peer gives when it connects, takes precedence.
 */

import {
  type AuthorityStateMachine,
  type ClientCommand,
  featureNeededByEntry,
  LOG_FEATURES,
  type LogFeatures,
} from '../../authority/index.ts'
import { CodedError, featureNameForOption, type PeerId } from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import type { Entry, RaftCore } from '../../raft/index.ts'
import type { MemberRegistry } from '../members/member-registry.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrdersDriver } from '../members/orders-driver.ts'
import type { PeerFeatureReport } from './introduction-messages.ts'

interface FeatureGateInit {
  readonly identity: { readonly peerId: PeerId }
  readonly features?: LogFeatures
  readonly registry: Pick<MemberRegistry, 'nameOf'>
}

/** The node components that `FeatureGate` reads. They are created after it. */
interface Mesh {
  readonly core: Pick<RaftCore, 'status'>
  readonly authority: { readonly machine: AuthorityStateMachine }
  readonly membership: Pick<MembershipDriver, 'member'>
  readonly orders: Pick<OrdersDriver, 'adminState'>
}

export class FeatureGate {
  private readonly features: LogFeatures
  private readonly self: PeerId
  private readonly registry: FeatureGateInit['registry']
  private readonly mesh: Mesh
  /** The versions that connected peers have reported. */
  private readonly reported = new Map<PeerId, PeerFeatureReport & { readonly known: ReadonlySet<string> }>()

  constructor(init: FeatureGateInit, mesh: Mesh) {
    this.features = init.features ?? LOG_FEATURES
    this.self = init.identity.peerId
    this.registry = init.registry
    this.mesh = mesh
  }

  /** The features that this node supports and those that its log uses, as reported to peers. */
  get own(): PeerFeatureReport {
    return { knows: [...this.features.known], uses: this.inUse() }
  }

  /** Records the version that `peer` reported. @param facts `undefined` when the connection has closed. */
  heard(peer: PeerId, facts: PeerFeatureReport | undefined): void {
    if (facts === undefined) this.reported.delete(peer)
    else this.reported.set(peer, { ...facts, known: new Set(facts.knows) })
  }

  /** Whether `peer` understands messages and entries that need `feature`. Callers must check before they send any. */
  knows(peer: PeerId, feature: string): boolean {
    return this.knownBy(peer).has(feature)
  }

  /** Whether `peer` is known to be too old for `feature`. False for a new machine that has not reported its features yet. */
  lacks(peer: PeerId, feature: string): boolean {
    const record = this.recordOf(peer)
    // Task-option features are listed only in the node record.
    if (feature.startsWith(featureNameForOption('')))
      return record !== undefined && !record.features?.includes(feature)
    return record !== undefined && !this.knows(peer, feature)
  }

  /** The feature that a `feature.enable` entry must turn on before `command` may be proposed, if any. */
  toEnableFor(command: ClientCommand): string | undefined {
    const feature = this.features.neededBy(command)
    return feature === undefined || this.inUse().includes(feature) ? undefined : feature
  }

  isKnownToAll(feature: string): boolean {
    return this.lacking(feature).length === 0
  }

  /** @throws CodedError `authority.feature_off` if any machine in the mesh does not support the feature. */
  refuseUnlessKnown(feature: string): void {
    const lacking = this.lacking(feature)
    if (lacking.length > 0) throw this.featureOff(feature, lacking)
  }

  /** Like `refuseUnlessKnown`, but ignores machines that have not reported their version. */
  refuseIfLacked(feature: string, among: readonly PeerId[] = this.machines(), shownAs = feature): void {
    const lacking = among.filter((peer) => this.lacks(peer, feature))
    if (lacking.length > 0) throw this.featureOff(shownAs, lacking)
  }

  /** Rejects a command locally if `leader` is too old to decode it. @throws CodedError `authority.feature_off` */
  refuseForOldLeader(leader: PeerId, command: ClientCommand): void {
    // A leader knows the features that the log uses, even if it has only just connected and reported none.
    const feature = this.toEnableFor(command)
    if (feature === undefined || this.knows(leader, feature)) return
    throw this.featureOff(feature, [...new Set([leader, ...this.lacking(feature)])])
  }

  /** Features that the log uses and `peer` does not know. If there are any, `peer` is too old to follow the log. */
  missingAt(peer: PeerId): readonly string[] {
    if (peer === this.self) return this.missingHere()
    return this.inUse().filter((feature) => !this.knows(peer, feature))
  }

  /** Whether `peer` can apply a snapshot of this node's state, and the entries after it. */
  canReadState(peer: PeerId): boolean {
    return this.missingAt(peer).length === 0
  }

  /** Whether `peer` can apply the entries. Each entry is checked, because `inUse` covers only the entries that this node has applied. */
  canRead(peer: PeerId, entries: readonly Entry[]): boolean {
    if (this.unknownTo(peer).length === 0) return true
    return entries.every(({ kind, data }) => {
      const needed = kind === 'command' ? featureNeededByEntry(data, this.features) : undefined
      return needed === undefined || this.knows(peer, needed)
    })
  }

  /** Throws if `peer` is too old for the log. A peer without a node record passes: it is a tool that follows no log. @throws CodedError `node.outdated` */
  refuseOutdated(peer: PeerId): void {
    const missing = this.missingAt(peer)
    if (missing.length > 0 && this.recordOf(peer) !== undefined) throw this.outdated(peer, missing)
  }

  /** Machines that are too old, for `populi status` and `populi doctor`. */
  warnings(): readonly CodedError[] {
    return this.machines().flatMap((peer) => {
      const isKnown = this.recordOf(peer) !== undefined
      const missing = isKnown ? this.missingAt(peer) : []
      return missing.length === 0 ? [] : [this.outdated(peer, missing)]
    })
  }

  private missingHere(): readonly string[] {
    const { outdatedBy } = this.mesh.authority.machine
    const used = [...this.reported.values()].flatMap(({ uses }) => uses)
    const missing = used.filter((feature) => !this.features.known.has(feature))
    return [...new Set([...(outdatedBy === undefined ? [] : [outdatedBy]), ...missing])]
  }

  private inUse(): readonly string[] {
    return this.mesh.authority.machine.features()
  }

  /** Features that this node supports and `peer` does not. */
  private unknownTo(peer: PeerId): readonly string[] {
    const known = this.knownBy(peer)
    return known === this.features.known
      ? []
      : [...this.features.known].filter((feature) => !known.has(feature))
  }

  private knownBy(peer: PeerId): ReadonlySet<string> {
    if (peer === this.self) return this.features.known
    return this.reported.get(peer)?.known ?? new Set(this.recordOf(peer)?.features)
  }

  /** All machines that follow the log or may do so again: every machine except the retired ones. */
  private machines(): readonly PeerId[] {
    const { core, authority } = this.mesh
    const { configuration } = core.status
    const admitted = authority.machine.roster().map(({ peer }) => peer)
    const all = new Set([this.self, ...admitted, ...configuration.voters, ...configuration.learners])
    return [...all].filter((peer) => !this.mesh.orders.adminState(peer).isRetired)
  }

  private lacking(feature: string): readonly PeerId[] {
    return this.machines().filter((peer) => !this.knows(peer, feature))
  }

  private featureOff(feature: string, lacking: readonly PeerId[]): CodedError {
    const nodes = lacking.map((peer) => this.describe(peer)).join(', ')
    return new CodedError('authority.feature_off', { feature, nodes })
  }

  /** Formats a peer for an error message, such as `attic (populi 0.1.0, off)`. */
  private describe(peer: PeerId): string {
    const { record, status } = this.mesh.membership.member(peer) ?? {}
    const version = record === undefined ? 'version unknown' : `populi ${record.version}`
    const isOnline = status === 'alive' || status === 'suspect'
    return `${this.registry.nameOf(peer)} (${version}${isOnline ? '' : ', off'})`
  }

  private outdated(peer: PeerId, missing: readonly string[]): CodedError {
    const version = this.recordOf(peer)?.version ?? 'of an unknown version'
    return new CodedError('node.outdated', {
      node: this.registry.nameOf(peer),
      version,
      features: missing.join(', '),
    })
  }

  private recordOf(peer: PeerId): NodeRecord | undefined {
    return this.mesh.membership.member(peer)?.record
  }
}
