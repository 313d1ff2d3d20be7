import type { Clock, Logger, PeerId } from '../../base/index.ts'
import type { RaftCore } from '../../raft/index.ts'
import type { MetaStore } from '../../store/index.ts'
import type { AuthorityClient } from '../authority/authority-client.ts'
import type { AuthorityDriver } from '../authority/authority-driver.ts'
import type { FeatureGate } from '../authority/feature-gate.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventSink } from '../events/node-events.ts'
import type { MembershipDriver } from '../members/membership-driver.ts'
import type { OrderKeys } from '../members/order-judge.ts'
import type { RosterBook } from '../members/roster-book.ts'
import type { Binder } from '../submitter/binder.ts'
import type { PlacementQueue } from '../submitter/placement-queue.ts'
import type { Submitter } from '../submitter/submitter.ts'
import type { TaskIds } from '../submitter/task-ids.ts'
import type { Scheduler } from '../transport/ports.ts'
import type { Rpc } from '../peers/rpc.ts'
import type { WallClocks } from '../transport/wall-clocks.ts'

/** The parts of the node that schedules use. */
export interface ScheduleContext {
  readonly self: PeerId
  readonly keys: OrderKeys
  readonly config: NodeConfig
  readonly book: RosterBook
  readonly meta: MetaStore
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly taskIds: TaskIds
  readonly events: EventSink
  readonly logger: Logger
  readonly node: {
    readonly core: RaftCore
    readonly rpc: Rpc
    readonly authority: AuthorityDriver
    readonly client: AuthorityClient
    readonly features: Pick<FeatureGate, 'isKnownToAll'>
    readonly membership: MembershipDriver
    readonly queue: PlacementQueue
    readonly binder: Pick<Binder, 'isMajorityAway' | 'answers'>
    readonly submitter: Submitter
    readonly wallClocks: WallClocks
  }
}

export const nameOf = ({ book }: ScheduleContext, peer: PeerId): string => book.nodeIdOf(peer) ?? peer
