/**
 * If a node has applied an entry at an index, no node ever applies a different one there (Raft figure 3). The same
 * entries lead to the same state. Entries are applied in order, once per incarnation, and only when they are committed. This
 * holds across restarts and snapshots, so the state that a disk or a snapshot has at an index is compared as well. A snapshot
 * never takes a node back, also not from the log of a takeover to an earlier one.
 */
import type { PeerId } from '../../src/base/index.ts'
import type { Observation, Observed } from '../observation.ts'
import { type Checker, REMEMBERED_ENTRIES_MAX, RecentMap, type Sink } from './checker.ts'
import type { Commitments } from './commitments.ts'

export class StateMachineSafety implements Checker {
  readonly name = 'state-machine-safety'
  private readonly sink: Sink
  private readonly commitments: Commitments
  private readonly entries = new RecentMap<number, { term: number; digest: string; by: PeerId }>(
    REMEMBERED_ENTRIES_MAX,
  )
  private readonly states = new RecentMap<number, { digest: string; by: PeerId }>(REMEMBERED_ENTRIES_MAX)
  private readonly appliedTo = new Map<PeerId, number>()

  constructor(sink: Sink, commitments: Commitments) {
    this.sink = sink
    this.commitments = commitments
  }

  observe(observation: Observation): void {
    switch (observation.type) {
      case 'life-began':
        this.appliedTo.set(observation.node, observation.appliedIndex)
        this.compareState(observation, observation.appliedIndex)
        return
      case 'snapshot-installed':
        this.installs(observation)
        this.compareState(observation, observation.base.index)
        return
      case 'entry-applied':
        this.applies(observation)
        this.compareState(observation, observation.entry.index)
        return
      default:
        return
    }
  }

  finish(): void {
    // All violations were reported when they happened.
  }

  private installs({ node, base, atMs }: Observed<'snapshot-installed'>): void {
    const before = this.appliedTo.get(node) ?? 0
    if (base.index < before)
      this.report(`goes back from ${before} to a snapshot at ${base.index}`, node, atMs)
    this.appliedTo.set(node, base.index)
  }

  private applies(observation: Observed<'entry-applied'>): void {
    const { node, atMs } = observation
    const { index, term, digest } = observation.entry
    const before = this.appliedTo.get(node) ?? 0
    if (index !== before + 1) this.report(`applies entry ${index} after ${before}`, node, atMs)
    this.appliedTo.set(node, index)
    if (index > this.commitments.lastIndexOf(index))
      this.report(`applies entry ${index}, which is not committed`, node, atMs)
    const committed = this.commitments.entryAt(index)
    if (committed !== undefined && (committed.term !== term || committed.digest !== digest))
      this.report(`applies an entry at ${index} that differs from the committed one`, node, atMs)
    const other = this.entries.get(index)
    if (other === undefined) this.entries.set(index, { term, digest, by: node })
    else if (other.term !== term || other.digest !== digest)
      this.report(
        `applies an entry at ${index} that differs from the one that ${other.by} applied`,
        node,
        atMs,
      )
  }

  private compareState(
    { node, atMs, stateDigest }: Observed<'life-began' | 'snapshot-installed' | 'entry-applied'>,
    index: number,
  ): void {
    if (stateDigest === undefined) return
    const other = this.states.get(index)
    if (other === undefined) this.states.set(index, { digest: stateDigest, by: node })
    else if (other.digest !== stateDigest)
      this.report(
        `its state at ${index} is ${stateDigest}, that of ${other.by} was ${other.digest}`,
        node,
        atMs,
      )
  }

  private report(message: string, node: PeerId, atMs: number): void {
    this.sink.violation({ checker: this.name, message, node, atMs })
  }
}
