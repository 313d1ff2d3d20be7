/** The two routes for Prometheus. Local callers need no token. Remote callers do, because the metrics name tasks and machines. */
import { type Clock, type Logger, toCodedError } from '../base/index.ts'
import { isLoopback } from '../base/values/index.ts'
import { COMMON_ERROR_RESPONSES, ROUTES } from '../contract/index.ts'
import {
  type FacadeCredentials,
  hasConfiguredCredentials,
  isLocalhostOrIpHost,
  isProxiedRequest,
  RequestAuthenticator,
} from './authentication.ts'
import type { Endpoint, EndpointRequest } from './endpoint.ts'
import type { LegacyMesh } from './legacy-mesh.ts'
import { jsonReply, Refused, type Reply } from './reply.ts'

export interface MetricsHandler {
  /** @param node a node name, or `undefined` for this node. @throws CodedError when the node is unknown or unreachable */
  read(node: string | undefined): Promise<string>
  /** The names of all nodes to scrape with `read`. */
  targets(): readonly string[]
}

export interface MetricsParts extends FacadeCredentials {
  readonly handler: MetricsHandler
  readonly mesh: Pick<LegacyMesh, 'useOnce'>
}

export function metricsEndpoints(
  parts: MetricsParts & { readonly scheme: 'http' | 'https'; readonly clock: Clock; readonly logger: Logger },
): readonly Endpoint[] {
  const { handler, scheme, logger } = parts
  const authentication = new RequestAuthenticator(parts)
  const endpoint = (
    { method, path }: Pick<Endpoint, 'method' | 'path'>,
    answer: (call: EndpointRequest) => Promise<Reply> | Reply,
  ): Endpoint => ({
    method,
    path,
    // Skip the listener's authentication, because `admit` decides which callers need a token.
    open: true,
    failure: (thrown) => failure(thrown, logger),
    answer: async (call) => {
      await admit(call, path, parts, authentication)
      return await answer(call)
    },
  })
  return [
    endpoint(ROUTES.metrics, async ({ query }) => ({
      status: 200,
      type: 'text/plain; version=0.0.4; charset=utf-8',
      // Treat an empty `node` as absent: Prometheus sends one when a relabeling rule matches nothing.
      body: await handler.read(query.get('node') || undefined),
    })),
    endpoint(ROUTES.metricsTargets, ({ headers }) =>
      jsonReply(handler.targets().map((node) => targetOf(node, headers.host ?? 'localhost', scheme))),
    ),
  ]
}

/** Builds a scrape target for Prometheus's `http_sd_configs`. All nodes are scraped through the address that the discovery request used. */
const targetOf = (node: string, address: string, scheme: string) => ({
  targets: [address],
  labels: { instance: node, __param_node: node, __scheme__: scheme },
})

/** @throws Refused 401, 403 */
async function admit(
  call: EndpointRequest,
  path: string,
  credentials: FacadeCredentials,
  authentication: RequestAuthenticator,
): Promise<void> {
  const { remoteAddress, headers } = call
  const isOnLoopback = isLoopback(remoteAddress)
  const mayBeGuest = isOnLoopback && (await call.mayBeGuest())
  if (mayBeGuest && !hasConfiguredCredentials(credentials)) throw new Refused(COMMON_ERROR_RESPONSES.guest)
  const isHere =
    isOnLoopback && !mayBeGuest && !(hasConfiguredCredentials(credentials) && isProxiedRequest(headers))
  // The Host check stops DNS rebinding: a web page can reach loopback, but only under a foreign host name.
  if (isHere && isLocalhostOrIpHost(headers.host)) return
  if (!isHere && !hasConfiguredCredentials(credentials))
    throw new Refused(
      COMMON_ERROR_RESPONSES.unauthorized,
      ': set VOX_MESH_TOKEN on this node, and send the same text as a bearer token',
    )
  const { groups } = await authentication.callerOf(path, headers)
  if (!groups.has('worker'))
    throw new Refused(COMMON_ERROR_RESPONSES.unauthorized, ': this needs the mesh, admin or worker token')
}

/** Builds an error reply. The body is plain text for humans, because Prometheus reads only the status. */
function failure(thrown: unknown, logger: Logger): Reply {
  const { code, message, hint, httpStatus } = toCodedError(thrown)
  const type = 'text/plain; charset=utf-8'
  const headers = httpStatus === 503 ? { headers: ['retry-after', '1'] } : {}
  if (code !== 'internal') return { status: httpStatus, type, body: `${message}: ${hint}\n`, ...headers }
  logger.error({ err: thrown }, 'http handler failed')
  return { status: 500, type, body: COMMON_ERROR_RESPONSES.defect.sentence }
}
