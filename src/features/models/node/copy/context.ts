import type { NodeId, PeerId } from '../../../../base/index.ts'
import type { AccessRuleContext } from '../../../../node/index.ts'
import type { FileTransfers } from '../../../files/index.ts'
import type { ModelsConfig } from '../../settings.ts'
import type { ModelsContext } from '../context.ts'

/** The parts of the node needed to copy models. Copying works without the proxy, and to a target that shares no models. */
export interface CopyContext extends ModelsContext, Pick<AccessRuleContext, 'remote'> {
  readonly files: () => FileTransfers
  readonly readConfig: () => ModelsConfig
  readonly isSharing: () => boolean
  /** Called after a model has arrived. Rescans the local servers, so that other machines see it at once. */
  readonly onReceived: () => void
  readonly names: () => readonly NodeId[]
  readonly peerOf: (name: string) => PeerId | undefined
}
