/**
 * Tracks which entries are committed, as the durable logs of the voters prove it. It trusts no node's own claim. This
 * is a model and no checker: for each advance of a commit index it tells what is *new* and whether a quorum holds it,
 * and `AcknowledgedDurable`, `LeaderCompleteness` and `StateMachineSafety` judge by that.
 *
 * Which configuration is in force? A server uses the newest configuration in its log (Raft §6). For the node that
 * commits, that is the newest one in its handed log or among the entries of its term on any disk, because a leader may
 * send an entry before it hands it to its own disk. If that configuration is joint and committed, the leader may have
 * appended C_new without being seen, so a majority of C_new suffices for later entries. That is safe: the winner of an
 * election after the joint entry was committed holds that entry, and needs a majority of C_new.
 *
 * Each log of the run is judged by itself (`takeovers.ts`). What the base of a later log stands for is committed by definition.
 */
import type { LogIndex, PeerId, Term } from '../../src/base/index.ts'
import type { EntryFact, Observation, Observed, Observer, VotersFact } from '../observation.ts'
import { REMEMBERED_ENTRIES_MAX, REMEMBERED_TERMS_MAX, RecentMap } from './checker.ts'
import { isQuorum, type NodeLogs, type PlacedConfiguration } from './node-logs.ts'
import type { Takeovers } from './takeovers.ts'

export interface CommittedEntry {
  readonly index: LogIndex
  readonly term: Term
  readonly digest: string
}

interface Role {
  readonly role: Observed<'role-changed'>['role']
  readonly term: Term
}

interface Progress {
  /** The highest committed index. */
  last: number
  /** For each term in which something was committed, the highest committed index. Both rise. */
  readonly reached: { term: Term; index: number }[]
}

export class Commitments implements Observer {
  private readonly logs: NodeLogs
  private readonly takeovers: Takeovers
  /** By the first index of the log. */
  private readonly progress = new Map<number, Progress>()
  private readonly entries = new RecentMap<number, CommittedEntry>(REMEMBERED_ENTRIES_MAX)
  private readonly roles = new Map<PeerId, Role>()
  /** The newest configuration among the entries of a term, on any disk. */
  private readonly newestOfTerm = new RecentMap<number, PlacedConfiguration>(REMEMBERED_TERMS_MAX)
  private someoneLed = false

  constructor(logs: NodeLogs, takeovers: Takeovers) {
    this.logs = logs
    this.takeovers = takeovers
  }

  /** The highest committed index of the log to which `index` belongs. */
  lastIndexOf(index: number): number {
    return this.progressOf(index).last
  }

  entryAt(index: number): CommittedEntry | undefined {
    return this.entries.get(index)
  }

  roleOf(node: PeerId): Role | undefined {
    return this.roles.get(node)
  }

  /** The highest index that a leader of a term before `term` committed in the same log. */
  committedBefore(term: Term): number {
    return this.progressOf(term).reached.findLast((one) => one.term < term)?.index ?? 0
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'life-began':
        this.roles.delete(observation.node)
        this.given(observation)
        return
      case 'life-ended':
        this.roles.delete(observation.node)
        return
      case 'role-changed':
        this.roles.set(observation.node, observation)
        if (observation.role === 'leader') this.someoneLed = true
        return
      case 'log-writing':
        for (const entry of observation.entries) this.recordConfiguration(entry)
        return
      case 'commit-advanced':
        this.commit(observation.node, observation.index)
        return
      default:
        return
    }
  }

  /**
   * The entry that a quorum holds at a new index, or `undefined` when no quorum of a configuration in force has one.
   */
  quorumEntry(node: PeerId, index: number): CommittedEntry | undefined {
    const candidates = this.configurationsInForce(node, index)
    for (const configuration of candidates) {
      const found = this.heldByQuorum(configuration, index)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** The configurations that `node` may use when it commits `index`, the newest first. */
  configurationsInForce(node: PeerId, index: number): readonly VotersFact[] {
    const handed = this.logs.of(node).handedConfiguration
    const role = this.roles.get(node)
    const sent = role === undefined ? undefined : this.newestOfTerm.get(role.term)
    const newest = sent !== undefined && sent.index > (handed?.index ?? -1) ? sent : handed
    if (newest === undefined) return []
    const { voters, votersOutgoing } = newest.configuration
    if (votersOutgoing.length === 0 || newest.index >= index) return [newest.configuration]
    return [newest.configuration, { voters, votersOutgoing: [] }]
  }

  private heldByQuorum(configuration: VotersFact, index: number): CommittedEntry | undefined {
    for (const peer of new Set([...configuration.voters, ...configuration.votersOutgoing])) {
      const entry = this.logs.of(peer).durable.entryAt(index)
      if (entry !== undefined && this.isOnQuorum(configuration, index, entry.term)) return entry
    }
    return undefined
  }

  /**
   * Whether a quorum has this index durably, as an entry of this term or below its base. A node that has gone on to a later
   * log counts with what it had before. So does a node whose disk was wiped, until it starts again: its acknowledgement may
   * still be in flight, and to the leader that equals a wipe just after the commit.
   */
  private isOnQuorum(configuration: VotersFact, index: number, term: Term): boolean {
    const holds = (peer: PeerId): boolean => {
      const { durable, former } = this.logs.of(peer)
      const isInLater = this.takeovers.logOf(durable.base.index) > this.takeovers.logOf(index)
      const log = isInLater && former !== undefined ? former : (this.logs.lostBy(peer) ?? durable)
      return index < log.base.index || log.termAt(index) === term
    }
    return isQuorum(configuration, holds)
  }

  private commit(node: PeerId, index: number): void {
    const progress = this.progressOf(index)
    if (index <= progress.last) return
    const term = this.roles.get(node)?.term
    for (let at = progress.last + 1; at <= index; at++) {
      const entry = this.quorumEntry(node, at) ?? this.logs.of(node).handed(at)
      if (entry !== undefined) this.remember(entry)
    }
    progress.last = index
    if (term !== undefined) reach(progress, term, index)
  }

  private progressOf(indexOrTerm: number): Progress {
    const log = this.takeovers.logOf(indexOrTerm)
    const known = this.progress.get(log)
    if (known !== undefined) return known
    const progress = { last: log, reached: [] }
    this.progress.set(log, progress)
    return progress
  }

  private remember(entry: EntryFact | CommittedEntry): void {
    const { index, term, digest } = entry
    this.entries.set(index, { index, term, digest })
  }

  /**
   * The log that a scope begins with (`populi init`) is committed by definition, because there was no leader before.
   */
  private given({ log }: Observed<'life-began'>): void {
    for (const entry of log.entries) this.recordConfiguration(entry)
    const commitIndex = log.hardState?.commitIndex ?? 0
    const progress = this.progressOf(0)
    if (this.someoneLed || commitIndex <= progress.last) return
    for (const entry of log.entries) if (entry.index <= commitIndex) this.remember(entry)
    progress.last = commitIndex
  }

  private recordConfiguration({ index, term, configuration }: EntryFact): void {
    if (configuration === undefined) return
    const known = this.newestOfTerm.get(term)
    if (known === undefined || known.index < index) this.newestOfTerm.set(term, { index, configuration })
  }
}

function reach({ reached }: Progress, term: Term, index: number): void {
  const newest = reached.at(-1)
  if (newest !== undefined && newest.term >= term) {
    newest.index = index
    return
  }
  reached.push({ term, index })
  if (reached.length > REMEMBERED_TERMS_MAX) reached.shift()
}
