/** The contract between the core and a feature: what a feature gets, and what it returns. */

import type { SettingsContributor } from '../base/values/index.ts'
import type { MeshNetwork } from '../net/index.ts'
import type { KeepAwake } from './awake/keep-awake.ts'
import type { FullNodeConfig } from './config/load-config.ts'
import type { Calls, ControlCallHandlers } from './control/call.ts'
import type { ControlDispatcher } from './control/control.ts'
import type { ExecutionParts } from './execution-parts.ts'
import type { ListenerManager } from './listening.ts'
import type { CoreControlHandlers } from './local/local-control.ts'
import type { PeerAddressDiscovery } from './members/address-discovery.ts'
import type { Hooks } from './mesh/hooks.ts'
import type { MeshNode } from './mesh/mesh-node.ts'
import type { MigrationContext, OpenNodeResources } from './open-node.ts'
import type { PeerAccessContext } from './policy/access-rules.ts'
import type { AllowedNetworks } from './policy/networks.ts'
import type { SwitchControl } from './policy/switch-control.ts'
import type { TaskOption, TaskOptionsProvider } from './task-options/index.ts'

export interface Host extends OpenNodeResources, ExecutionParts {
  readonly node: MeshNode
  readonly network: MeshNetwork
  readonly listening: ListenerManager
  readonly search: PeerAddressDiscovery
  readonly networks: AllowedNetworks
  readonly awake: Pick<KeepAwake, 'during' | 'hasBeenDenied'>
  readonly switchControl: SwitchControl
  /** Makes in-process control calls, which the audit log records under the given caller name. */
  readonly control: Omit<ControlDispatcher, 'add'>
  /** Direct calls for the node's own work, which bypass the audit log. */
  readonly core: Pick<
    CoreControlHandlers,
    'status' | 'problems' | 'nodes' | 'tasks' | 'run' | 'existing' | 'accepted' | 'submitHere'
  >
  readonly features: readonly NodeFeature[]
  readonly taskOptions: readonly TaskOption[]
  /** The URLs that the node announces for its HTTP server. Pass `listening` to get only those on which it actually listens. */
  readonly facadeUrls: (which?: 'listening') => readonly string[]
  /** Loads the configuration again, as at the start. */
  readonly readConfig: () => FullNodeConfig
  /** Registers a shutdown step. Steps run in reverse order, so one registered in a hook runs before the core stops, and one registered in `create` runs after. */
  readonly onStop: (step: () => void | Promise<void>) => void
  /** Returns another feature's service. Returns `undefined` while `create` is running, or if the node lacks that feature. */
  readonly use: <Service>(feature: NodeFeature<Calls, Service>) => Service | undefined
}

/** The result of a feature's `create`. */
export type FeatureParts<Of extends Calls = Record<never, never>, Service = unknown> = Hooks & {
  readonly handlers: ControlCallHandlers<Of>
  /** The API that this feature offers to other features, which get it with `host.use(feature)`. */
  readonly service?: Service | undefined
}

export interface NodeFeature<Of extends Calls = Calls, Service = unknown>
  extends SettingsContributor,
    TaskOptionsProvider {
  readonly name: string
  readonly calls: Of
  /** Loads the node-side code lazily, so that the CLI can import the feature without it. `create` must start nothing. */
  load(): Promise<{
    create(host: Host): FeatureParts<NoInfer<Of>, Service> | Promise<FeatureParts<NoInfer<Of>, Service>>
  }>
  /** Brings a data directory to today's format. It is called only for one that has another, before any feature is loaded. */
  migrate?(context: MigrationContext): Promise<void>
  /** Names the version of a peer whose greeting does not. */
  readonly guessVersion?: (libp2pProtocols: readonly string[]) => string
}

/** Collects the dependencies that a feature needs to serve requests from other machines and check their access. */
export const buildPeerContext = ({
  node,
  network,
  config,
  clock,
  scheduler,
  events,
  hooks,
}: Host): PeerAccessContext => ({
  clock,
  scheduler,
  events,
  rpc: node.rpc,
  streams: node.streams,
  transport: network,
  remote: config.remote,
  mayBeGuest: async (socket) => (await hooks.one('guests')?.mayBeGuest(socket)) === true,
  adminState: (peer) => node.orders.adminState(peer),
  nameOf: (peer) => node.orders.nameOf(peer) ?? peer,
})
