import type { Clock, Logger, PeerId } from '../../../base/index.ts'
import type { NodeConfig } from '../../../node/config/index.ts'
import type {
  AdminOrderSigner,
  EventSink,
  MemberRegistry,
  MeshNode,
  Scheduler,
  TaskIdGenerator,
} from '../../../node/index.ts'
import type { MetaStore } from '../../../store/index.ts'

/** The parts of the node that schedules use. */
export interface ScheduleContext {
  readonly self: PeerId
  readonly keys: AdminOrderSigner
  readonly config: NodeConfig
  readonly registry: MemberRegistry
  readonly meta: MetaStore
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly taskIds: TaskIdGenerator
  readonly events: EventSink
  readonly logger: Logger
  readonly node: MeshNode
}
