/** Protocol names. Each contains the scope, so that two meshes on one machine cannot mix, and a version. */
import type { ScopeId } from '../base/index.ts'

/** The mesh's message protocols. Each has one long-lived stream per peer and direction. */
export const PROTOCOLS = ['raft', 'snapshot', 'rpc', 'task', 'membership'] as const
export type Protocol = (typeof PROTOCOLS)[number]

export const protocolName = (scope: ScopeId, protocol: Protocol): string => `/populi/${scope}/${protocol}/1`

export const byteStreamProtocol = (scope: ScopeId): string => `/populi/${scope}/bytes/1`

export const gossipTopic = (scope: ScopeId): string => `/populi/${scope}/gossip/1`

export const kadProtocol = (scope: ScopeId): string => `/populi/${scope}/kad/1`

/** libp2p's identify and ping extend this prefix to `/<prefix>/id/1.0.0` and `/<prefix>/ping/1.0.0`. */
export const libp2pProtocolPrefix = (scope: ScopeId): string => `populi/${scope}`
