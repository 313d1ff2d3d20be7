/** Protocol names. Each contains the scope and the protocol number, so that neither two meshes nor two protocols can mix. */
import { PROTOCOL_NUMBER, type ScopeId } from '../base/index.ts'

/** The mesh's message protocols. Each has one long-lived stream per peer and direction. */
export const PROTOCOLS = ['raft', 'snapshot', 'rpc', 'task', 'membership'] as const
export type Protocol = (typeof PROTOCOLS)[number]

const buildName = (scope: ScopeId, subject: string): string =>
  `/populi/${scope}/${subject}/${PROTOCOL_NUMBER}`

export const protocolName = (scope: ScopeId, protocol: Protocol): string => buildName(scope, protocol)

export const byteStreamProtocol = (scope: ScopeId): string => buildName(scope, 'bytes')

export const gossipTopic = (scope: ScopeId): string => buildName(scope, 'gossip')

export const kadProtocol = (scope: ScopeId): string => buildName(scope, 'kad')

/** libp2p's identify push and ping extend this prefix, as in `/<prefix>/ping/1.0.0`. */
export const libp2pProtocolPrefix = (scope: ScopeId): string => `populi/${scope}/${PROTOCOL_NUMBER}`

/** Identify has no protocol number, because it carries the greeting. */
export const identifyProtocolPrefix = (scope: ScopeId): string => `populi/${scope}`
