/**
 * Keeps connections open beyond those to neighbours: to the authority's Raft group, where votes and heartbeats must not wait for a dial,
 * and to this node's current workers and submitters, where a closed connection is the first sign of a failure.
 */
import type { PeerId } from '../../base/index.ts'
import type { RaftStatus } from '../../raft/index.ts'
import type { Scheduler, StopTimer, Transport } from './ports.ts'

/** How often the set of required connections is recomputed. A message to a newly required peer dials on demand until then. */
const POLL_MS = 1000
/** How long one poll keeps a connection open. It spans several polls, so that one missed poll closes no connection. */
const WANTED_MS = 5 * POLL_MS

interface RequiredConnectionsInit {
  readonly transport: Transport
  readonly scheduler: Scheduler
  /** One function per node component, returning the peers to which that component currently needs a connection. */
  readonly needs: readonly (() => Iterable<PeerId>)[]
}

export class RequiredConnections {
  private readonly init: RequiredConnectionsInit
  private cancel: StopTimer | undefined

  constructor(init: RequiredConnectionsInit) {
    this.init = init
  }

  start(): void {
    this.poll()
    this.cancel = this.init.scheduler.every(POLL_MS, () => this.poll())
  }

  stop(): void {
    this.cancel?.()
  }

  private poll(): void {
    const { transport, needs } = this.init
    for (const need of needs)
      for (const peer of need()) if (peer !== transport.self) transport.want(peer, WANTED_MS)
  }
}

/**
 * The Raft peers to stay connected to. The leader needs all. Voters need each other, because each may be the next leader. A learner needs
 * only the leader, and a new leader dials the learners itself.
 */
export function listRequiredRaftPeers(
  status: Pick<RaftStatus, 'role' | 'leader' | 'self' | 'configuration'>,
): Iterable<PeerId> {
  const { role, leader, self, configuration } = status
  const mayVote = [...configuration.voters, ...configuration.votersOutgoing]
  if (role === 'leader') return [...mayVote, ...configuration.learners]
  if (mayVote.includes(self)) return mayVote
  return leader === undefined ? [] : [leader]
}
