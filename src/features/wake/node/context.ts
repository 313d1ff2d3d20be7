import type { Clock, Logger, PeerId } from '../../../base/index.ts'
import type { EventLog, MemberRegistry, MeshNode, Scheduler } from '../../../node/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import type { WakeSystem } from './system.ts'

/** The parts of the node that waking uses. */
export interface WakeContext {
  readonly self: PeerId
  readonly node: MeshNode
  readonly registry: MemberRegistry
  readonly meta: MetaStore
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly events: Pick<EventLog, 'record' | 'listen'>
  readonly logger: Logger
  readonly system: WakeSystem
}
