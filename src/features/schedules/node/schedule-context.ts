import type { Clock, Logger, PeerId } from '../../../base/index.ts'
import type { RaftCore } from '../../../raft/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import type { AuthorityClient } from '../../../node/authority/authority-client.ts'
import type { AuthorityDriver } from '../../../node/authority/authority-driver.ts'
import type { FeatureGate } from '../../../node/authority/feature-gate.ts'
import type { NodeConfig } from '../../../node/config/index.ts'
import type { EventSink } from '../../../node/events/node-events.ts'
import type { MembershipDriver } from '../../../node/members/membership-driver.ts'
import type { OrderKeys } from '../../../node/members/order-judge.ts'
import type { RosterBook } from '../../../node/members/roster-book.ts'
import type { Binder } from '../../../node/submitter/binder.ts'
import type { PlacementQueue } from '../../../node/submitter/placement-queue.ts'
import type { Submitter } from '../../../node/submitter/submitter.ts'
import type { TaskIds } from '../../../node/submitter/task-ids.ts'
import type { Scheduler } from '../../../node/transport/ports.ts'
import type { Rpc } from '../../../node/peers/rpc.ts'
import type { WallClocks } from '../../../node/transport/wall-clocks.ts'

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
