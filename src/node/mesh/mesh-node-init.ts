/** Everything that a node is composed of and that touches the world. */

import type { LogFeatures, SavedState } from '../../authority/index.ts'
import type { Clock, CodedError, LimitObstacle, Logger, Random } from '../../base/index.ts'
import type { NodeRecord } from '../../membership/index.ts'
import type { RaftOptions, SavedLog } from '../../raft/index.ts'
import type { NodeStores } from '../../store/index.ts'
import type { Audit } from '../audit/audit.ts'
import type { NodeConfig } from '../config/index.ts'
import type { EventSink } from '../events/node-events.ts'
import type { Identity, RecordSigner, SigningKey } from '../identity/index.ts'
import type { OrderKeys } from '../members/order-judge.ts'
import type { RosterBook } from '../members/roster-book.ts'
import type { TraitBook } from '../members/trait-book.ts'
import type { TaskIds } from '../submitter/task-ids.ts'
import type { ByteStreams, Scheduler, Transport } from '../transport/ports.ts'
import type { Executor, FunctionExecutor, TaskDevices } from '../worker/worker-context.ts'
import type { HookSet } from './hooks.ts'

export interface MeshNodeInit {
  /** The folder of the node's files, for messages to its owner. Absent in a simulation. */
  readonly dataDir?: string
  readonly identity: Identity
  readonly config: NodeConfig
  readonly stores: NodeStores
  readonly savedLog: SavedLog
  readonly savedState: SavedState
  readonly transport: Transport
  /** Absent in a simulation. */
  readonly streams?: ByteStreams
  /** Finds a TCP port for a command. Absent in a simulation. */
  readonly freePort?: () => Promise<number>
  readonly executor: Executor
  /** Absent in a simulation, which enforces no limits. */
  readonly limitObstacles?: readonly LimitObstacle[]
  /** Absent when no program embeds the node. */
  readonly functions?: FunctionExecutor
  /** Absent for a machine without GPUs. */
  readonly devices?: TaskDevices
  /** Features add to it after the node is constructed. */
  readonly hooks: HookSet
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly random: Random
  readonly taskIds: TaskIds
  /** Replaces the defaults. A simulation lets the log be cut after a few entries. */
  readonly raftOptions?: Partial<RaftOptions>
  /** Replaces the features of this version, so that tests can simulate other versions. */
  readonly features?: LogFeatures
  readonly logger: Logger
  readonly events: EventSink
  /** Absent in a simulation. */
  readonly audit?: Pick<Audit, 'record'>
  /** The number of this run of the node: higher than in every earlier run, and on disk. */
  readonly life: number
  /** Resolves when the higher number is on disk. */
  readonly keepLife: (life: number) => Promise<void>
  readonly recordSigner: RecordSigner
  readonly book: RosterBook
  /** Absent in a simulation. */
  readonly traits?: TraitBook
  readonly ownRecord: (runningTasks: number) => NodeRecord
  /** Replaces the identity's key, because a simulation has no keys. */
  readonly orderKeys?: OrderKeys
  /** `undefined` deletes it. */
  readonly keepRootKey: (rootKey: SigningKey | undefined) => Promise<void>
  /** Called when the node cannot go on: a store failed, or an invariant is broken. */
  readonly fatal: (error: CodedError) => void
}
