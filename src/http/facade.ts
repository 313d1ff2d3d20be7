import { once } from 'node:events'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { assert, CodedError, LIMITS } from '../base/index.ts'
import { isLoopback } from '../base/values/index.ts'
import type { RouteName } from '../contract/index.ts'
import { assertPortFreeOnMacos } from '../os/index.ts'
import { hasConfiguredCredentials, RequestAuthenticator } from './authentication.ts'
import { ByteBudget } from './byte-budget.ts'
import { ConnectionLimiter } from './connections.ts'
import { HttpDispatcher, type HttpDispatcherDependencies } from './dispatcher.ts'
import { buildFacadeEndpoints, type EndpointDependencies } from './endpoints.ts'
import { toListenError } from './listen-error.ts'
import { listServerUrls } from './listen-urls.ts'
import { type Rate, RateLimit } from './rate-limit.ts'
import { createServer } from './server.ts'

export interface Facade {
  /**
   * Listens on one more address; port 0 takes any free port.
   *
   * @throws CodedError `net.port_in_use`, `net.address_absent`, `net.cannot_listen`, `http.no_secret`, `config.invalid`
   */
  listen(where: Where): Promise<void>
  /** Stops listening on `host`. Requests in progress may finish. */
  leave(host: string): void
  /** The URLs at which this server can be reached, best first. Empty if it is not listening. */
  urls(): readonly string[]
  /** Shuts down gracefully: requests in progress get up to `LIMITS.facadeStopMsMax` to finish, then all connections are closed. */
  close(): Promise<void>
}

interface Where {
  readonly host: string
  readonly port: number
  /** If no secret is configured, listen on this address without the legacy routes instead of failing. */
  readonly isLegacyOptional?: boolean
}

export interface FacadeDependencies extends EndpointDependencies {
  /** The rate limit per client. When absent, there is none. */
  readonly rate?: Rate | undefined
  /** Whether the client runs as the same OS user as the node. If set and no credential is configured, only such clients may use the legacy routes. */
  readonly isOwnAccount?: ((socket: Socket) => Promise<boolean>) | undefined
  /** Whether the caller may be a guest's task. Such a caller is refused unless it has credentials. */
  readonly mayBeGuest?: ((socket: Socket) => Promise<boolean>) | undefined
  /** Returns an error if this machine does not serve the route. When absent, all routes are served. */
  readonly refusal?: (route: RouteName) => CodedError | undefined
  /** Called for each request to a protected route, after authentication has succeeded. */
  readonly onRequest?: (route: RouteName, address: string) => void
  /** This machine's externally reachable addresses, best first. If omitted, `urls()` returns only loopback URLs. */
  readonly ownAddresses?: () => readonly string[]
}

/** Creates the HTTP server of a node. It starts nothing before `listen`. */
export function createFacade(parts: FacadeDependencies): Facade {
  return new HttpFacade(parts)
}

interface Running {
  readonly server: Server
  readonly listener: HttpDispatcher
  readonly port: number
}

class HttpFacade implements Facade {
  private readonly parts: FacadeDependencies
  /** Keyed by listen address. */
  private readonly running = new Map<string, Running>()
  private readonly shared: Pick<
    HttpDispatcherDependencies,
    'authentication' | 'rateLimit' | 'budget' | 'connections'
  >

  constructor(parts: FacadeDependencies) {
    this.parts = parts
    const { legacy, rate, clock, isOwnAccount, mayBeGuest } = parts
    this.shared = {
      authentication: legacy && new RequestAuthenticator({ ...legacy, clock, isOwnAccount, mayBeGuest }),
      rateLimit: rate && new RateLimit(clock, rate, LIMITS.facadeClientsMax),
      budget: new ByteBudget(LIMITS.facadeBodiesBytesMax),
      connections: new ConnectionLimiter(),
    }
  }

  async listen({ host, port, isLegacyOptional = false }: Where): Promise<void> {
    assert(!this.running.has(host), 'the façade listens once on each address')
    const { legacy, tls, clock, logger } = this.parts
    const isOpen = legacy !== undefined && !hasConfiguredCredentials(legacy) && !isLoopback(host)
    if (isOpen && !isLegacyOptional) throw new CodedError('http.no_secret', { address: `${host}:${port}` })
    const { connections } = this.shared
    const listener = new HttpDispatcher({
      ...this.shared,
      ...(isOpen && { authentication: undefined }),
      refusal: this.parts.refusal ?? (() => undefined),
      onRequest: this.parts.onRequest,
      mayBeGuest: this.parts.mayBeGuest,
      endpoints: buildFacadeEndpoints(isOpen ? { ...this.parts, legacy: undefined } : this.parts),
      logger,
    })
    const certificate = tls && new (await import('./tls.ts')).ReloadingTlsCertificate(tls, { clock, logger })
    const server = createServer({ listener, connections, certificate, logger })
    try {
      await assertPortFreeOnMacos(host, port)
      server.listen({ host, port })
      await once(server, 'listening')
    } catch (cause) {
      throw toListenError(cause, `${host}:${port}`, {
        port: '--facade-port',
        any: '--facade-host or --facade-port',
      })
    }
    server.on('error', (error) => logger.error({ err: error }, 'the façade failed'))
    const bound = server.address()
    assert(bound !== null && typeof bound === 'object', 'a server that listens on TCP has a port')
    this.running.set(host, { server, listener, port: bound.port })
  }

  leave(host: string): void {
    const running = this.running.get(host)
    this.running.delete(host)
    running?.listener.close()
    running?.server.close()
  }

  urls(): readonly string[] {
    const scheme = this.parts.tls === undefined ? 'http' : 'https'
    const own = this.parts.ownAddresses?.() ?? []
    return [...this.running]
      .flatMap(([host, { port }]) => listServerUrls(scheme, host, port, own))
      .sort((one, other) => rankOf(one) - rankOf(other))
  }

  async close(): Promise<void> {
    const all = [...this.running.values()]
    this.running.clear()
    await Promise.all(all.map(stop))
  }
}

const LOOPBACK_URL = /^https?:\/\/(127\.|\[::1\])/

/** Sort order of URLs: IPv4, IPv6, loopback. An invite holds only a few URLs, and one interface's IPv6 addresses could crowd out the rest. */
const rankOf = (url: string): number => (LOOPBACK_URL.test(url) ? 2 : Number(url.includes('[')))

async function stop({ server, listener }: Running): Promise<void> {
  listener.close()
  const closed = once(server, 'close')
  server.close()
  const force = setTimeout(() => server.closeAllConnections(), LIMITS.facadeStopMsMax)
  await closed
  clearTimeout(force)
}
