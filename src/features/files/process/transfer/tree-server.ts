import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer as createListener, type Server } from 'node:net'
import { createServer, type TLSSocket } from 'node:tls'
import { checkLimit, decode, LIMITS, tryOrUndefined } from '../../../../base/index.ts'
import { isWildcardAddress } from '../../../../base/values/index.ts'
import type { ServedTreeAccess } from '../protocol.ts'
import { replyToHello, type ToldTree } from './greeting.ts'
import { destroySocketWhenIdle, TRANSFER_TLS_OPTIONS } from './secure-channel.ts'
import { sendTree } from './send.ts'
import type { TreeSource } from './served-tree.ts'
import { helloSchema } from './wire.ts'

const ID_BYTES = 16
const KEY_BYTES = 32
const HANDSHAKE_MS = 10_000
const LOOPBACK = '127.0.0.1'

interface Offer {
  readonly tree: TreeSource
  readonly served: ServedTreeAccess
  readonly connections: Set<TLSSocket>
  opened?: ToldTree
}

/**
 * Serves file trees on one TLS port, with a separate key per tree. The port is open only while a tree is served, and only on loopback and
 * the node's listen addresses (P6). Peers that cannot reach it tunnel through the nodes.
 */
export class TreeServer {
  private readonly offers = new Map<string, Offer>()
  /** The tree whose key each connection used in its TLS handshake. */
  private readonly asked = new WeakMap<TLSSocket, { readonly offer: Offer; readonly atMs: number }>()
  private readonly tls = this.createTls()
  private hosts: readonly string[] = [LOOPBACK]
  private readonly listeners = new Map<string, Server>()
  /** Resolves to the listening port. Changes to the listeners are chained on this promise, so they run one at a time. */
  private port: Promise<number> | undefined

  /** Rebinds the server to the node's listen addresses. Running transfers are not interrupted. */
  listenOn(hosts: readonly string[]): void {
    const wildcard = hosts.find(isWildcardAddress)
    this.hosts = wildcard === undefined ? [...new Set([LOOPBACK, ...hosts])] : [wildcard]
    this.port = this.port?.then((port) => this.listen(port))
  }

  async serve(tree: TreeSource): Promise<ServedTreeAccess> {
    checkLimit('the number of offered folders', this.offers.size + 1, LIMITS.filesServedMax)
    const id = randomBytes(ID_BYTES).toString('base64url')
    this.port ??= this.listen(0)
    const key = randomBytes(KEY_BYTES).toString('base64url')
    const served = { id, port: await this.port, key }
    this.offers.set(id, { tree, served, connections: new Set() })
    return served
  }

  /** Replies to a hello that came through the nodes. @returns `undefined` if the reply is too long for that way, or an error. */
  open(id: string, greeting: Uint8Array): Buffer | undefined {
    const offer = this.offers.get(id)
    if (offer === undefined) return undefined
    return tryOrUndefined(() => {
      const hello = decode(helloSchema, greeting, 'greeting of a transfer')
      const { reply, ...told } = replyToHello(offer.tree(hello), hello)
      offer.opened = told
      return reply.length <= LIMITS.inlineOpeningBytesMax ? reply : undefined
    })
  }

  /** Stops serving a tree and aborts its running transfers. */
  stopServing(id: string): void {
    const offer = this.offers.get(id)
    if (offer === undefined) return
    this.offers.delete(id)
    for (const socket of offer.connections) socket.destroy()
    if (this.offers.size > 0) return
    for (const listener of this.listeners.values()) listener.close()
    this.listeners.clear()
    this.port = undefined
  }

  /** @param wanted the port, or 0 for any free port. @returns the bound port. */
  private async listen(wanted: number): Promise<number> {
    for (const [host, listener] of this.listeners) {
      if (this.hosts.includes(host)) continue
      listener.close()
      this.listeners.delete(host)
    }
    let port = wanted
    for (const host of this.hosts.filter((one) => !this.listeners.has(one))) {
      const listener = createListener({ noDelay: true }, (socket) => this.tls.emit('connection', socket))
      listener.maxConnections = LIMITS.filesConnectionsMax
      this.listeners.set(host, listener)
      try {
        await once(listener.listen(port, host), 'listening')
        port = (listener.address() as AddressInfo | null)?.port ?? port
      } catch (thrown) {
        // Failing to bind a further address (gone, or port in use) is not fatal: peers fall back to the tunnel through the nodes.
        this.listeners.delete(host)
        if (port === 0) throw thrown
      }
    }
    return port
  }

  private createTls(): Server {
    const server = createServer({
      ...TRANSFER_TLS_OPTIONS,
      handshakeTimeout: HANDSHAKE_MS,
      pskCallback: (socket, id) => {
        const offer = this.offers.get(id)
        if (offer === undefined) return null
        this.asked.set(socket, { offer, atMs: performance.now() })
        return Buffer.from(offer.served.key, 'base64url')
      },
    })
    server.on('secureConnection', (socket) => this.connected(socket))
    // A client without a valid key is rejected silently.
    server.on('tlsClientError', () => undefined)
    return server
  }

  private connected(socket: TLSSocket): void {
    const { offer, atMs = 0 } = this.asked.get(socket) ?? {}
    socket.on('error', () => undefined)
    if (offer === undefined || !this.offers.has(offer.served.id)) return void socket.destroy()
    offer.connections.add(socket)
    socket.once('close', () => offer.connections.delete(socket))
    destroySocketWhenIdle(socket)
    // Ignore the error here: the receiver reports a failed transfer.
    sendTree(offer.tree, socket, performance.now() - atMs, offer.opened).catch(() => undefined)
  }
}
