/**
 * Keeps the dashboard's port open on the interfaces that signed-in browsers or pending links use. No port is opened until the owner runs
 * `populi dashboard` (ADR 0057).
 */

import { isIPv6 } from 'node:net'
import { hostname } from 'node:os'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { invalidInput, LIMITS } from '../../../base/index.ts'
import { type OwnInterface, ownInterfaces } from '../../../net/interfaces/index.ts'
import type { ControlDispatcher } from '../../../node/control/index.ts'
import {
  fromJson,
  type Host,
  ListenerManager,
  type OpenNodeResources,
  type StopTimer,
} from '../../../node/index.ts'
import type { RoleGuard } from '../../../node/roles/index.ts'
import { findClientUid, PACKAGE_URL, SerialQueue } from '../../../os/index.ts'
import type { DashboardApiRequest, DashboardHttpServer } from '../http/index.ts'
import type { BrowserSessionView, BrowsersRequest, SignInLinkRequest, SignInLinkView } from '../spec.ts'
import { BrowserSessions, describeUserAgent } from './browsers.ts'
import { createMetricCaches } from './metric-cache.ts'
import { handleDashboardCall, PAGE_CONTROL_CALLS } from './page-calls.ts'

interface DashboardInit extends Pick<OpenNodeResources, 'clock' | 'scheduler' | 'logger' | 'audit'> {
  readonly dataDir: string
  readonly stores: { readonly meta: Pick<OpenNodeResources['stores']['meta'], 'get' | 'put'> }
  readonly identity: Pick<OpenNodeResources['identity'], 'nodeId'>
  readonly rights: RoleGuard
  readonly events: Pick<OpenNodeResources['events'], 'record'>
  /** While the switch `mesh` is off, the page is served on loopback only. */
  readonly isolation?: OpenNodeResources['isolation']
  readonly control: Pick<ControlDispatcher, 'as'>
  readonly search?: Pick<Host['search'], 'tailnet'>
  readonly interfaces?: () => readonly OwnInterface[]
}

const LOOPBACK = '127.0.0.1'
const FILES = new URL('dist/page/', PACKAGE_URL)
/** The delay after which an unused sign-in link has certainly expired. It has a margin, because timers can fire slightly early. */
const LINK_ENDED_MS = LIMITS.pageCodeMsMax + 1000

const signInSchema = z.object({ code: z.string() })

export class Dashboard {
  private readonly init: DashboardInit
  private readonly browsers: BrowserSessions
  private readonly metrics = createMetricCaches()
  private open: { readonly server: DashboardHttpServer; readonly port: number } | undefined
  private overlays: { readonly wanted: string; readonly listening: ListenerManager } | undefined
  private stopWaiting: StopTimer = () => undefined
  private readonly changes = new SerialQueue()

  constructor(init: DashboardInit) {
    this.init = init
    this.browsers = new BrowserSessions(init.stores.meta, init.clock, init.logger)
  }

  /** Starts listening if any browser is signed in. Never rejects, because a dashboard failure must not keep the node from starting. */
  async start(): Promise<void> {
    if (this.browsers.list().length === 0) return
    await this.inTurn(() => this.listen(undefined)).catch(this.warn)
    await this.updateListeners()
  }

  stop(): Promise<void> {
    return this.inTurn(async () => {
      this.stopWaiting()
      await this.overlays?.listening.stop()
      for (const host of this.open?.server.hosts ?? []) this.open?.server.leave(host)
      this.open = undefined
    })
  }

  link(request: SignInLinkRequest): Promise<SignInLinkView> {
    return this.inTurn(async () => {
      const host = request.on === undefined ? LOOPBACK : this.addressOf(request.on)
      const port = await this.listen(request.port)
      const code = this.browsers.newCode({ ...request, port })
      this.stopWaiting()
      this.stopWaiting = this.init.scheduler.after(LINK_ENDED_MS, () => void this.updateListeners())
      await this.followOverlays()
      const url = request.via ?? `${originOf(host, port)}/`
      return { url, link: `${url}#code=${code}`, port }
    })
  }

  async signedIn({ signOut }: BrowsersRequest): Promise<readonly BrowserSessionView[]> {
    if (signOut !== undefined) await this.browsers.signOut(signOut)
    await this.updateListeners()
    return this.browsers.list()
  }

  private async answer({ call, body, key, userAgent, socket }: DashboardApiRequest): Promise<object> {
    if (call === 'sign-in') {
      const { code } = fromJson(signInSchema, body, 'request')
      const visitor = { code, key, name: describeUserAgent(userAgent), account: () => findClientUid(socket) }
      return { key: await this.browsers.signIn(visitor) }
    }
    const browser = this.browsers.use(key)
    const { audit, clock, events, rights, identity } = this.init
    const who = `browser ${browser.id} (${browser.name})`
    const control = this.init.control.as(who, PAGE_CONTROL_CALLS)
    if (call !== 'sign-out')
      return handleDashboardCall(call, {
        control,
        rights,
        clock,
        events,
        browser,
        metrics: this.metrics,
        self: identity.nodeId,
        dataDir: this.init.dataDir,
        body,
      })
    await this.browsers.signOut(browser.id)
    audit.record({ who, action: 'page.sign_out', subject: `${browser.id}` })
    // Deferred, so that the response is sent before its listener closes.
    this.init.scheduler.after(0, () => void this.updateListeners())
    return {}
  }

  /** Listens on loopback. Falls back to any free port, unless a port was explicitly requested. */
  private async listen(asked: number | undefined): Promise<number> {
    if (this.open !== undefined && (asked ?? this.open.port) === this.open.port) return this.open.port
    const server = this.open?.server ?? (await this.createServer())
    const port = await server.listen(LOOPBACK, asked ?? this.browsers.port).catch((thrown: unknown) => {
      if (asked !== undefined) throw thrown
      return server.listen(LOOPBACK, 0)
    })
    this.open = { server, port }
    return port
  }

  private async createServer(): Promise<DashboardHttpServer> {
    const { DashboardHttpServer, readDashboardAssets } = await import('../http/index.ts')
    const server: DashboardHttpServer = new DashboardHttpServer({
      files: await readDashboardAssets(fileURLToPath(FILES)),
      origins: () => [
        ...[...server.hosts, ...this.ownNames(server.hosts)].map((host) =>
          originOf(host, this.open?.port ?? 0),
        ),
        ...this.browsers
          .accessRoutes()
          .flatMap(({ via }) => (via === undefined ? [] : [new URL(via).origin])),
      ],
      answer: (request) => this.answer(request),
      logger: this.init.logger,
    })
    return server
  }

  /** This machine's host names on an overlay network. They are safe to allow, because no external site can use them. */
  private ownNames(hosts: readonly string[]): readonly string[] {
    if (hosts.every((host) => host === LOOPBACK)) return []
    const { dnsName = '' } = this.init.search?.tailnet?.self ?? {}
    return [dnsName, dnsName.replace(/\..*/, ''), hostname(), this.init.identity.nodeId]
      .map((name) => name.toLowerCase())
      .filter((name) => /^[a-z][a-z\d.-]*$/.test(name) && URL.canParse(`http://${name}`))
  }

  /** Listens on exactly those overlay interfaces that signed-in browsers or pending links use. */
  private async followOverlays(): Promise<void> {
    if (this.open === undefined) return
    const { server, port } = this.open
    const peerOn = [...new Set(this.browsers.accessRoutes().flatMap(({ on }) => on ?? []))].sort()
    const wanted = [port, ...peerOn].join()
    if (wanted === this.overlays?.wanted) return
    await this.overlays?.listening.stop()
    this.overlays = undefined
    for (const host of server.hosts) if (host !== LOOPBACK) server.leave(host)
    if (peerOn.length === 0) return
    const listening = new ListenerManager({
      ...this.init,
      config: { peerOn, peerHost: LOOPBACK, facadeHost: LOOPBACK },
      interfaces: () => this.overlayInterfaces(),
    })
    const open = async (host: string): Promise<void> => void (await server.listen(host, port))
    await listening.add(
      { open, close: (host) => server.leave(host), isForThisMachineToo: true },
      { host: LOOPBACK },
    )
    listening.start()
    this.overlays = { wanted, listening }
  }

  /** The encrypted overlay interfaces. The dashboard has no TLS, so sign-in keys must not travel over any other network. */
  private overlayInterfaces(): readonly OwnInterface[] {
    return (this.init.interfaces ?? ownInterfaces)().filter(({ kind }) => kind === 'overlay')
  }

  private addressOf(name: string): string {
    const overlays = this.overlayInterfaces()
    const address = overlays.find((one) => one.name === name)?.addresses[0]
    if (address !== undefined) return address
    const here = overlays.map((one) => one.name).join(', ') || 'none'
    const accepts = `an interface of an encrypted network such as WireGuard or Tailscale (this machine has ${here})`
    throw invalidInput('--on', name, accepts)
  }

  private updateListeners(): Promise<void> {
    return this.inTurn(() => this.followOverlays()).catch(this.warn)
  }

  /** Serializes changes to the listeners. */
  private inTurn<Result>(change: () => Promise<Result>): Promise<Result> {
    return this.changes.run(change)
  }

  private readonly warn = (err: unknown): void => this.init.logger.warn({ err }, 'the page cannot be served')
}

const originOf = (host: string, port: number): string => `http://${isIPv6(host) ? `[${host}]` : host}:${port}`
