import type { Logger, NodeId, PeerId } from '../../../base/index.ts'
import type { ProcessOwner } from '../../../exec/index.ts'
import type { NodeConfig } from '../../../node/config/index.ts'
import type { GpuManager, PeerAccessContext } from '../../../node/index.ts'
import type { RoleChecker } from '../../../node/roles/index.ts'
import type { Candidate } from '../../../placement/index.ts'
import type { MetaStore } from '../../../store/index.ts'
import type { StartContext } from './started/context.ts'

/** The parts of the node that the model proxy and the model servers use. */
export interface ModelsContext extends Omit<PeerAccessContext, 'remote'> {
  readonly self: NodeId
  readonly config: NodeConfig
  readonly logger: Logger
  readonly rights: RoleChecker
  readonly gpus: GpuManager
  readonly pollGpus: () => Promise<void>
  readonly ownerOf: (pid: number) => ProcessOwner
  /** All nodes of the mesh, this one included. */
  readonly nodes: () => readonly Candidate[]
  /** Resolves once the other machines have had time to connect after this node started. */
  readonly contacted: () => Promise<void>
  /** The field `models_version` of a node's record; `undefined` when it shares no models. */
  readonly versionAt: (peer: PeerId) => number | undefined
  /** Whether a machine can be woken once it has gone to sleep. */
  readonly isWakeable: (peer: PeerId) => boolean
  /** When the connection to a peer last ended. */
  readonly disconnectedAt: (peer: PeerId) => number | undefined
  readonly wake: (peer: PeerId) => void
  readonly meta: MetaStore
  readonly starts: StartContext
  readonly refreshRecord: () => void
  /** Keeps the machine awake until `request` has settled, and passes on its result or error. */
  readonly awakeDuring: (request: Promise<void>) => Promise<void>
}
