/**
 * The machines that are admitted to the mesh, as this node knows them. The connection gate and the dialler use this
 * registry. Each entry carries a credential, which is checked once when the entry arrives.
 *
 * Every admin can sign credentials, so an expelled one can sign some for machines that the mesh has never admitted. The
 * replicated state is therefore the truth (ADR 0047, ADR 0048). An entry that only another member has told counts, because a node
 * may be behind or follow no log. But the node does not pass it on, and drops it when that member is expelled. Entries of
 * expelled machines are kept, because their names and their orders still have to be understood.
 *
 * A node id belongs to the key that had it first. The authority admits no second one, so another entry with the same id
 * means that the root key was used without the authority, or that the authority's state was lost. Such a peer is
 * refused and named. A retired machine gives its node id up with a later credential for another one (ADR 0029).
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
import { nameAmong, nearest } from '../../base/values/index.ts'
import type { Expulsion } from '../../membership/index.ts'

/** The facts that a credential states about its holder. */
export interface Facts {
  readonly role: Role
  /** The later of two credentials holds. */
  readonly notBeforeUnixMs?: number
  /** Its holder belongs to the mesh until then. */
  readonly notAfterUnixMs?: number
  /** The same, if the invite has set it. */
  readonly endUnixMs?: UnixMs | undefined
  /** The machine that signed the credential. Absent: the root key did. */
  readonly issuer?: PeerId | undefined
}

interface MemberRegistryInit {
  /** Checks the signature of the credential, and that it names this peer and node. @throws CodedError `credential.invalid` */
  readonly verify: (entry: RosterEntry) => Facts
  /** Writes the whole roster to disk. */
  readonly save: (entries: readonly KeptEntry[]) => Promise<void>
  readonly logger: Logger
}

export interface KeptEntry extends RosterEntry {
  /** The member that told of the machine, as long as the replicated state here does not. */
  readonly toldBy?: PeerId | undefined
}

export class MemberRegistry {
  private readonly init: MemberRegistryInit
  private readonly entries = new Map<PeerId, RosterEntry>()
  private readonly facts = new Map<PeerId, Facts>()
  private readonly conflictListeners: ((refused: RosterEntry, holder: PeerId) => void)[] = []
  /** Peers that were refused because another peer has their node id. Each is reported once. */
  private readonly conflicts = new Set<PeerId>()
  private readonly listeners: ((added: readonly RosterEntry[]) => void)[] = []
  private readonly goneListeners: ((gone: readonly PeerId[]) => void)[] = []
  /** See `KeptEntry`. */
  private readonly toldBy = new Map<PeerId, PeerId>()
  private out: ReadonlySet<PeerId> = new Set()
  private expulsions: readonly Expulsion[] = []
  /** Machines that belonged to the mesh for a time that is over. */
  private ended: ReadonlySet<PeerId> = new Set()
  private hasRootKey = true
  private saving: Promise<void> = Promise.resolve()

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

  /** Whether more than the word of one member says that the peer was admitted. */
  isConfirmed(peer: PeerId): boolean {
    return this.isAdmitted(peer) && !this.toldBy.has(peer)
  }

  /**
   * What the peer may do, as its own credential says, even if it was expelled. `undefined`: the peer has no credential.
   */
  readonly roleOf = (peer: PeerId): Role | undefined => this.facts.get(peer)?.role

  /** Until when the peer belongs to the mesh, if its invite has set an end. */
  endOf(peer: PeerId): UnixMs | undefined {
    return this.facts.get(peer)?.endUnixMs
  }

  /** Whether the time of the peer in the mesh is over. */
  hasEnded(peer: PeerId): boolean {
    return this.ended.has(peer)
  }

  isAdmin(peer: PeerId): boolean {
    return this.roleOf(peer) === 'admin'
  }

  list(): readonly RosterEntry[] {
    return this.everyone().filter(({ peer }) => !this.isGone(peer))
  }

  /** Includes expelled machines. */
  everyone(): readonly RosterEntry[] {
    return [...this.entries.values()]
  }

  nodeIdOf(peer: PeerId): NodeId | undefined {
    const entry = this.entries.get(peer)
    return entry === undefined ? undefined : nodeId(entry.nodeId)
  }

  /** For messages. A stranger is named by its peer id. */
  nameOf(peer: PeerId): NodeId {
    return this.nodeIdOf(peer) ?? (peer as string as NodeId)
  }

  names(): readonly NodeId[] {
    return this.list().map((entry) => nodeId(entry.nodeId))
  }

  /** The machine whose name a person has typed. @throws CodedError `task.no_such_node` */
  find(typed: string): { readonly peer: PeerId; readonly nodeId: NodeId } {
    const peer = this.peerOf(nameAmong(typed, this.names()) ?? typed)
    if (peer === undefined) throw noSuchNode(typed, this.names())
    return { peer, nodeId: this.nameOf(peer) }
  }

  peerOf(node: string): PeerId | undefined {
    return this.list().find((entry) => entry.nodeId === node)?.peer
  }

  /** `listener` is called with entries that are new or have another node id, after they count. */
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
   * Adds the entries that are new and valid. An invalid one is logged and left out, whichever peer sent it.
   * @param toldBy the member that sent them; `undefined`: they come from the replicated state or from an enrolment.
   */
  add(candidates: readonly RosterEntry[], toldBy?: PeerId): void {
    // A message of a machine that was just expelled may still be under way.
    if (toldBy !== undefined && !(this.isAdmitted(toldBy) && this.isAdmin(toldBy))) return
    const added: RosterEntry[] = []
    for (const entry of candidates) {
      const known = this.entries.get(entry.peer)
      const isConfirmed = toldBy === undefined && this.toldBy.has(entry.peer)
      if (known === undefined ? this.entries.size >= LIMITS.rosterMax : !isConfirmed && isSame(known, entry))
        continue
      const facts = this.verified(entry, known)
      if (facts === undefined || (toldBy !== undefined && !this.mayBeTold(facts))) continue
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

  /**
   * Sets the machines that do not belong to the mesh, whatever their credentials say; replaces the former set.
   * @param expulsions the orders behind it.
   */
  expel(out: ReadonlySet<PeerId>, expulsions: readonly Expulsion[] = []): void {
    this.change(() => {
      this.out = out
      this.expulsions = expulsions
    })
  }

  /** Ends the membership of the machines whose time is over. The owner of the registry calls this again and again. */
  endTimes(now: UnixMs, self: PeerId): void {
    const ended = [...this.facts]
      .filter(
        ([peer, { notAfterUnixMs = Number.POSITIVE_INFINITY }]) => peer !== self && notAfterUnixMs <= now,
      )
      .map(([peer]) => peer)
    if (ended.length === this.ended.size && ended.every((peer) => this.ended.has(peer))) return
    this.change(() => {
      this.ended = new Set(ended)
    })
  }

  /**
   * The mesh uses no root key any more. What it has signed counts only if the replicated state has it, so that a stolen
   * root key admits nobody.
   */
  endRootKey(): void {
    if (!this.hasRootKey) return
    this.change(() => {
      this.hasRootKey = false
    })
  }

  /**
   * The leader asks this before it proposes an entry, because the replicated state decides who belongs to the mesh.
   * @throws CodedError `credential.invalid`
   */
  checkAdmission(entry: RosterEntry): void {
    const known = this.entries.get(entry.peer)
    if (known !== undefined && isSame(known, entry)) return
    const { issuer } = this.init.verify(entry)
    const isValid = issuer === undefined ? this.hasRootKey : this.isAdmitted(issuer) && this.isAdmin(issuer)
    if (isValid) return
    const reason = `${issuer === undefined ? 'the former root key' : 'a machine that is no admin'} has signed it`
    throw new CodedError('credential.invalid', { peer: entry.nodeId, reason })
  }

  private isGone(peer: PeerId): boolean {
    return this.out.has(peer) || this.ended.has(peer)
  }

  /** Whether an entry counts that only a member has told of. A new machine may not know the issuer yet. */
  private mayBeTold({ issuer }: Facts): boolean {
    return issuer === undefined ? this.hasRootKey : (this.roleOf(issuer) ?? 'admin') === 'admin'
  }

  /** @param work changes who belongs to the mesh. */
  private change(work: () => void): void {
    const before = this.list().map(({ peer }) => peer)
    work()
    this.dropUntold()
    const gone = before.filter((peer) => !this.isAdmitted(peer))
    const back = this.list().filter(({ peer }) => !before.includes(peer))
    if (gone.length > 0) for (const listener of this.goneListeners) listener(gone)
    if (back.length > 0) this.tellAdded(back)
  }

  /** Resolves when everything added so far is on disk. */
  saved(): Promise<void> {
    return this.saving
  }

  private tellAdded(added: readonly RosterEntry[]): void {
    for (const listener of this.listeners) listener(added)
  }

  /** @param known the present entry of the same peer. @returns `undefined` when it stays. */
  private verified(entry: RosterEntry, known: RosterEntry | undefined): Facts | undefined {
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

  /** Drops the machines that only an expelled machine has told of, and then those that only these have told of. */
  private dropUntold(): void {
    const size = this.entries.size
    const tellers = new Map(this.toldBy)
    for (let isDropping = true; isDropping; ) {
      isDropping = false
      for (const [peer, teller] of this.toldBy) {
        const facts = this.facts.get(peer)
        const isBelieved =
          this.isAdmitted(teller) || (this.isKnown(teller) && outlastsTeller(peer, tellers, this.expulsions))
        if (isBelieved && facts !== undefined && this.mayBeTold(facts)) continue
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
    this.saving = this.saving
      .then(() => this.init.save(this.everyone().map((entry) => this.kept(entry))))
      .catch((error: unknown) => this.init.logger.error({ err: error }, 'the roster could not be saved'))
  }

  private kept(entry: RosterEntry): KeptEntry {
    const toldBy = this.toldBy.get(entry.peer)
    return toldBy === undefined ? entry : { ...entry, toldBy }
  }
}

const isSame = (one: RosterEntry, other: RosterEntry): boolean =>
  one.nodeId === other.nodeId && Buffer.compare(one.statement, other.statement) === 0

export function noSuchNode(node: string, known: readonly string[]): CodedError {
  const meant = nearest(node, known)
  return new CodedError('task.no_such_node', { node, ...(meant === undefined ? {} : { meant }) })
}

/** For each machine that is not confirmed, the member that told of it. */
type Tellers = ReadonlyMap<PeerId, PeerId>

/**
 * Decides whether a machine that a former member has told of stays in the roster (ADR 0047).
 * A worker may know all remaining admins only from the machine that is gone. So they stay if that machine has left by itself. A machine
 * also stays if the expulsion rests on it, because dropping it would bring the expelled one back.
 */
function outlastsTeller(peer: PeerId, tellers: Tellers, expulsions: readonly Expulsion[]): boolean {
  const teller = tellers.get(peer)
  const issuers = expulsions.flatMap(({ issuer, subject }) => (subject === teller ? [issuer] : []))
  if (teller === undefined || issuers.length === 0) return false
  const chains = issuers.filter((issuer) => issuer !== teller).map((issuer) => chainOf(issuer, tellers))
  if (chains.length === 0) return true
  return chains.every((chain) => chain.has(teller)) && chains.some((chain) => chain.has(peer))
}

/** The machine, the member that told of it, the member that told of that one, and so on. */
function chainOf(peer: PeerId, tellers: Tellers): ReadonlySet<PeerId> {
  const chain = new Set([peer])
  for (const link of chain) chain.add(tellers.get(link) ?? link)
  return chain
}
