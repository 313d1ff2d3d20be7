/**
 * A server takes over a group that has lost the majority of its voters for ever (ADR 0050). It begins a new log from its own
 * state, with itself as the only voter. The others follow it like any leader of a higher term, and get a snapshot.
 * `outdated-log.ts` tells how the new log is recognised.
 */
import { assert, type LogIndex, type PeerId, term } from '../base/index.ts'
import { NO_CONFIGURATION } from './configuration.ts'
import { encodeConfiguration } from './configuration-codec.ts'
import type { Snapshot } from './snapshot.ts'
import type { RaftState } from './state.ts'

export interface Takeover {
  /** The first index of the new log, which is also its first term (see `outdated-log.ts`). */
  readonly index: LogIndex
  readonly learners: readonly PeerId[]
  /** A snapshot of the state machine with all of this server's log applied, including uncommitted entries. */
  readonly data: Uint8Array
}

/** Builds the base of the new log in a takeover, with this server as the only voter. */
export function buildTakeoverLogBase(
  self: PeerId,
  index: LogIndex,
  learners: readonly PeerId[],
): Omit<Snapshot, 'data'> {
  const others = learners.filter((peer) => peer !== self).sort()
  const configuration = encodeConfiguration({ ...NO_CONFIGURATION, voters: [self], learners: others })
  return { index, term: term(index), configuration }
}

/** Replaces the log with a new one in which this server is the only voter. Once that is on disk, the server elects itself on its next tick. */
export function forceRaftTakeover(state: RaftState, { index, learners, data }: Takeover): void {
  assert(state.pendingSnapshot === undefined, 'no snapshot is being installed')
  state.becomeFollower(term(index), undefined)
  // Drop pending responses: they are addressed to leaders and candidates of the old group.
  state.messagesAfterPersist = []
  state.takeSnapshot({ ...buildTakeoverLogBase(state.self, index, learners), data })
}
