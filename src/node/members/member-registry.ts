/**
 * This node's view of the machines admitted to the mesh, used by the connection gate and the dialler. Each entry carries a credential,
 * which is verified once on arrival.
 *
 * Every admin can sign credentials, so an expelled admin can sign some for machines that the mesh never admitted. The replicated state is
 * therefore the source of truth (ADR 0047, ADR 0048). An unconfirmed entry, one that only a peer has reported, is accepted because this
 * node may lag or follow no log. But it is not forwarded, and it is dropped when the reporting peer is expelled. Entries of expelled
 * machines are kept, so that their names and orders can still be resolved.
 *
 * A node id belongs to the first key that had it. The authority admits no duplicate, so a second entry with the same id means that an
 * admin's key was used without the authority, or that the authority's state was lost. Such a peer is refused and reported. A retired machine
 * releases its node id through a later credential with a different id (ADR 0029).
 */

import type { RosterEntry } from '../../authority/index.ts'
import {
  CodedError,
  LIMITS,
  type Logger,
  type NodeId,
  nodeId,
  type PeerId,
  type Role,
  type UnixMs,
} from '../../base/index.ts'
import { findClosestWord, findMatchingName } from '../../base/values/index.ts'
import type { Expulsion } from '../../membership/index.ts'
import { SerialQueue } from '../../os/index.ts'

/** The facts that a credential states about its holder. */
export interface CredentialFacts {
  readonly role: Role
  /** When the credential becomes valid. If a peer has two credentials, the one with the later time wins. */
  readonly notBeforeUnixMs?: number
  /** The expiry, set only if the invite limited the duration of the membership. */
  readonly endUnixMs?: UnixMs | undefined
  /** The machine that signed the credential. Absent if the root key signed it. */
  readonly issuer?: PeerId | undefined
}

interface MemberRegistryInit {
  /** Checks the signature of the credential, and that it names this peer and node. @throws CodedError `credential.invalid` */
  readonly verify: (entry: RosterEntry) => CredentialFacts
  /** Writes the whole roster to disk. */
  readonly save: (entries: readonly StoredRosterEntry[]) => Promise<void>
  readonly logger: Logger
}

export interface StoredRosterEntry extends RosterEntry {
  /** The peer that reported this entry. Cleared once the local replicated state confirms the entry. */
  readonly toldBy?: PeerId | undefined
}

export class MemberRegistry {
  private readonly init: MemberRegistryInit
  private readonly entries = new Map<PeerId, RosterEntry>()
  private readonly facts = new Map<PeerId, CredentialFacts>()
  private readonly conflictListeners: ((refused: RosterEntry, holder: PeerId) => void)[] = []
  /** Peers that were refused because another peer has their node id. Each is reported once. */
  private readonly conflicts = new Set<PeerId>()
  private readonly listeners: ((added: readonly RosterEntry[]) => void)[] = []
  private readonly goneListeners: ((gone: readonly PeerId[]) => void)[] = []
  /** Maps each unconfirmed peer to the peer that reported it (see `StoredRosterEntry.toldBy`). */
  private readonly toldBy = new Map<PeerId, PeerId>()
  private out: ReadonlySet<PeerId> = new Set()
  private expulsions: readonly Expulsion[] = []
  /** Machines whose time-limited membership has expired. */
  private ended: ReadonlySet<PeerId> = new Set()
  private readonly writes = new SerialQueue()

  constructor(init: MemberRegistryInit) {
    this.init = init
  }

  isAdmitted(peer: PeerId): boolean {
    return this.entries.has(peer) && !this.isGone(peer)
  }

  /** Whether the peer has a credential, even if it was expelled. */
  isKnown(peer: PeerId): boolean {
    return this.entries.has(peer)
  }

  /** Whether the peer's admission is known from the replicated state or an enrolment, not just from another peer's report. */
  isConfirmed(peer: PeerId): boolean {
    return this.isAdmitted(peer) && !this.toldBy.has(peer)
  }

  /** The role in the peer's credential, even if the peer was expelled. `undefined`: the peer has no credential. */
  readonly roleOf = (peer: PeerId): Role | undefined => this.facts.get(peer)?.role

  /** When the peer's membership expires, if its invite limited the duration. */
  endOf(peer: PeerId): UnixMs | undefined {
    return this.facts.get(peer)?.endUnixMs
  }

  /** Whether the peer's membership has expired. */
  hasEnded(peer: PeerId): boolean {
    return this.ended.has(peer)
  }

  isAdmin(peer: PeerId): boolean {
    return this.roleOf(peer) === 'admin'
  }

  list(): readonly RosterEntry[] {
    return this.everyone().filter(({ peer }) => !this.isGone(peer))
  }

  /** Returns all roster entries, including expelled and expired machines, which `list` omits. */
  everyone(): readonly RosterEntry[] {
    return [...this.entries.values()]
  }

  nodeIdOf(peer: PeerId): NodeId | undefined {
    const entry = this.entries.get(peer)
    return entry === undefined ? undefined : nodeId(entry.nodeId)
  }

  /** The name to show in messages. Falls back to the peer id for an unknown peer. */
  nameOf(peer: PeerId): NodeId {
    return this.nodeIdOf(peer) ?? (peer as string as NodeId)
  }

  names(): readonly NodeId[] {
    return this.list().map((entry) => nodeId(entry.nodeId))
  }

  /** Resolves a machine name that the user entered. @throws CodedError `task.no_such_node` */
  find(typed: string): { readonly peer: PeerId; readonly nodeId: NodeId } {
    const peer = this.peerOf(findMatchingName(typed, this.names()) ?? typed)
    if (peer === undefined) throw createNoSuchNodeError(typed, this.names())
    return { peer, nodeId: this.nameOf(peer) }
  }

  peerOf(node: string): PeerId | undefined {
    return this.list().find((entry) => entry.nodeId === node)?.peer
  }

  /** `listener` is called with new or renamed entries, after the registry has been updated. */
  onAdded(listener: (added: readonly RosterEntry[]) => void): void {
    this.listeners.push(listener)
  }

  /** `listener` is called with peers that are not admitted any more. */
  onGone(listener: (gone: readonly PeerId[]) => void): void {
    this.goneListeners.push(listener)
  }

  /** `listener` is called once for each peer that is refused because `holder` has its node id. */
  onConflict(listener: (refused: RosterEntry, holder: PeerId) => void): void {
    this.conflictListeners.push(listener)
  }

  /**
   * Adds the entries that are new and valid. Invalid ones are logged and skipped.
   * @param toldBy the peer that sent the entries, or `undefined` if they come from the replicated state or an enrolment.
   */
  add(candidates: readonly RosterEntry[], toldBy?: PeerId): void {
    // Accept entries only from current admins. A message from a machine that was just expelled may still arrive.
    if (toldBy !== undefined && !(this.isAdmitted(toldBy) && this.isAdmin(toldBy))) return
    const added: RosterEntry[] = []
    for (const entry of candidates) {
      const known = this.entries.get(entry.peer)
      const isConfirmed = toldBy === undefined && this.toldBy.has(entry.peer)
      if (known === undefined ? this.entries.size >= LIMITS.rosterMax : !isConfirmed && isSame(known, entry))
        continue
      const facts = this.verified(entry, known)
      if (facts === undefined || (toldBy !== undefined && !this.acceptsUnconfirmed(facts))) continue
      const holder = this.peerOf(entry.nodeId)
      if (holder !== undefined && holder !== entry.peer) {
        this.refuseSecond(entry, holder)
        continue
      }
      this.entries.set(entry.peer, entry)
      this.facts.set(entry.peer, facts)
      if (toldBy === undefined) this.toldBy.delete(entry.peer)
      else this.toldBy.set(entry.peer, toldBy)
      added.push(entry)
    }
    if (added.length === 0) return
    this.save()
    this.tellAdded(added)
  }

  /** Replaces the set of machines that are excluded regardless of their credentials. @param expulsions the orders that exclude them. */
  expel(out: ReadonlySet<PeerId>, expulsions: readonly Expulsion[] = []): void {
    this.change(() => {
      this.out = out
      this.expulsions = expulsions
    })
  }

  /**
   * Ends the memberships that an invite has limited. Must be called periodically.
   * @param confirmedNow must have passed the end too, because ending a membership stops its tasks. It readmits nobody.
   */
  endTimes(now: UnixMs, self: PeerId, confirmedNow = (): UnixMs => now): void {
    const ended = [...this.facts]
      .filter(
        ([peer, { endUnixMs = Number.POSITIVE_INFINITY }]) =>
          peer !== self && endUnixMs <= now && (this.ended.has(peer) || endUnixMs <= confirmedNow()),
      )
      .map(([peer]) => peer)
    if (ended.length === this.ended.size && ended.every((peer) => this.ended.has(peer))) return
    this.change(() => {
      this.ended = new Set(ended)
    })
  }

  /** The leader calls this before it proposes a roster entry, because the replicated state defines membership. @throws CodedError `credential.invalid` */
  checkAdmission(entry: RosterEntry): void {
    const known = this.entries.get(entry.peer)
    if (known !== undefined && isSame(known, entry)) return
    const { issuer } = this.init.verify(entry)
    if (issuer !== undefined && this.isAdmitted(issuer) && this.isAdmin(issuer)) return
    const reason = `${issuer === undefined ? 'the root key' : 'a machine that is no admin'} has signed it`
    throw new CodedError('credential.invalid', { peer: entry.nodeId, reason })
  }

  private isGone(peer: PeerId): boolean {
    return this.out.has(peer) || this.ended.has(peer)
  }

  /** Whether to accept an entry that only a peer has reported. An unknown issuer is accepted, since a new machine may not know all admins yet. */
  private acceptsUnconfirmed({ issuer }: CredentialFacts): boolean {
    return issuer === undefined || (this.roleOf(issuer) ?? 'admin') === 'admin'
  }

  /** Applies a membership change, drops entries that are no longer trusted and notifies the listeners. @param work makes the change. */
  private change(work: () => void): void {
    const before = this.list().map(({ peer }) => peer)
    work()
    this.dropUntrusted()
    const gone = before.filter((peer) => !this.isAdmitted(peer))
    const back = this.list().filter(({ peer }) => !before.includes(peer))
    if (gone.length > 0) for (const listener of this.goneListeners) listener(gone)
    if (back.length > 0) this.tellAdded(back)
  }

  /** Resolves when everything added so far is on disk. */
  saved(): Promise<void> {
    return this.writes.settled
  }

  private tellAdded(added: readonly RosterEntry[]): void {
    for (const listener of this.listeners) listener(added)
  }

  /** @param known the current entry of the same peer. @returns `undefined` if `entry` is invalid or superseded by `known`. */
  private verified(entry: RosterEntry, known: RosterEntry | undefined): CredentialFacts | undefined {
    try {
      const facts = this.init.verify(entry)
      const isOlder =
        known !== undefined &&
        !isSame(known, entry) &&
        (facts.notBeforeUnixMs ?? 0) <= (this.facts.get(entry.peer)?.notBeforeUnixMs ?? 0)
      return isOlder ? undefined : facts
    } catch (thrown) {
      if (!(thrown instanceof CodedError)) throw thrown
      this.init.logger.warn({ peer: entry.peer, err: thrown }, 'roster entry refused')
      return undefined
    }
  }

  /** Drops unconfirmed entries that were reported by an expelled machine, directly or transitively. */
  private dropUntrusted(): void {
    const size = this.entries.size
    const reporters = new Map(this.toldBy)
    for (let isDropping = true; isDropping;) {
      isDropping = false
      for (const [peer, reporter] of this.toldBy) {
        const facts = this.facts.get(peer)
        const isBelieved =
          this.isAdmitted(reporter) ||
          (this.isKnown(reporter) && outlastsReporter(peer, reporters, this.expulsions))
        if (isBelieved && facts !== undefined && this.acceptsUnconfirmed(facts)) continue
        this.drop(peer)
        isDropping = true
      }
    }
    if (this.entries.size < size) this.save()
  }

  private drop(peer: PeerId): void {
    this.toldBy.delete(peer)
    this.entries.delete(peer)
    this.facts.delete(peer)
  }

  private refuseSecond(entry: RosterEntry, holder: PeerId): void {
    if (this.conflicts.has(entry.peer) || this.conflicts.size >= LIMITS.rosterMax) return
    this.conflicts.add(entry.peer)
    const error = new CodedError('enrol.node_id_taken', { node: entry.nodeId })
    this.init.logger.warn(
      { peer: entry.peer, holder, err: error },
      'a second machine with the same node id was refused',
    )
    for (const listener of this.conflictListeners) listener(entry, holder)
  }

  private save(): void {
    void this.writes
      .run(() => this.init.save(this.everyone().map((entry) => this.kept(entry))))
      .catch((error: unknown) => this.init.logger.error({ err: error }, 'the roster could not be saved'))
  }

  private kept(entry: RosterEntry): StoredRosterEntry {
    const toldBy = this.toldBy.get(entry.peer)
    return toldBy === undefined ? entry : { ...entry, toldBy }
  }
}

const isSame = (one: RosterEntry, other: RosterEntry): boolean =>
  one.nodeId === other.nodeId && Buffer.compare(one.statement, other.statement) === 0

export function createNoSuchNodeError(node: string, known: readonly string[]): CodedError {
  const meant = findClosestWord(node, known)
  return new CodedError('task.no_such_node', { node, ...(meant === undefined ? {} : { meant }) })
}

/** For each unconfirmed machine, the peer that reported it. */
type Reporters = ReadonlyMap<PeerId, PeerId>

/**
 * Whether an unconfirmed machine stays in the roster after the peer that reported it is gone (ADR 0047). The machine stays if the
 * reporter left voluntarily, because a worker may know all remaining admins only through the reporter. The machine also stays if
 * dropping it would void the reporter's expulsion and so readmit the reporter.
 */
function outlastsReporter(peer: PeerId, reporters: Reporters, expulsions: readonly Expulsion[]): boolean {
  const reporter = reporters.get(peer)
  const issuers = expulsions.flatMap(({ issuer, subject }) => (subject === reporter ? [issuer] : []))
  if (reporter === undefined || issuers.length === 0) return false
  const chains = issuers.filter((issuer) => issuer !== reporter).map((issuer) => chainOf(issuer, reporters))
  if (chains.length === 0) return true
  return chains.every((chain) => chain.has(reporter)) && chains.some((chain) => chain.has(peer))
}

/** Returns `peer`, the peer that reported it, the peer that reported that reporter, and so on. */
function chainOf(peer: PeerId, reporters: Reporters): ReadonlySet<PeerId> {
  const chain = new Set([peer])
  for (const link of chain) chain.add(reporters.get(link) ?? link)
  return chain
}
