/** All routes of a façade, with their handlers. */

import type { Clock, Logger, UnixMs } from '../base/index.ts'
import { buildOpenApiDocument, LEGACY_ROUTES, ROUTES } from '../contract/index.ts'
import { type HttpAudit, withLegacyAudit } from './audited-handlers.ts'
import type { FacadeCredentials } from './authentication.ts'
import { createBootstrapHandler } from './bootstrap-handler.ts'
import type { Endpoint } from './endpoint.ts'
import { createEnrolEndpoint, type EnrolHandler } from './enrol-endpoint.ts'
import { createLeaseHandlers } from './lease-handlers.ts'
import { type LegacyHandlers, legacyEndpoint } from './legacy-endpoint.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { createAgentMessageHandlers } from './mail-handlers.ts'
import { type MetricsParts, metricsEndpoints } from './metrics-endpoints.ts'
import { createNodeRegistryHandlers, type RegistryOptions } from './registry-handlers.ts'
import type { TlsFiles } from './tls.ts'
import { createJoinCodeEndpoints, type JoinCodeHandler } from './words-endpoints.ts'

/** Settings of the legacy API. */
export interface LegacyOptions extends RegistryOptions {
  /** Largest body of a request, in bytes. */
  readonly bodyBytesMax: number
  /** The 32 bytes of the public key that verifies signed results. */
  readonly resultVerifyKey: Uint8Array | undefined
  /** When the bootstrap token expires. */
  readonly bootstrapExpiresUnixMs: UnixMs | undefined
}

interface LegacyParts extends FacadeCredentials {
  readonly mesh: LegacyMesh
  readonly options: LegacyOptions
  /** When absent, changes are not recorded. */
  readonly audit?: HttpAudit
}

export interface EndpointDependencies {
  readonly enrol: EnrolHandler
  /** When absent, machines cannot join with a three-word code. */
  readonly words?: JoinCodeHandler | undefined
  /** When absent, the legacy routes are disabled, and their paths are treated as unknown. */
  readonly legacy?: LegacyParts | undefined
  /** When absent, there are no routes for Prometheus. */
  readonly metrics?: MetricsParts | undefined
  /** When absent, the façade serves plain HTTP. */
  readonly tls?: TlsFiles | undefined
  readonly clock: Clock
  readonly logger: Logger
}

export function buildFacadeEndpoints(parts: EndpointDependencies): readonly Endpoint[] {
  const { words, legacy, metrics, tls, clock, logger } = parts
  const scheme = tls === undefined ? 'http' : 'https'
  const ofMetrics = metrics === undefined ? [] : metricsEndpoints({ ...metrics, scheme, clock, logger })
  const ofLegacy = legacy === undefined ? [] : [openApi, ...legacyEndpoints(legacy, clock, logger)]
  const ofWords = words === undefined ? [] : createJoinCodeEndpoints({ words, clock, logger })
  return [health, createEnrolEndpoint(parts), ...ofWords, ...ofMetrics, ...ofLegacy]
}

function legacyEndpoints(
  { mesh, options, secrets, audit }: LegacyParts,
  clock: Clock,
  logger: Logger,
): Endpoint[] {
  const { scopeId, bootstrapExpiresUnixMs: expiresUnixMs, bodyBytesMax } = options
  const plain: LegacyHandlers = {
    ...createNodeRegistryHandlers(mesh, options, clock),
    ...createAgentMessageHandlers(mesh, options.resultVerifyKey),
    ...createLeaseHandlers(mesh, clock),
    bootstrap: createBootstrapHandler(mesh, secrets, { scopeId, expiresUnixMs }, clock),
  }
  const handlers = audit === undefined ? plain : withLegacyAudit(plain, audit)
  const parts = { bodyBytesMax, logger }
  return Object.entries(LEGACY_ROUTES).map(([name, route]) =>
    legacyEndpoint(route, handlers[name as keyof LegacyHandlers], parts),
  )
}

/** Shared fields for unauthenticated endpoints whose handler cannot fail. */
const neverFails = { open: true, failure: () => ({ status: 500 }) } as const

const health: Endpoint = {
  ...neverFails,
  ...ROUTES.health,
  answer: () => ({ status: 200, type: 'text/plain; charset=utf-8', body: ROUTES.health.answerText }),
}

let document: string | undefined

const openApi: Endpoint = {
  ...neverFails,
  ...ROUTES.openapi,
  // The document is created at the first request, because few nodes are ever asked for it.
  answer: () => {
    document ??= JSON.stringify(buildOpenApiDocument())
    return { status: 200, type: 'application/json', body: document }
  },
}
