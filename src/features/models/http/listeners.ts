/** The listening sockets of the proxy. They can change while requests are open. */
import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { CodedError, LIMITS } from '../../../base/index.ts'
import { isLoopback, splitHostPort } from '../../../base/values/index.ts'
import { assertPortFreeOnMacos } from '../../../os/index.ts'

type Handler = (request: IncomingMessage, response: ServerResponse, isOnLoopback: boolean) => void

/** Longer than the idle timeout of clients, so that the server never closes a connection just as a client reuses it. */
const KEEP_ALIVE_MS = 120_000
/** How long a client has to read its last response after the proxy is closed. */
const CLOSE_GRACE_MS = 3000

const LISTEN_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another program uses the port',
  EADDRNOTAVAIL: 'this machine does not have that address',
  EACCES: 'the account of the node may not open the port',
}

interface Opened {
  readonly port: number
  /** The HTTP servers bound for this address. Empty if a wildcard listener on the same port already covers it. */
  readonly servers: readonly Server[]
}

export class ModelProxyListeners {
  /** One error for each address that could not be opened. */
  failures: readonly CodedError[] = []
  private readonly handler: Handler
  private addresses: readonly string[] = []
  private readonly opened = new Map<string, Opened>()
  private readonly connections = new Set<Socket>()
  private readonly closing = new WeakSet<Socket>()

  constructor(handler: Handler) {
    this.handler = handler
  }

  get urls(): readonly string[] {
    return this.addresses.flatMap((address) => {
      const port = this.opened.get(address)?.port
      return port === undefined ? [] : `http://${address.replace(/\d+$/, String(port))}`
    })
  }

  /**
   * Opens the addresses that are not open yet, and closes all others. Calls must not overlap.
   * @param addresses such as `127.0.0.1:9849`.
   */
  async follow(addresses: readonly string[], hasToken: boolean): Promise<void> {
    const wanted = addresses.filter((address) => hasToken || isLoopback(splitHostPort(address).host))
    const changed = [...wanted, ...this.opened.keys()].filter(
      (one) => wanted.includes(one) !== this.addresses.includes(one),
    )
    // Reopen all listeners on a changed port, because a wildcard and a specific address cannot both bind it.
    const ports = changed.map(portOf).filter((port) => port !== 0)
    for (const address of this.opened.keys())
      if (!wanted.includes(address) || ports.includes(portOf(address))) this.release(address)
    this.addresses = wanted
    const failures = addresses
      .filter((address) => !wanted.includes(address))
      .map((address) => refusal(address, 'an address beyond loopback needs the variable POPULI_MODELS_TOKEN'))
    for (const address of wanted.toSorted((one, other) => widthOf(other) - widthOf(one)))
      if (!this.opened.has(address))
        await this.open(address).catch(({ code = '', message }: NodeJS.ErrnoException) =>
          failures.push(refusal(address, LISTEN_PROBLEMS[code] ?? message)),
        )
    this.failures = failures
  }

  /** Closes all listeners at once, and each connection after its open response. */
  close(): void {
    for (const address of this.opened.keys()) this.release(address)
    for (const socket of this.connections) {
      this.closing.add(socket)
      setTimeout(() => socket.destroy(), CLOSE_GRACE_MS).unref()
    }
    this.addresses = []
    this.failures = []
  }

  private release(address: string): void {
    for (const server of this.opened.get(address)?.servers ?? []) server.close()
    this.opened.delete(address)
  }

  private async open(address: string): Promise<void> {
    const { host } = splitHostPort(address)
    const isCovered = [...this.opened.keys()].some(
      (other) =>
        portOf(other) !== 0 &&
        portOf(other) === portOf(address) &&
        widthOf(other) > (host.includes(':') ? 1 : 0),
    )
    const first = isCovered ? undefined : await this.bind(host, portOf(address))
    const port = (first?.address() as AddressInfo | undefined)?.port ?? portOf(address)
    // Some programs resolve `localhost` only to ::1. Not every machine has that address, so a failure is ignored.
    const second = host === '127.0.0.1' ? await this.bind('::1', port).catch(() => undefined) : undefined
    this.opened.set(address, { port, servers: [first, second].filter((server) => server !== undefined) })
  }

  private async bind(host: string, port: number): Promise<Server> {
    const server = process
      .getBuiltinModule('node:http')
      .createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
        const { socket } = request
        if (this.closing.has(socket)) return void socket.destroy()
        response.once('finish', () => this.closing.has(socket) && socket.destroySoon())
        // If this listener has been closed, close the connection after the response.
        if (!server.listening) response.shouldKeepAlive = false
        this.handler(request, response, isLoopback(host) || this.isListedLoopback(request.socket))
      })
      .on('connection', (socket) => {
        this.connections.add(socket)
        socket.once('close', () => this.connections.delete(socket))
      })
    server.maxConnections = LIMITS.modelConnectionsMax
    await assertPortFreeOnMacos(host, port)
    await once(server.listen(port, host), 'listening')
    // Ignore accept errors, which would otherwise crash the node.
    return server.on('error', () => undefined)
  }

  private isListedLoopback({ localAddress = '', localPort }: Socket): boolean {
    return (
      isLoopback(localAddress.replace(/^::ffff:/, '')) &&
      this.addresses.some(
        (address) => portOf(address) === localPort && isLoopback(splitHostPort(address).host),
      )
    )
  }
}

const portOf = (address: string): number => Number(splitHostPort(address).port)

/** 2 for the wildcard `::`, which accepts all connections, 1 for the IPv4 wildcard, and 0 for a specific address. */
const widthOf = (address: string): number => ['0.0.0.0', '::'].indexOf(splitHostPort(address).host) + 1

const refusal = (address: string, why: string): CodedError =>
  new CodedError('models.not_listening', { address, why })
