/**
 * http: the HTTP server (the façade). It executes the routes of `contract/` and passes each request to the mesh. The only decisions made
 * here are which clients may call a route, and which requests are too large, too frequent or malformed.
 */

export { withEnrolAudit } from './audited-handlers.ts'
export { type FacadeCredentials, type FacadeSecrets, hasConfiguredCredentials } from './authentication.ts'
export { blake3Hex } from './blake3.ts'
export { ByteBudget } from './byte-budget.ts'
export { ConnectionLimiter } from './connections.ts'
export type { LegacyOptions } from './endpoints.ts'
export type { EnrolHandler } from './enrol-endpoint.ts'
export { createFacade, type Facade, type FacadeDependencies } from './facade.ts'
export { buildUsedTokenEntry } from './jwt.ts'
export type {
  ExecLease,
  LegacyMesh,
  LegacyNodeRecord,
  NewMessage,
  QueueStats,
  StoredMessage,
} from './legacy-mesh.ts'
export { toListenError } from './listen-error.ts'
export { buildDedupeKey } from './mail-handlers.ts'
export type { MetricsHandler, MetricsParts } from './metrics-endpoints.ts'
export { readBody } from './request-body.ts'
export { HTTP_SERVER_TIMEOUTS } from './server.ts'
export type { TlsFiles } from './tls.ts'
export type { JoinCodeHandler } from './words-endpoints.ts'
